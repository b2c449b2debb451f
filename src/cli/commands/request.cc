// req, reply.
#include <ginnel/error.h>
#include <sys/stat.h>

#include <array>
#include <chrono>
#include <condition_variable>
#include <iterator>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <thread>

#include "cli/allow_list.h"
#include "cli/daemon.h"
#include "cli/filter.h"
#include "cli/known_peers.h"
#include "crypto/base64.h"

namespace ginnel::cli {
namespace {

constexpr double kDefaultRequestSeconds = 10;  // seconds
// Extra time for the daemon to report its own timeout.
constexpr std::chrono::seconds kReplyMargin{5};
constexpr std::size_t kRequestBytesMax = std::size_t{16} << 20;
constexpr std::int64_t kJobsDefault = 8;
constexpr std::int64_t kJobsMax = 256;  // the daemon's limit
constexpr std::size_t kReplyArgsMax = 1024;

Result<std::string, Error> request_data(Context& context, const std::string& arg) {
  if (arg != "-") return arg;
  std::string out;
  std::array<char, 64 * 1024> bytes;
  while (context.in.read(bytes.data(), bytes.size()) || context.in.gcount() > 0) {
    out.append(bytes.data(), static_cast<std::size_t>(context.in.gcount()));
    if (out.size() > kRequestBytesMax) {
      return Fail(Error{Errc::kTooLarge, "requests are limited to 16 MiB", "send it as a file"});
    }
  }
  return out;
}

Outcome run_req(Context& context, const Arguments& arguments) {
  const auto timeout = seconds_flag(arguments, "--timeout", "req");
  if (!timeout) return Fail(timeout.error());
  const auto data = request_data(context, arguments.positional[2]);
  if (!data) return Fail(data.error());
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  const double seconds = timeout->value_or(kDefaultRequestSeconds);
  client->set_timeout(
      std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::duration<double>(seconds)) +
      kReplyMargin);
  Json body = {{"peer", arguments.positional[0]},
               {"channel", arguments.positional[1]},
               {"timeout", seconds}};
  put_data(body, bytes_of(*data));
  const auto response = client->call({"POST", "/v1/req", dump(body)});
  if (!response) {
    Error error = response.error();
    const std::string& channel = arguments.positional[1];
    if (error.code == Errc::kUnknownPeer && is_known_peer(*client, channel))
      error.hint =
          "the peer comes first: ginnel req " + channel + " " + arguments.positional[0] + " …";
    return Fail(std::move(error));
  }
  // No newline is added, so piped output is byte-exact.
  const std::string output =
      arguments.json ? *response + "\n" : data_text(parse_document(*response));
  context.out << sanitize_text(context, output);
  return 0;
}

// Runs the command for each request on its own thread. The daemon limits concurrency to --jobs.
class Jobs {
 public:
  Jobs(Context& context, const Arguments& arguments, std::vector<PeerSpec> allow)
      : context_(context), arguments_(arguments), allow_(std::move(allow)) {}
  ~Jobs() {
    std::unique_lock lock(mutex_);
    for (Filter* filter : running_) filter->stop();
    finished_.wait(lock, [&] { return threads_ == 0; });
  }

  void start(Json request) {
    {
      const std::lock_guard lock(mutex_);
      ++threads_;
    }
    std::thread([this, request = std::move(request)] {
      handle_request(request);
      const std::lock_guard lock(mutex_);
      --threads_;
      finished_.notify_all();
    }).detach();
  }

 private:
  void handle_request(const Json& request) {
    const Json& from = child(request, "from");
    PeerInfo peer;
    peer.id = Id::parse(string_at(from, "id")).value_or(Id());
    peer.name = string_at(from, "name");
    for (const std::string& id : strings_at(from, "former_ids"))
      peer.former_ids.push_back(Id::parse(id).value_or(Id()));
    if (!apps::is_allowed(allow_, peer))
      return send_reply(
          {{"request", child(request, "request")}, {"denied", true}, {"data_b64", ""}});
    Filter filter(
        {arguments_.positional.begin() + 1, arguments_.positional.end()},
        {{"GINNEL_FROM_ID", string_at(from, "id")}, {"GINNEL_FROM_NAME", string_at(from, "name")}});
    {
      const std::lock_guard lock(mutex_);
      running_.insert(&filter);
    }
    const auto output = filter.run(data_text(request));
    {
      const std::lock_guard lock(mutex_);
      running_.erase(&filter);
    }
    if (!output) report_error(output.error());
    send_reply({{"request", child(request, "request")},
                {"failed", !output},
                {"data_b64", output ? crypto::to_base64(std::as_bytes(std::span(*output))) : ""}});
  }
  // Needs a new connection, because the main one is streaming requests.
  void send_reply(const Json& body) {
    const auto done = call_daemon(context_, arguments_, {"POST", "/v1/reply", dump(body)});
    // kClosed only means that the requester gave up.
    if (!done && done.error().code != Errc::kClosed) report_error(done.error());
  }
  void report_error(const Error& error) {
    const std::lock_guard lock(mutex_);
    context_.err << "ginnel: reply: " << error.text << " [" << code_name(error.code) << "]\n"
                 << std::flush;
  }

  Context& context_;
  const Arguments& arguments_;
  const std::vector<PeerSpec> allow_;
  std::mutex mutex_;  // guards the members below, and standard error
  std::condition_variable finished_;
  std::size_t threads_ = 0;
  std::set<Filter*> running_;
};

Outcome run_reply(Context& context, const Arguments& arguments) {
  const auto jobs = integer_flag(arguments, "--jobs", {1, kJobsMax});
  if (!jobs) return Fail(jobs.error());
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  auto allow = allowed_peers(context, arguments);
  if (!allow) return Fail(allow.error());
  const Json body = {{"channel", arguments.positional[0]}, {"jobs", jobs->value_or(kJobsDefault)}};
  ::umask(context.file_mask);  // inherited by the commands
  Jobs running(context, arguments, *std::move(allow));
  const auto done =
      follow(*client, {"POST", "/v1/replier", dump(body)}, [&](std::string_view line) {
        running.start(parse_document(line));
        client->ack_line();
        return true;
      });
  if (!done) return Fail(done.error());
  return 0;
}

}  // namespace

std::vector<Command> request_commands() {
  return {
      {"req",
       "PEER CHANNEL DATA|-",
       "Send a request to a peer and print the reply",
       {"ginnel req bob time ''", "ginnel req bob sha256 - < file",
        "ginnel req bob sum 1+2 --timeout 2"},
       {{"Request", {{"--timeout", "S", "give up after S seconds", "10"}}}},
       {1, 3, 4, 5, 6, 130},
       3,
       3,
       run_req},
      {"reply",
       "CHANNEL -- CMD…",
       "Serve requests by piping each one through a command",
       {"ginnel reply time -- date", "ginnel reply sha256 -- sha256sum",
        "ginnel reply who -- sh -c 'echo hello $GINNEL_FROM_NAME'"},
       {{"Reply",
         {{"--jobs", "N", "handle up to N requests concurrently", "8"},
          {"--allow", "PEER", "allow only this peer (name or Id); may be repeated", "all peers", "",
           true}}}},
       {1, 3, 4, 130},
       2,
       kReplyArgsMax,
       run_reply},
  };
}

}  // namespace ginnel::cli

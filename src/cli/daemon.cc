#include "cli/daemon.h"

#include <sys/stat.h>

#include <poll.h>

#include <algorithm>
#include <charconv>
#include <chrono>

#include "apps/file_transfer/protocol/wire.h"
#include "base/printable.h"
#include "config/values.h"
#include "io/clock.h"

namespace ginnel::cli {

Result<local_api::Client, Error> connect(const Context& context, const Arguments& arguments) {
  auto client = local_api::Client::connect(control_socket_path(context, arguments));
  if (!client) return client;
  client->set_interrupt_fd(context.interrupt_fd);
  client->on_missed([&](std::size_t lines) { print_missed(context, arguments, lines); });
  if (arguments.json) return client;
  client->on_note([&, last_note = std::string()](std::string_view note) mutable {
    if (std::exchange(last_note, note) != note) print_note(context, arguments, note);
  });
  return client;
}

Error daemon_exited_error() { return {Errc::kNotRunning, "the daemon exited", "ginnel up"}; }

bool is_interrupted(const Context& context, std::chrono::milliseconds timeout) {
  pollfd interrupt{context.interrupt_fd, POLLIN, 0};
  return ::poll(&interrupt, 1, static_cast<int>(timeout.count())) != 0;
}

void print_note(const Context& context, const Arguments& arguments, std::string_view note) {
  if (arguments.json) return;
  context.err << "ginnel: " + arguments.command + ": " + printable(note) + "\n" << std::flush;
}

void print_missed(const Context& context, const Arguments& arguments, std::size_t lines) {
  if (arguments.json) context.out << local_api::missed_document(lines) << "\n" << std::flush;
  print_note(context, arguments,
             std::to_string(lines) + " lines were dropped because this command fell behind");
}

local_api::HttpRequest post_request(std::string target, doc::Field body) {
  return {"POST", std::move(target), doc::encode_request(body)};
}

Result<std::string, Error> call_daemon(const Context& context, const Arguments& arguments,
                                       const local_api::HttpRequest& query,
                                       std::optional<Nanoseconds> timeout) {
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  client->set_timeout(timeout);
  return client->call(query);
}

local_api::HttpRequest wait_query(const doc::WaitRequest& request) {
  return post_request("/v1/wait", request);
}

bool wait_for_first_hub(const Context& context, const Arguments& arguments) {
  constexpr double kStartupSeconds = 10;
  const auto status = fetch<doc::Status>(context, arguments, {"GET", "/v1/status?limit=0"});
  if (!status || status->self.role == "hub") return false;
  if (status->hubs.empty() || status->has_online_hub()) return false;
  const std::chrono::duration<double> remaining(kStartupSeconds -
                                                status->self.uptime.value_or(kStartupSeconds));
  if (remaining <= 0s) return false;
  const auto timeout = std::chrono::duration_cast<Nanoseconds>(remaining);
  return call_daemon(context, arguments, wait_query({.timeout = timeout})).has_value();
}

Result<void, Error> follow(local_api::Client& client, const local_api::HttpRequest& query,
                           const std::function<bool(std::string_view)>& on_line) {
  bool keep_going = true;
  auto done =
      client.stream(query, [&](std::string_view line) { return keep_going = on_line(line); });
  if (done && keep_going) return Fail(daemon_exited_error());
  return done;
}

DaemonKind daemon_kind(local_api::Client& client) {
  const auto response = doc::decode_response<doc::Kind>(client.call({"GET", "/v1/kind"}));
  const bool gossip = response && response->kind == "gossip";
  return gossip ? DaemonKind::kGossip : DaemonKind::kNode;
}

void warn_if_served(Context& context, const Arguments& arguments, const std::string& channel,
                    std::string_view what) {
  if (arguments.json) return;
  const auto response = fetch<doc::Served>(context, arguments,
                                           post_request("/v1/served", doc::ServedRequest{channel}));
  if (!response || !response->served) return;
  print_note(context, arguments,
             "another `ginnel " + arguments.command + "` on this node is already receiving " +
                 std::string(what) +
                 (channel == file_transfer::kChannel ? "; this one takes over when it exits"
                                                     : "; they take turns"));
}

std::string sanitize_text(const Context& context, std::string_view text) {
  return context.terminal ? ginnel::printable(text, Newlines::kPreserved) : std::string(text);
}

std::string escaped_line(const Context& context, const Arguments& arguments,
                         std::string_view line) {
  return (arguments.json ? sanitize_text(context, line) : ginnel::printable(line)) + "\n";
}

void make_output_private(const Context& context) {
  struct stat file{};
  if (fstat(context.output_fd, &file) == 0 && S_ISREG(file.st_mode))
    (void)fchmod(context.output_fd, 0600);
}

bool print_line(Context& context, const Arguments& arguments, std::string_view line) {
  context.out << escaped_line(context, arguments, line) << std::flush;
  return static_cast<bool>(context.out);
}

int print_either(Context& context, const Arguments& arguments, const std::string& json,
                 const std::string& text) {
  context.out << (arguments.json ? sanitize_text(context, json) + "\n" : text);
  return 0;
}

int print_result(Context& context, const Arguments& arguments, const doc::Object& document,
                 const std::string& text) {
  return print_either(context, arguments, doc::encode_output(document), text);
}

void print_changed(Context& context, const Arguments& arguments, bool changed) {
  if (arguments.json)
    context.out << doc::encode_output(doc::Object{{"changed", changed}}) << "\n" << std::flush;
}

Style style_of(const Context& context) { return {context.terminal, context.color, io::wall()}; }

Result<std::optional<Nanoseconds>, Error> duration_flag(const Arguments& arguments,
                                                        std::string_view flag) {
  if (!arguments.has(flag)) return std::optional<Nanoseconds>();
  const std::string text = arguments.get(flag);
  if (const auto duration = config::parse_seconds(text)) return duration;
  return Fail(Error{Errc::kUsage,
                    std::string(flag) + " " + text + ": must be seconds or a duration such as 10s",
                    "ginnel " + arguments.command + " --help"});
}

Result<std::optional<Nanoseconds>, Error> timeout_flag(const Arguments& arguments) {
  const auto timeout = duration_flag(arguments, "--timeout");
  if (!timeout || !*timeout) return timeout;
  return std::optional(std::min<Nanoseconds>(**timeout, std::chrono::years(1)));
}

Result<std::optional<std::int64_t>, Error> integer_flag(const Arguments& arguments,
                                                        std::string_view flag,
                                                        const Bounds& bounds) {
  if (!arguments.has(flag)) return std::optional<std::int64_t>();
  const std::string text = arguments.get(flag);
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  const bool is_valid = error == std::errc{} && end == text.data() + text.size();
  if (is_valid && value >= bounds.low && value <= bounds.high) return std::optional(value);
  return Fail(Error{Errc::kUsage,
                    std::string(flag) + " " + text + ": must be an integer from " +
                        std::to_string(bounds.low) + " to " + std::to_string(bounds.high),
                    "ginnel help"});
}

}  // namespace ginnel::cli

// req, reply.
#include <ginnel/error.h>
#include <sys/stat.h>

#include <array>
#include <string>

#include "api/query_request.h"
#include "base/name_pattern.h"
#include "cli/allow_list.h"
#include "cli/attachment.h"
#include "cli/daemon.h"
#include "cli/input.h"
#include "cli/known_peers.h"
#include "cli/message_writer.h"
#include "cli/reply_jobs.h"
#include "crypto/base64.h"
#include "io/clock.h"
#include "io/linux/signals.h"
#include "local_api/doc/events.h"

namespace ginnel::cli {
namespace {

constexpr Nanoseconds kRequestTimeoutDefault = 10s;
constexpr std::int64_t kJobsDefault = 8;
constexpr std::int64_t kJobsMax = 256;
constexpr std::size_t kReplyArgsMax = 1024;

// The first attempt does not wait for a responder, so that the user learns why the second does.
Result<Message, Error> send_request(const Context& context, const Arguments& arguments,
                                    std::string_view data, Nanoseconds timeout) {
  const std::string& peer = arguments.positional[0];
  const std::string& channel = arguments.positional[1];
  const auto headers = header_flags(arguments);
  if (!headers) return Fail(headers.error());
  auto attachment = Attachment::open(context, arguments);
  if (!attachment) return Fail(attachment.error());
  if (const auto resolution = resolve_peer(context, arguments, peer))
    print_wait_reason(context, arguments, *resolution, timeout);
  const Instant deadline = io::now() + timeout;
  const auto attempt = [&](IfUnserved unserved) -> Result<Message, Error> {
    auto result = attachment->node().request(peer, channel, data, deadline - io::now(),
                                             {.if_unserved = unserved, .headers = *headers});
    if (auto waited = attachment->await(result); !waited) return Fail(waited.error());
    return result.get();
  };
  auto reply = attempt(IfUnserved::kFail);
  if (reply || reply.error().code != Errc::kNotServed || deadline <= io::now()) return reply;
  print_note(context, arguments, no_listener_note(peer, channel));
  return attempt(IfUnserved::kWait);
}

Outcome run_req(Context& context, const Arguments& arguments) {
  const auto timeout = timeout_flag(arguments);
  if (!timeout) return Fail(timeout.error());
  const auto data = read_data(context, arguments.positional[2]);
  if (!data) return Fail(data.error());
  const auto reply =
      send_request(context, arguments, *data, timeout->value_or(kRequestTimeoutDefault));
  if (!reply) {
    Error error = reply.error();
    const std::string& channel = arguments.positional[1];
    if (error.code == Errc::kUnknownPeer && is_known_peer(context, arguments, channel))
      error.hint =
          "the peer comes first: ginnel req " + channel + " " + arguments.positional[0] + " …";
    if (error.application_code != 0 && !arguments.json)
      error.text += " (code " + std::to_string(error.application_code) + ")";
    return Fail(std::move(error));
  }
  // No newline is added, so piped output is byte-exact.
  const std::string output =
      arguments.json ? doc::encode_output(message_document(*reply)) + "\n" : reply->text();
  context.out << sanitize_text(context, output);
  return 0;
}

// Waits for the running commands, unless a second signal arrives.
Outcome drain_jobs(ReplyJobs& jobs, Attachment& attachment, io::Signals& signals) {
  (void)signals.next();
  while (!jobs.is_drained()) {
    const auto signaled = attachment.wait({{signals.fd(), POLLIN, 0}}, kWaitSlice);
    if (!signaled) return Fail(signaled.error());
    if (*signaled) return Fail(interrupted_error());
  }
  if (auto flushed = attachment.node().flush(kDefaultLinger).get(); !flushed)
    return Fail(flushed.error());
  return 0;
}

broker::IncomingQuery parse_query_event(const doc::ClusterEvent& event) {
  return {.ticket = std::strtoull(event.ticket.c_str(), nullptr, 10),
          .from = {},
          .from_name = event.from.value_or(""),
          .name = event.name.value_or(""),
          .data = crypto::from_base64(event.data.value_or("")).value_or(ByteVector()),
          .deadline = io::now() + event.remaining.value_or(0ns),
          .response_bytes_max = static_cast<std::uint32_t>(event.max_bytes.value_or(0))};
}

// Uses HTTP, because the library cannot attach to a standalone agent.
Outcome reply_to_queries(Context& context, const Arguments& arguments, local_api::Client& client,
                         std::size_t jobs_max) {
  if (arguments.has("--allow"))
    return Fail(usage("reply", "--allow needs a node: a standalone agent cannot verify senders"));
  if (auto error = check_wildcards(arguments.positional[0])) return Fail(*std::move(error));
  const auto respond = [&](const broker::Respond& response) -> Result<void, Error> {
    const doc::RespondRequest body{std::to_string(response.ticket),
                                   {std::string(as_string_view(response.data))}};
    const auto sent = call_daemon(context, arguments, post_request("/v1/respond", body));
    if (!sent) return Fail(sent.error());
    return {};
  };
  ::umask(context.file_mask);  // inherited by the commands
  ReplyJobs jobs({arguments.positional.begin() + 1, arguments.positional.end()}, jobs_max,
                 context.err);
  const auto handle = [&](std::string_view line) {
    const auto event = doc::decode<doc::ClusterEvent>(line);
    if (event && event->event == "query" &&
        broker::matches_query(arguments.positional[0], event->name.value_or("")))
      jobs.handle(api::make_query_request(parse_query_event(*event), io::now, respond));
    return true;
  };
  const doc::LinesRequest request{.follow = true, .last = 0, .known_only = true};
  const auto ended = client.stream(post_request("/v1/events", request), handle);
  return Fail(ended ? daemon_exited_error() : ended.error());
}

Outcome run_reply(Context& context, const Arguments& arguments) {
  const auto jobs_max = integer_flag(arguments, "--jobs", {1, kJobsMax});
  if (!jobs_max) return Fail(jobs_max.error());
  const bool is_query = arguments.has("--query");
  if (is_query) {
    auto client = connect(context, arguments);
    if (!client) return Fail(client.error());
    if (daemon_kind(*client) != DaemonKind::kNode)
      return reply_to_queries(context, arguments, *client,
                              static_cast<std::size_t>(jobs_max->value_or(kJobsDefault)));
  }
  auto attachment = Attachment::open(context, arguments);
  if (!attachment) return Fail(attachment.error());
  const auto allow = allowed_peers(context, arguments);
  if (!allow) return Fail(allow.error());
  auto signals = io::Signals::block({SIGTERM});
  if (!signals) return Fail(signals.error());
  ::umask(context.file_mask);  // inherited by the commands
  Node& node = attachment->node();
  apps::AllowedIds allowed(*allow, node);
  ReplyJobs jobs({arguments.positional.begin() + 1, arguments.positional.end()},
                 static_cast<std::size_t>(jobs_max->value_or(kJobsDefault)), context.err);
  const auto handle = [&](const Request& request) {
    PeerInfo sender;  // may be this node, which is not in the peer list
    sender.id = request.from();
    sender.name = request.from_name();
    if (apps::is_allowed(*allow, sender) || allowed.contains(sender.id))
      return jobs.handle(request);
    (void)request.fail(Errc::kDenied);
  };
  const std::string& channel = arguments.positional[0];
  Subscription requests =
      is_query ? node.gossip().on_query(channel, handle) : node.on_request(channel, handle);
  if (!requests.status()) return Fail(requests.status().error());
  const auto terminated = attachment->wait({{signals->fd(), POLLIN, 0}});
  jobs.stop_accepting();
  requests.cancel();
  if (!terminated) return Fail(terminated.error());
  return drain_jobs(jobs, *attachment, *signals);
}

}  // namespace

std::vector<Command> request_commands() {
  return {
      {.name = "req",
       .synopsis = "PEER CHANNEL DATA|-",
       .summary = "Send a request to a peer and print the reply",
       .examples = {"ginnel req bob time ''", "ginnel req bob sha256 - < file",
                    "ginnel req bob sum 1+2 --timeout 2"},
       .groups = {{.title = "Request",
                   .flags = {{.name = "--timeout",
                              .value = "S",
                              .description = "give up after S seconds",
                              .default_value = "10"},
                             kHeaderFlag}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .run = run_req},
      {.name = "reply",
       .synopsis = "CHANNEL -- CMD…",
       .summary = "Serve requests by piping each one through a command",
       .examples = {"ginnel reply time -- date", "ginnel reply sha256 -- sha256sum",
                    "ginnel reply who -- sh -c 'echo hello $GINNEL_FROM_NAME'"},
       .groups = {{.title = "Reply",
                   .flags = {{.name = "--jobs",
                              .value = "N",
                              .description = "handle up to N requests concurrently",
                              .default_value = "8"},
                             {.name = "--query",
                              .description = "answer the gossip queries named CHANNEL instead"},
                             kAllowFlag}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .args_limit = kReplyArgsMax,
       .run = run_reply,
       .notes = "CMD receives GINNEL_FROM_NAME, GINNEL_FROM_ID, GINNEL_CHANNEL and, in "
                "GINNEL_REMAINING, the seconds left to reply. GINNEL_HEADERS has a line NAME:VALUE "
                "for each header. If it fails, the requester gets its "
                "exit status and the last 1 KiB of its standard error. On SIGTERM, running "
                "commands are allowed to finish, except on a standalone gossip agent, where "
                "GINNEL_FROM_ID is also empty."},
  };
}

}  // namespace ginnel::cli

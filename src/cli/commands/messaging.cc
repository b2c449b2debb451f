// msg.
#include <ginnel/error.h>

#include <algorithm>
#include <iterator>
#include <string>

#include "base/peer_spec.h"
#include "base/printable.h"
#include "cli/daemon.h"
#include "cli/input.h"
#include "cli/known_peers.h"
#include "cli/message_writer.h"
#include "cli/run.h"
#include "daemon/api/wait_reason.h"
#include "io/clock.h"
#include "local_api/http/error_document.h"

namespace ginnel::cli {
namespace {

constexpr std::size_t kPeersMax = 1024;
constexpr Nanoseconds kAckTimeoutDefault = 10s;
// Extra time for the daemon to report its own timeout.
constexpr Nanoseconds kResponseMargin = 5s;

std::vector<std::string> recipient_names(const Arguments& arguments) {
  return {arguments.positional.begin(), arguments.positional.end() - 1};
}

Error recipient_error(Failed failed) {
  Error& error = failed.error;
  error.text = "msg " + failed.peer + ": " + error.text;
  if (error.hint.empty())
    error.hint = error.code == Errc::kUsage ? "ginnel msg --help" : "ginnel status " + failed.peer;
  return error;
}

// With a single peer, a failure is the command's error. With several, failures are listed on
// stdout.
Outcome report_failures(Context& context, const Arguments& arguments,
                        const doc::MessageResult& result) {
  const std::vector<Failed>& failed = result.failed;
  const std::vector<std::string> peers = recipient_names(arguments);
  const std::string& data = arguments.positional.back();
  if (peers.size() == 1 && !failed.empty()) {
    Error error = recipient_error(failed[0]);
    if (error.code == Errc::kUnknownPeer && is_known_peer(context, arguments, data))
      error.hint = "the peer comes first: ginnel msg " + data + " " + peers[0];
    return Fail(std::move(error));
  }
  std::string text;
  for (const auto& [peer, error] : failed) {
    text += peer + " " + std::string(code_name(error.code)) + " " + printable(error.text) + "\n";
  }
  context.out << sanitize_text(context, arguments.json ? doc::encode_output(result) + "\n" : text)
              << std::flush;
  // Catches `msg bob chat hello` (missing --channel) and `msg bob hello world` (missing quotes).
  const bool is_last_unknown =
      !peers.empty() && std::ranges::any_of(failed, [&](const Failed& row) {
        return row.peer == peers.back() && row.error.code == Errc::kUnknownPeer;
      });
  if (is_last_unknown && !arguments.json && !arguments.has("--channel")) {
    context.err << "  -> if " << peers.back() << " is a channel, use --channel " << peers.back()
                << "; if it is part of the message, quote the whole message\n";
  }
  return failed.empty() ? 0 : kExitUnreachable;
}

// A gossip member is not a node, so the library cannot attach to it. All of stdin is one message.
Outcome send_from_member(Context& context, const Arguments& arguments, local_api::Client& client) {
  auto data = read_data(context, arguments.positional.back());
  if (!data) return Fail(data.error());
  const doc::MessageRequest request{.peers = recipient_names(arguments),
                                    .udp = arguments.has("--udp"),
                                    .all = arguments.has("--all"),
                                    .payload = {*std::move(data)}};
  const auto result =
      doc::decode_response<doc::MessageResult>(client.call(post_request("/v1/msg", request)));
  if (!result) return Fail(result.error());
  return report_failures(context, arguments, *result);
}

// Sends the messages of one `msg` command through a node.
class Sender {
 public:
  Sender(Context& context, const Arguments& arguments, Attachment& attachment,
         std::optional<Nanoseconds> timeout, const Headers& headers)
      : context_(context),
        arguments_(arguments),
        attachment_(attachment),
        timeout_(timeout),
        acked_options_{.headers = headers},
        writer_(context, arguments, attachment, channel_, timeout, headers) {}

  Outcome send_one(std::string_view data) {
    if (auto sent = send(data); !sent) return Fail(sent.error());
    if (auto confirmed = await_confirmation(); !confirmed) return Fail(confirmed.error());
    return report();
  }

  Outcome send_lines() {
    int status = 0;
    while (true) {
      const auto line = read_line(context_);
      if (!line) return Fail(line.error());
      if (!*line) break;
      if (auto sent = send(**line); !sent) return Fail(sent.error());
      // A pipeline outlasts an outage or restart of its receiver.
      for (Failed& loss : writer_.take_losses()) {
        status = kExitUnreachable;
        if (peers_.size() > 1 || loss.error.code == Errc::kDenied) {
          failed_.push_back(std::move(loss));
        } else {
          context_.err << error_text(recipient_error(loss), arguments_.json) << std::flush;
        }
      }
      const Outcome reported = report();
      if (!reported) return reported;
      status = std::max(status, *reported);
    }
    if (auto confirmed = await_confirmation(); !confirmed) return Fail(confirmed.error());
    if (failed_.empty()) return status;
    const Outcome reported = report();
    return reported ? std::max(status, *reported) : reported;
  }

 private:
  // Failures that concern one peer go to failed_.
  Result<void, Error> send(std::string_view data) {
    if (wants_ack_) return send_acked(data);
    const Instant start = io::now();
    for (std::vector<std::string> waiting = peers_; !waiting.empty();) {
      for (const std::string& peer : std::exchange(waiting, {})) {
        const auto resolution = resolve(peer);
        if (!resolution) return Fail(resolution.error());
        if (resolution->id) {
          if (auto queued = queue(peer, data); !queued) return queued;
        } else if (io::now() - start < resolution->timeout) {
          waiting.push_back(peer);
        } else {
          failed_.push_back({peer, resolution->id.error()});
        }
      }
      if (!waiting.empty()) std::this_thread::sleep_for(kWaitSlice);
    }
    return {};
  }

  Result<void, Error> queue(const std::string& peer, std::string_view data) {
    const auto queued = writer_.write(peer, data);
    if (queued) return {};
    failed_.push_back({peer, queued.error()});
    return attachment_.check();
  }

  Result<void, Error> send_acked(std::string_view data) {
    std::vector<std::string> peers;
    for (const std::string& peer : peers_) {
      const auto resolution = resolve(peer);
      if (!resolution) return Fail(resolution.error());
      if (resolution->id || resolution->id.error().code != Errc::kUsage) {
        peers.push_back(peer);
      } else {
        failed_.push_back({peer, resolution->id.error()});
      }
    }
    auto result = attachment_.node().send_acked(
        peers, channel_, bytes_of(data), timeout_.value_or(kAckTimeoutDefault), acked_options_);
    if (auto waited = attachment_.await(result, daemon::kWaitNoticeDelay); !waited) return waited;
    if (!result.is_ready()) explain_wait();
    if (auto waited = attachment_.await(result); !waited) return waited;
    std::ranges::move(result.get(), std::back_inserter(failed_));
    return failed_.empty() ? Result<void, Error>() : attachment_.check();
  }

  // Rejects this node itself: the library allows it, but on the command line it means that the user
  // is on the wrong host. The Master alias is exempt, since the same command may run on every node.
  Result<Resolution, Error> resolve(const std::string& peer) {
    const auto known = resolutions_.find(peer);
    if (known != resolutions_.end() && known->second.id) return known->second;
    auto out = resolve_peer(context_, arguments_, peer);
    if (!out) return out;
    if (out->id && *out->id == attachment_.node().id() && peer != kMasterAlias) {
      out->id = Fail(Error{Errc::kUsage, peer + " is the local node",
                           "run `ginnel peers` to list other nodes"});
    }
    out->timeout = wants_ack_ ? timeout_.value_or(kAckTimeoutDefault)
                              : std::min(out->timeout, timeout_.value_or(out->timeout));
    if (known == resolutions_.end() && (wants_ack_ || !out->id))
      print_wait_reason(context_, arguments_, *out, out->timeout);
    resolutions_.insert_or_assign(peer, *out);
    return out;
  }

  void explain_wait() {
    if (context_.can_prompt)
      print_note(context_, arguments_, "waiting for a consumer, such as `ginnel sub --consume`");
    // Without a hub, subscribers() could block for longer than the message's timeout.
    if (!attachment_.node().wait_online(0ns).get()) return;
    const auto subscribers = attachment_.node().diagnostics().subscribers(channel_).get();
    if (!subscribers) return;
    for (const auto& [peer, resolution] : resolutions_) {
      const bool is_online = resolution.id && resolution.wait_reason.empty();
      if (is_online && std::ranges::count(*subscribers, *resolution.id) == 0)
        print_note(context_, arguments_, no_listener_note(peer, channel_));
    }
  }

  Result<void, Error> await_confirmation() {
    if (wants_ack_) return {};
    const Nanoseconds limit = timeout_.value_or(Nanoseconds::max());
    auto is_settled = writer_.flush(std::min(limit, daemon::kWaitNoticeDelay));
    if (is_settled && !*is_settled && limit > daemon::kWaitNoticeDelay) {
      explain_wait();
      is_settled = writer_.flush(limit - daemon::kWaitNoticeDelay);
    }
    if (!is_settled) return Fail(is_settled.error());
    std::ranges::move(writer_.take_losses(), std::back_inserter(failed_));
    if (*is_settled) return {};
    const Error unconfirmed{Errc::kTimeout,
                            "delivery was not confirmed in time, but may still succeed",
                            "the peer may be offline, or lack a consumer such as `ginnel sub " +
                                channel_ + " --consume`"};
    // The library does not tell which of several peers is late.
    for (const std::string& peer : peers_) {
      if (!std::ranges::contains(failed_, peer, &Failed::peer))
        failed_.push_back({peer, unconfirmed});
    }
    return {};
  }

  Outcome report() { return report_failures(context_, arguments_, {std::exchange(failed_, {})}); }

  Context& context_;
  const Arguments& arguments_;
  Attachment& attachment_;
  const std::optional<Nanoseconds> timeout_;
  const SendAckedOptions acked_options_;
  const std::vector<std::string> peers_ = recipient_names(arguments_);
  const std::string channel_ = arguments_.get("--channel", "default");
  const bool wants_ack_ = arguments_.has("--ack");
  MessageWriter writer_;
  std::map<std::string, Resolution> resolutions_;
  std::vector<Failed> failed_;  // not yet reported
};

// Rejects flags that apply only to the other kind of daemon.
Result<void, Error> check_flags(const Arguments& arguments, DaemonKind kind) {
  const auto unsupported = [&](std::string_view flag, const char* required, const char* actual) {
    return Error{
        Errc::kUsage,
        "msg: " + std::string(flag) + " requires " + required + ", but this daemon is " + actual,
        "ginnel msg --help"};
  };
  constexpr const char* kANode = "a node";
  constexpr const char* kAMember = "a gossip member";
  for (const std::string_view flag : {"--udp", "--all"})
    if (kind == DaemonKind::kNode && arguments.has(flag))
      return Fail(unsupported(flag, kAMember, kANode));
  for (const std::string_view flag : {"--ack", "--channel", "--header"})
    if (kind == DaemonKind::kGossip && arguments.has(flag))
      return Fail(unsupported(flag, kANode, kAMember));
  return {};
}

Outcome run_msg(Context& context, const Arguments& arguments) {
  if (arguments.has("--all") && arguments.positional.size() > 1) {
    return Fail(
        Error{Errc::kUsage, "msg --all: cannot be combined with peer names", "ginnel msg --help"});
  }
  const auto timeout = timeout_flag(arguments);
  if (!timeout) return Fail(timeout.error());
  const auto headers = header_flags(arguments);
  if (!headers) return Fail(headers.error());
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  if (*timeout) client->set_timeout(**timeout + kResponseMargin);
  const DaemonKind kind = daemon_kind(*client);
  if (auto checked = check_flags(arguments, kind); !checked) return Fail(checked.error());
  if (kind == DaemonKind::kGossip) return send_from_member(context, arguments, *client);
  auto attachment = Attachment::open(context, arguments);
  if (!attachment) return Fail(attachment.error());
  Sender sender(context, arguments, *attachment, *timeout, *headers);
  const std::string& data = arguments.positional.back();
  return data == "-" ? sender.send_lines() : sender.send_one(data);
}

}  // namespace

std::vector<Command> messaging_commands() {
  const Flag channel = {.name = "--channel",
                        .value = "C",
                        .description = "channel to send on",
                        .default_value = "default"};
  return {
      {.name = "msg",
       .synopsis = "PEER… DATA|-",
       .summary = "Send a message to one or more peers",
       .examples = {"ginnel msg bob hello", "ginnel msg bob carol 'to both' --ack",
                    "tail -f log | ginnel msg bob - --channel log"},
       .groups = {{.title = "Message",
                   .flags = {channel,
                             kHeaderFlag,
                             {.name = "--ack",
                              .description =
                                  "wait for each message, and withdraw it at the timeout"},
                             {.name = "--timeout",
                              .value = "S",
                              .description = "give up after S seconds",
                              .default_value = "10 with --ack"}}},
                  {.title = "Gossip members",
                   .flags = {{.name = "--udp", .description = "send as a best-effort datagram"},
                             {.name = "--all",
                              .description =
                                  "broadcast to all members, best effort, without rebroadcast"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .args_limit = kPeersMax,
       .run = run_msg,
       .argument_flag = "--all",
       .notes = "On a node, exits with 0 only if a consumer on each peer has handled every "
                "message. Without "
                "--ack, a message waits for its peer for up to network.retain (30 s)."},
  };
}

}  // namespace ginnel::cli

// pub, sub.
#include <climits>

#include "base/rfc3339.h"
#include "cli/daemon.h"
#include "cli/input.h"
#include "cli/message_writer.h"
#include "cli/run.h"
#include "io/clock.h"
#include "io/linux/signals.h"

namespace ginnel::cli {
namespace {

// A loss does not stop the input, because the other subscribers still need it.
Outcome run_pub(Context& context, const Arguments& arguments) {
  const auto timeout = timeout_flag(arguments);
  if (!timeout) return Fail(timeout.error());
  const auto headers = header_flags(arguments);
  if (!headers) return Fail(headers.error());
  auto attachment = Attachment::open(context, arguments);
  if (!attachment) return Fail(attachment.error());
  MessageWriter writer(context, arguments, *attachment, arguments.positional[0], *timeout,
                       *headers);
  int status = 0;
  const auto report_losses = [&] {
    for (Failed& loss : writer.take_losses()) {
      loss.error.text.insert(0, "pub: ");
      context.err << error_text(loss.error, arguments.json) << std::flush;
      status = exit_code(loss.error.code);
    }
  };
  Result<void, Error> written;
  if (arguments.positional[1] != "-") {
    written = writer.write(std::nullopt, arguments.positional[1]);
  } else {
    while (written) {
      const auto line = read_line(context);
      if (!line) return Fail(line.error());
      if (!*line) break;
      written = writer.write(std::nullopt, **line);
      report_losses();
    }
  }
  if (!written) return Fail(written.error());
  const auto is_settled = writer.flush(*timeout);
  report_losses();
  if (!is_settled) return Fail(is_settled.error());
  if (!*is_settled)
    return Fail(
        Error{Errc::kTimeout, "delivery was not confirmed in time, but may still succeed", ""});
  return status == 0 ? print_result(context, arguments, {}) : status;
}

// Acknowledges a message only after its whole line has been written. When the command ends, the
// other messages go back to the daemon, for the next subscriber or to be reported to their senders.
class MessagePrinter {
 public:
  // `attachment` must use Loop::kExternal.
  MessagePrinter(Context& context, const Arguments& arguments, Attachment& attachment,
                 const io::Signals& signals)
      : context_(context), arguments_(arguments), attachment_(attachment), signals_(signals) {}

  Outcome run(std::string_view channel, std::optional<std::int64_t> count) {
    Node& node = attachment_.node();
    const auto print = [&](const Message& message) {
      Delivery delivery = message.defer();
      report_missed();
      if (!write(format(message))) return delivery.decline();
      delivery.complete();
      if (count && --*count == 0) finish(0);
    };
    subscription_ = arguments_.has("--consume") ? node.on_message(channel, print)
                                                : node.observe(channel, print);
    if (!subscription_.status()) return Fail(subscription_.status().error());
    do {
      if (const auto polled = node.poll(); !polled) finish(Fail(polled.error()));
      report_missed();
    } while (!outcome_ && wait_for({node.fd(), POLLIN, 0}));
    return *outcome_;
  }

 private:
  std::string format(const Message& message) const {
    std::string line;
    if (arguments_.json) {
      doc::Object document = message_document(message);
      document.push_back({"at", rfc3339(io::wall())});
      document.push_back({"channel", message.channel()});
      line = doc::encode_output(document);
    } else {
      line = message.from_name().empty() ? message.from().text() : std::string(message.from_name());
      line += " " + std::string(message.channel()) + " " + message.text();
    }
    return escaped_line(context_, arguments_, line);
  }

  // A writable pipe has space for PIPE_BUF bytes, so a stalled reader cannot delay a signal.
  bool write(std::string_view text) {
    while (!text.empty() && context_.out) {
      if (context_.output_fd >= 0 && !wait_for({context_.output_fd, POLLOUT, 0})) return false;
      const std::string_view part = text.substr(0, PIPE_BUF);
      context_.out << part << std::flush;
      text.remove_prefix(part.size());
    }
    if (!context_.out) finish(1);  // cli::run() reports the cause
    return static_cast<bool>(context_.out);
  }

  // Returns false if the command has to end first. A signal does not interrupt a line that can be
  // written.
  bool wait_for(pollfd wanted) {
    const pollfd terminated{signals_.fd(), POLLIN, 0};
    const pollfd output_closed{context_.output_fd, 0, 0};
    const bool is_output = wanted.fd == context_.output_fd;
    if (is_output && ::poll(&wanted, 1, 0) > 0) return true;
    const auto ready = attachment_.wait({terminated, output_closed, wanted});
    if (ready && *ready == 2u) return true;
    finish(Fail(ready ? interrupted_error() : ready.error()));
    return false;
  }

  void report_missed() {
    const std::uint64_t missed = subscription_.missed() - reported_missed_;
    if (missed > 0) print_missed(context_, arguments_, static_cast<std::size_t>(missed));
    reported_missed_ += missed;
  }

  void finish(Outcome outcome) {
    outcome_ = std::move(outcome);
    subscription_.cancel();
  }

  Context& context_;
  const Arguments& arguments_;
  Attachment& attachment_;
  const io::Signals& signals_;
  std::uint64_t reported_missed_ = 0;
  std::optional<Outcome> outcome_;
  Subscription subscription_;
};

Outcome run_sub(Context& context, const Arguments& arguments) {
  const auto count = integer_flag(arguments, "--number", {1, 1'000'000'000});
  if (!count) return Fail(count.error());
  auto attachment = Attachment::open(context, arguments, Loop::kExternal);
  if (!attachment) return Fail(attachment.error());
  // SIGTERM stays pending, and ends the process when this function returns.
  const auto signals = io::Signals::block({SIGTERM});
  if (!signals) return Fail(signals.error());
  const std::string channel = arguments.positional.empty() ? "*" : arguments.positional[0];
  Outcome outcome = MessagePrinter(context, arguments, *attachment, *signals).run(channel, *count);
  (void)attachment->node().close().get();
  return outcome;
}

}  // namespace

std::vector<Command> pubsub_commands() {
  return {
      {.name = "pub",
       .synopsis = "CHANNEL DATA|-",
       .summary = "Send a message to all subscribers of a channel",
       .examples = {"ginnel pub news hello", "tail -f log | ginnel pub log -"},
       .groups = {{.title = "Publish",
                   .flags = {{.name = "--timeout",
                              .value = "S",
                              .description = "wait up to S seconds for a slow subscriber",
                              .default_value = "forever"},
                             kHeaderFlag}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = run_pub,
       .notes = "Exits with 0 only if there was a consumer and every consuming node has handled "
                "every message. With -, each line of standard input is one message."},
      {.name = "sub",
       .synopsis = "[CHANNEL]",
       .summary = "Print incoming messages, one per line",
       .examples = {"ginnel sub chat --consume", "ginnel sub 'log.*' --json",
                    "ginnel sub jobs --consume -n 1"},
       .groups = {{.title = "Subscribe",
                   .flags = {{.name = "--number",
                              .value = "N",
                              .description = "exit after N messages",
                              .default_value = "until interrupted",
                              .letter = 'n'},
                             {.name = "--consume",
                              .description = "confirm the messages, as their receiver"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_sub,
       .notes = "Without --consume, it only observes: it takes no work from the programs that "
                "consume the channel, and senders fail if there is none. Control characters are "
                "escaped. --json is exact, and also shows the headers."},
  };
}

}  // namespace ginnel::cli

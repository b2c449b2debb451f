#include "cli/message_writer.h"

#include "api/client/send_queue.h"
#include "cli/daemon.h"
#include "daemon/api/wait_reason.h"
#include "io/clock.h"

namespace ginnel::cli {

Result<Headers, Error> header_flags(const Arguments& arguments) {
  Headers headers;
  for (const std::string& text : arguments.all(kHeaderFlag.name)) {
    const std::size_t colon = text.find(':');
    if (colon == text.npos) return Fail(usage(arguments.command, "--header takes NAME:VALUE"));
    const std::size_t start = std::min(text.find_first_not_of(' ', colon + 1), text.size());
    if (!headers.emplace(text.substr(0, colon), text.substr(start)).second)
      return Fail(usage(arguments.command, "--header: a name can be given only once"));
  }
  if (const auto block = api::to_header_block(headers, 0); !block) return Fail(block.error());
  return headers;
}

MessageWriter::MessageWriter(const Context& context, const Arguments& arguments,
                             Attachment& attachment, std::string channel,
                             std::optional<Nanoseconds> timeout, Headers headers)
    : context_(context),
      arguments_(arguments),
      attachment_(attachment),
      channel_(std::move(channel)),
      timeout_(timeout),
      options_{.timeout = kWaitSlice, .headers = std::move(headers)} {
  undelivered_ = attachment.node().on_undelivered([this](const Undelivered& message) {
    const std::lock_guard lock(mutex_);
    Loss& loss = losses_[std::string(message.peer_text)];
    loss.error = message.error;
    ++loss.count;
  });
}

Result<void, Error> MessageWriter::write(const std::optional<std::string>& peer,
                                         std::string_view data) {
  Node& node = attachment_.node();
  const Instant start = io::now();
  while (true) {
    if (auto checked = attachment_.check(); !checked) return checked;
    auto queued =
        peer ? node.send(*peer, channel_, data, options_) : node.publish(channel_, data, options_);
    if (queued || queued.error().code != Errc::kTimeout) return queued;
    const Nanoseconds waited = io::now() - start;
    if (timeout_ && waited >= *timeout_) return queued;
    if (waited >= daemon::kWaitNoticeDelay && !std::exchange(has_noted_backpressure_, true)) {
      print_note(context_, arguments_,
                 peer.value_or("a subscriber") +
                     " has not consumed earlier messages; waiting for buffer space");
    }
  }
}

Result<bool, Error> MessageWriter::flush(std::optional<Nanoseconds> timeout) {
  Node& node = attachment_.node();
  if (auto synced = attachment_.sync(); !synced) return Fail(synced.error());
  const Instant start = io::now();
  bool is_settled = false;
  do {
    if (auto checked = attachment_.check(); !checked) return Fail(checked.error());
    const auto flushed = node.flush(kWaitSlice).get();
    is_settled = flushed || flushed.error().code != Errc::kTimeout;
  } while (!is_settled && (!timeout || io::now() - start < *timeout));
  (void)node.drain(Nanoseconds::max()).get();  // waits for the handler that records losses
  return is_settled;
}

std::vector<Failed> MessageWriter::take_losses() {
  const std::lock_guard lock(mutex_);
  std::vector<Failed> out;
  for (auto& [peer, loss] : std::exchange(losses_, {})) {
    if (loss.count > 1) loss.error.text += " (" + std::to_string(loss.count) + " messages)";
    out.push_back({peer, std::move(loss.error)});
  }
  return out;
}

}  // namespace ginnel::cli

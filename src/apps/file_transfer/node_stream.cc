#include "apps/file_transfer/node_stream.h"

#include <array>
#include <chrono>

#include "io/clock.h"

namespace ginnel::apps {
namespace {

using namespace std::chrono_literals;

// How long finish() waits for the other end.
constexpr Nanoseconds kFinishTimeout = 2s;
constexpr Nanoseconds kInterruptCheckPeriod = 200ms;

}  // namespace

Result<std::unique_ptr<ByteStream>, Error> NodeStream::open(
    Node& node, const std::string& peer, std::string_view channel, Nanoseconds timeout,
    const std::function<bool()>& interrupted) {
  auto opening = node.open_stream(peer, channel, timeout);
  while (opening.wait_for(kInterruptCheckPeriod) != std::future_status::ready) {
    if (interrupted()) opening.cancel();
  }
  auto stream = opening.get();
  if (!stream) return Fail(stream.error());
  return std::unique_ptr<ByteStream>(std::make_unique<NodeStream>(*std::move(stream)));
}

NodeStream::NodeStream(Stream stream) : stream_(std::move(stream)) {
  const auto notify = [notifier = notifier_] {
    const std::lock_guard lock(notifier->mutex);
    notifier->signaled = true;
    notifier->changed.notify_all();
  };
  stream_.on_readable(notify);
  stream_.on_writable(notify);
}

void NodeStream::finish() {
  if (!stream_.finish()) return;
  const Instant deadline = io::now() + kFinishTimeout;
  std::array<std::byte, 256> unread;
  for (Nanoseconds remaining = kFinishTimeout; remaining > 0ns; remaining = deadline - io::now()) {
    const auto size = stream_.read(unread);
    if (size && *size == 0) return;
    if (!size && size.error().code != Errc::kWouldBlock) return;
    if (!size) wait(remaining);
  }
}

void NodeStream::wait(Nanoseconds timeout) {
  std::unique_lock lock(notifier_->mutex);
  notifier_->changed.wait_for(lock, timeout, [&] { return notifier_->signaled; });
  notifier_->signaled = false;
}

}  // namespace ginnel::apps

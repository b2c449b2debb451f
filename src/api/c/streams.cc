// C API: blocking stream calls on top of the non-blocking ginnel::Stream.
#include <condition_variable>
#include <mutex>

#include "api/c/futures.h"
#include "io/poller.h"

namespace ginnel::c {

using SteadyClock = std::chrono::steady_clock;

// Signals readiness of one stream direction to the application's callback and to blocked calls.
class ReadySignal {
 public:
  void notify() {
    {
      const std::lock_guard lock(mutex_);
      ready_ = true;
    }
    changed_.notify_all();
    const std::lock_guard lock(callback_mutex_);
    if (callback_) callback_(user_);
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    ready_ = false;
  }
  void wait_until(SteadyClock::time_point deadline) {
    std::unique_lock lock(mutex_);
    changed_.wait_until(lock, deadline, [&] { return ready_; });
  }
  // Waits for the previous callback to return, unless called from it.
  void set_callback(ginnel_ready_fn callback, void* user) {
    const std::lock_guard lock(callback_mutex_);
    callback_ = callback;
    user_ = user;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool ready_ = false;                   // guarded by mutex_
  std::recursive_mutex callback_mutex_;  // held while callback_ runs; it may replace itself
  ginnel_ready_fn callback_ = nullptr;
  void* user_ = nullptr;
};

}  // namespace ginnel::c

struct ginnel_stream : ginnel::c::Pinnable<ginnel_stream> {
  ginnel_stream(ginnel::Stream wrapped, std::shared_ptr<ginnel::c::NodeLink> link)
      : stream(std::move(wrapped)), polled(std::move(link)) {
    stream.on_readable([signal = readable] { signal->notify(); });
    stream.on_writable([signal = writable] { signal->notify(); });
  }

  const std::shared_ptr<ginnel::c::ReadySignal> readable =
      std::make_shared<ginnel::c::ReadySignal>();
  const std::shared_ptr<ginnel::c::ReadySignal> writable =
      std::make_shared<ginnel::c::ReadySignal>();
  ginnel::Stream stream;
  const std::shared_ptr<ginnel::c::NodeLink> polled;  // set only with an external loop
};

namespace ginnel::c {
namespace {

Error callback_deadlock_error() {
  return {Errc::kUsage, "a blocking call inside a callback would deadlock",
          "call it from another thread, or with a timeout of 0"};
}

// Waits for work or `deadline`, then runs one iteration of an external loop.
void poll_once(Node& node, std::chrono::steady_clock::time_point deadline) {
  const auto now = std::chrono::steady_clock::now();
  const auto wait =
      std::min<std::chrono::steady_clock::duration>(std::max(deadline, now) - now, kWaitSlice);
  io::wait_readable(node.fd(), wait);
  (void)node.poll();
}

// Retries `attempt` while it returns kWouldBlock, until `deadline`. Fails with kUsage inside a
// callback, where the stream cannot make progress.
template <class Attempt>
auto retry_while_blocked(ginnel_stream& stream, ReadySignal& signal,
                         SteadyClock::time_point deadline, Attempt attempt) {
  const auto pinned = stream.pin();
  for (;;) {
    signal.clear();
    auto result = attempt();
    const auto now = SteadyClock::now();
    if (result || result.error().code != Errc::kWouldBlock || now >= deadline) return result;
    if (stream.stream.in_handler()) return decltype(result)(Fail(callback_deadlock_error()));
    if (ginnel_node* const node = stream.polled ? stream.polled->load() : nullptr) {
      poll_once(node->node, deadline);
      if (stream.is_released())
        return decltype(result)(Fail(Error{Errc::kClosed, "a callback freed the stream", ""}));
    } else {
      signal.wait_until(std::min(deadline, now + kWaitSlice));
    }
  }
}

std::shared_ptr<NodeLink> polled_link(const ginnel_node* node) {
  return node && node->external ? node->link : nullptr;
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_open_stream(ginnel_node* node, const char* peer, const char* channel,
                                  int64_t timeout_ms) {
  return start_future(
      node && peer && channel,
      [&] { return node->node.open_stream(peer, channel, to_timeout(timeout_ms)); },
      [link = polled_link(node)](ResultView& view, ginnel::Stream& stream) {
        view.stream = ginnel_stream::make(std::move(stream), link);
      });
}

ginnel_subscription* ginnel_on_stream(ginnel_node* node, const char* channel,
                                      ginnel_stream_fn handler, void* user, ginnel_error* error) {
  return subscribe(node && channel && handler, error, [&] {
    return node->node.on_stream(channel, [node, handler, user](ginnel::Stream stream) {
      handler(user, ginnel_stream::make(std::move(stream), polled_link(node)));
    });
  });
}

size_t ginnel_stream_peer(const ginnel_stream* stream, char* out, size_t size) {
  return copy_text(stream ? stream->stream.peer().text() : "", out, size);
}

size_t ginnel_stream_channel(const ginnel_stream* stream, char* out, size_t size) {
  return copy_text(stream ? stream->stream.channel() : "", out, size);
}

int ginnel_stream_write(ginnel_stream* stream, const void* data, size_t size, int64_t timeout_ms,
                        size_t* written, ginnel_error* error) {
  return catch_exceptions(error, [&]() -> int {
    if (written) *written = 0;
    if (!stream) return usage_error(error, "stream is NULL");
    const auto deadline = SteadyClock::now() + to_timeout(timeout_ms);
    auto rest = to_span(data, size);
    do {
      const auto accepted = retry_while_blocked(*stream, *stream->writable, deadline,
                                                [&] { return stream->stream.write(rest); });
      if (!accepted) return set_error(error, accepted.error());
      if (written) *written += *accepted;
      rest = rest.subspan(*accepted);
    } while (!rest.empty());
    return GINNEL_OK;
  });
}

int ginnel_stream_read(ginnel_stream* stream, void* buffer, size_t size, int64_t timeout_ms,
                       size_t* count, ginnel_error* error) {
  return catch_exceptions(error, [&]() -> int {
    if (!stream || !buffer || size == 0 || !count)
      return usage_error(error, "stream, buffer and count are required");
    *count = 0;
    const std::span<std::byte> out(static_cast<std::byte*>(buffer), size);
    const auto read =
        retry_while_blocked(*stream, *stream->readable, SteadyClock::now() + to_timeout(timeout_ms),
                            [&] { return stream->stream.read(out); });
    if (!read) return set_error(error, read.error());
    *count = *read;
    return GINNEL_OK;
  });
}

int ginnel_stream_finish(ginnel_stream* stream, ginnel_error* error) {
  return call(stream, error, [&] { return stream->stream.finish(); });
}

void ginnel_stream_reset(ginnel_stream* stream) {
  if (stream) stream->stream.reset();
}

size_t ginnel_stream_unacknowledged(const ginnel_stream* stream) {
  return stream ? stream->stream.unacknowledged() : 0;
}

// Re-registers with the stream so that the new handler fires if it is already ready.
void ginnel_stream_on_readable(ginnel_stream* stream, ginnel_ready_fn handler, void* user) {
  if (!stream) return;
  stream->readable->set_callback(handler, user);
  if (handler) stream->stream.on_readable([signal = stream->readable] { signal->notify(); });
}

void ginnel_stream_on_writable(ginnel_stream* stream, ginnel_ready_fn handler, void* user) {
  if (!stream) return;
  stream->writable->set_callback(handler, user);
  if (handler) stream->stream.on_writable([signal = stream->writable] { signal->notify(); });
}

void ginnel_stream_free(ginnel_stream* stream) {
  if (!stream) return;
  stream->readable->set_callback(nullptr, nullptr);
  stream->writable->set_callback(nullptr, nullptr);
  stream->release();
}

}  // extern "C"

#include <ginnel/stream.h>

#include "api/stream_backend.h"

namespace ginnel {
namespace {

Error no_stream() { return {Errc::kClosed, "this Stream was moved from", ""}; }

// Owned by the backend, which drops it on the I/O thread when the stream ends.
class ReadinessRelay {
 public:
  ReadinessRelay(std::shared_ptr<api::Executor> executor, std::shared_ptr<api::Listener<>> listener)
      : executor_(std::move(executor)), listener_(std::move(listener)) {}
  // The destructors of the handler's captures are application code too.
  ~ReadinessRelay() {
    executor_->dispatch(listener_.get(), [listener = listener_] { listener->close(); });
  }
  void notify() const {
    if (!listener_->has_queued()) listener_->post(1);
  }

 private:
  const std::shared_ptr<api::Executor> executor_;
  const std::shared_ptr<api::Listener<>> listener_;
};

}  // namespace

api::StreamBackend::~StreamBackend() {
  for (const auto& weak : handlers_) {
    if (const auto listener = weak.lock()) listener->close();
  }
}

void api::StreamBackend::set_handler(Readiness readiness, std::function<void()> handler) {
  const auto runner = executor();
  if (!runner || runner->is_forked()) return;
  const auto listener = handler ? Listener<>::make(runner, std::move(handler)) : nullptr;
  std::function<void()> notify;
  if (listener)
    notify = [source = std::make_shared<ReadinessRelay>(runner, listener)] { source->notify(); };
  std::unique_lock lock(handlers_mutex_);
  const auto previous =
      std::exchange(handlers_[static_cast<std::size_t>(readiness)], listener).lock();
  readiness == Readiness::kReadable ? on_readable(notify) : on_writable(notify);
  lock.unlock();
  if (previous) previous->close();
}

Stream::Stream(std::shared_ptr<api::StreamBackend> impl) : impl_(std::move(impl)) {}
Stream::Stream(const Stream&) = default;
Stream::Stream(Stream&&) noexcept = default;
Stream& Stream::operator=(const Stream&) = default;
Stream& Stream::operator=(Stream&&) noexcept = default;
Stream::~Stream() = default;

Id Stream::peer() const { return impl_ ? impl_->peer() : Id(); }
std::string Stream::channel() const { return impl_ ? impl_->channel() : ""; }

Result<std::size_t, Error> Stream::write(std::span<const std::byte> data) {
  if (!impl_) return Fail(no_stream());
  return impl_->write(data);
}

Result<std::size_t, Error> Stream::read(std::span<std::byte> buffer) {
  if (!impl_) return Fail(no_stream());
  return impl_->read(buffer);
}

Result<void, Error> Stream::finish() {
  if (!impl_) return Fail(no_stream());
  return impl_->finish();
}

void Stream::reset() {
  if (impl_) impl_->reset();
}

void Stream::on_readable(std::function<void()> handler) {
  if (impl_) impl_->set_handler(api::StreamBackend::Readiness::kReadable, std::move(handler));
}

void Stream::on_writable(std::function<void()> handler) {
  if (impl_) impl_->set_handler(api::StreamBackend::Readiness::kWritable, std::move(handler));
}

bool Stream::in_handler() const {
  const auto executor = impl_ ? impl_->executor() : nullptr;
  return executor && executor->in_handler();
}

std::size_t Stream::unacknowledged() const { return impl_ ? impl_->unacknowledged() : 0; }

}  // namespace ginnel

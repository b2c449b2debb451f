#include <ginnel/stream.h>

#include "api/client/stream_table.h"
#include "api/completion.h"

namespace ginnel {
namespace {

using StreamDirection = api::StreamTable::Direction;

}  // namespace

Stream::Stream(std::shared_ptr<api::StreamHandle> impl) : impl_(std::move(impl)) {}

Id Stream::peer() const { return impl_ ? impl_->peer : Id(); }
std::string Stream::channel() const { return impl_ ? impl_->channel : ""; }

Result<std::size_t, Error> Stream::write(std::span<const std::byte> data) {
  if (!impl_) return Fail(api::moved_from_error());
  return impl_->table->write(*impl_->state, data);
}

Result<std::size_t, Error> Stream::read(std::span<std::byte> buffer) {
  if (!impl_) return Fail(api::moved_from_error());
  return impl_->table->read(*impl_->state, buffer);
}

Result<void, Error> Stream::finish() {
  if (!impl_) return Fail(api::moved_from_error());
  return impl_->table->finish(*impl_->state);
}

void Stream::reset() {
  if (impl_) impl_->table->reset(*impl_->state);
}

void Stream::on_readable(std::function<void()> handler) {
  if (impl_)
    api::pin(impl_)->table->set_handler(*impl_->state, StreamDirection::kRead, std::move(handler));
}

void Stream::on_writable(std::function<void()> handler) {
  if (impl_)
    api::pin(impl_)->table->set_handler(*impl_->state, StreamDirection::kWrite, std::move(handler));
}

bool Stream::in_handler() const { return impl_ && impl_->table->in_handler(); }

std::size_t Stream::unacknowledged() const {
  return impl_ ? impl_->table->unacknowledged(*impl_->state) : 0;
}

}  // namespace ginnel

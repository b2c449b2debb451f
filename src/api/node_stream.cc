#include "api/node_stream.h"

namespace ginnel::api {

template <class Work>
void NodeStream::with_core(Work work) const {
  const auto state = state_.lock();
  if (!state) return;
  state->driver->with_core(
      [&](node::Node& core, Instant) { work(core, state->dispatcher.streams()); });
}

NodeStream::~NodeStream() {
  with_core([&](node::Node& core, StreamHandlers& handlers) {
    (void)handlers.remove(id_);
    core.streams().release(id_);
  });
}

Result<std::size_t, Error> NodeStream::write(ConstBytes data) {
  Result<std::size_t, Error> out = Fail(node_closed_error());
  with_core([&](node::Node& core, StreamHandlers&) { out = core.streams().write(id_, data); });
  return out;
}

Result<std::size_t, Error> NodeStream::read(Bytes buffer) {
  Result<std::size_t, Error> out = Fail(node_closed_error());
  with_core([&](node::Node& core, StreamHandlers&) { out = core.streams().read(id_, buffer); });
  return out;
}

Result<void, Error> NodeStream::finish() {
  Result<void, Error> out = Fail(node_closed_error());
  with_core([&](node::Node& core, StreamHandlers&) { out = core.streams().finish(id_); });
  return out;
}

void NodeStream::reset() {
  with_core([&](node::Node& core, StreamHandlers&) { core.streams().reset(id_); });
}

void NodeStream::on_readable(std::function<void()> handler) {
  with_core([&](node::Node& core, StreamHandlers& handlers) {
    handlers.set_readable(id_, std::move(handler));
    core.streams().emit_readiness(id_);
  });
}

void NodeStream::on_writable(std::function<void()> handler) {
  with_core([&](node::Node& core, StreamHandlers& handlers) {
    handlers.set_writable(id_, std::move(handler));
    core.streams().emit_readiness(id_);
  });
}

std::size_t NodeStream::unacknowledged() const {
  std::size_t out = 0;
  with_core([&](node::Node& core, StreamHandlers&) { out = core.streams().unacknowledged(id_); });
  return out;
}

std::shared_ptr<Executor> NodeStream::executor() const {
  const auto state = state_.lock();
  return state ? state->driver->executor() : nullptr;
}

}  // namespace ginnel::api

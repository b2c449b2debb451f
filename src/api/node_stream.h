// Stream backend for an in-process node. Thread-safe; the core is only accessed on the driver
// thread.
#pragma once
#include "api/dispatcher.h"
#include "api/driver.h"
#include "api/stream_backend.h"

namespace ginnel::api {

// State that an in-process Node shares with its subscriptions and streams.
struct SharedNodeState {
  std::unique_ptr<Driver> driver;
  Dispatcher dispatcher;
};

class NodeStream final : public StreamBackend {
 public:
  // A stream may outlive its node, after which its calls fail.
  NodeStream(std::weak_ptr<SharedNodeState> state, const node::StreamId& id, std::string channel)
      : state_(std::move(state)), id_(id), channel_(std::move(channel)) {}
  ~NodeStream() override;
  NodeStream(const NodeStream&) = delete;
  NodeStream& operator=(const NodeStream&) = delete;

  Id peer() const override { return id_.peer; }
  std::string channel() const override { return channel_; }
  Result<std::size_t, Error> write(ConstBytes data) override;
  Result<std::size_t, Error> read(Bytes buffer) override;
  Result<void, Error> finish() override;
  void reset() override;
  void on_readable(std::function<void()> handler) override;
  void on_writable(std::function<void()> handler) override;
  std::size_t unacknowledged() const override;
  std::shared_ptr<Executor> executor() const override;

 private:
  template <class Work>
  void with_core(Work work) const;

  const std::weak_ptr<SharedNodeState> state_;
  const node::StreamId id_;
  const std::string channel_;
};

}  // namespace ginnel::api

// Backend for an in-process node: a driver, with a broker for its events.
//
// Thread-safe. The core and broker are only accessed on the I/O thread.
#pragma once
#include <ginnel/node.h>

#include "api/backend.h"
#include "api/broker/broker.h"
#include "api/driver.h"
#include "api/local_metadata.h"

namespace ginnel::api {

class NodeImpl final : public Backend, private LocalMetadata {
 public:
  // Starts the driver.
  explicit NodeImpl(std::unique_ptr<Driver> driver, Nanoseconds linger = kDefaultLinger);
  ~NodeImpl() override { close(); }
  NodeImpl(const NodeImpl&) = delete;
  NodeImpl& operator=(const NodeImpl&) = delete;

  std::shared_ptr<Executor> executor() const override { return Backend::executor(); }
  std::size_t unhandled() const override { return unhandled_; }

  void administer(const AdminRequest& request, AdminDone done, const CancelToken& token) override;
  // Waits while a new node denies all traffic, because it has not yet received the access rules.
  void wait_for_rules(Nanoseconds timeout, const std::stop_token& stop);

  MetadataBackend& metadata() override { return *this; }

 private:
  bool holds(bool (*condition)(const node::Node&));
  void transmit() override;
  void disconnect(const Linger& linger) override;

  Result<void, Error> with_store(const AgentWork& work) override;
  void save(ResultCallback<void> done) override { driver_->save_metadata(done); }
  Subscription watch(const MetadataKey& prefix, SharedHandler handler) override {
    return watch_metadata(prefix, std::move(handler));
  }

  const std::unique_ptr<Driver> driver_;
  std::optional<broker::Broker> broker_;
  broker::Broker::ClientId client_id_ = 0;
  std::size_t unhandled_ = 0;
};

}  // namespace ginnel::api

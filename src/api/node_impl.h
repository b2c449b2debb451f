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

  std::size_t unhandled() const override { return unhandled_; }
  Id id() const override { return id_; }
  std::string name() const override { return name_; }

  std::optional<MasterInfo> master() override;

  AdminResult administer(const AdminRequest& request) override;
  // Waits while a new node denies all traffic, because it has not yet received the access rules.
  void wait_for_rules(Nanoseconds timeout);

  std::vector<PeerInfo> peers() override;
  std::vector<HubInfo> hubs() override;
  std::vector<MemberInfo> members() override;
  std::map<std::string, std::string> tags() override;
  Result<void, Error> change_tags(const std::map<std::string, std::string>& set,
                                  const std::vector<std::string>& del) override;
  MetadataBackend& metadata() override { return *this; }
  std::optional<PathInfo> path(std::string_view peer) override;
  std::vector<Attempt> reason(std::string_view peer) override;
  bool wait_online(Nanoseconds timeout) override;

 private:
  void transmit() override;
  void disconnect(Nanoseconds linger) override;
  Driver& driver() { return *driver_; }
  // Blocks until the hubs have answered.
  void look_up(const node::Lookup& lookup);

  Result<void, Error> with_store(const AgentWork& work) override;
  void wait_for_store(const std::function<bool()>& condition, Nanoseconds timeout) override;
  Result<void, Error> save() override { return driver().save_metadata(); }
  Subscription watch(const MetadataKey& prefix, SharedHandler handler) override {
    return watch_metadata(prefix, std::move(handler));
  }

  const std::unique_ptr<Driver> driver_;
  std::optional<broker::Broker> broker_;
  broker::Broker::ClientId client_id_ = 0;
  std::size_t unhandled_ = 0;
  Id id_;
  std::string name_;
};

}  // namespace ginnel::api

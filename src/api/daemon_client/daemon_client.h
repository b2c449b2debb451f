// Node backend that uses the local daemon. Messages, requests, streams, watches and locks use the
// BrokerConnection. Administration, status queries and access to shared data use HTTP.
//
// Thread-safe. While the daemon is down, calls fail with kNotRunning; subscriptions reconnect
// automatically.
#pragma once
#include <filesystem>
#include <map>

#include "api/backend.h"
#include "api/daemon_client/broker_connection.h"
#include "api/daemon_client/rpc_client.h"

namespace ginnel::api {

class DaemonClient final : public api::Backend, private MetadataBackend {
 public:
  // Errors: kNotRunning, kPermission, kTimeout.
  static Result<std::unique_ptr<DaemonClient>, Error> attach(const std::filesystem::path& socket,
                                                             Loop loop = Loop::kManaged,
                                                             Nanoseconds linger = kDefaultLinger);
  ~DaemonClient() override { close(); }

  // Returns a descriptor that keeps the current connection open, or none if the daemon is gone. It
  // must not be read or written.
  io::Fd duplicate_connection();

  Id id() const override { return id_; }
  std::string name() const override { return name_; }

  std::optional<MasterInfo> master() override;

  AdminResult administer(const AdminRequest& request) override;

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
  DaemonClient(const std::filesystem::path& socket, std::unique_ptr<io::EventLoop> events,
               Loop loop, Nanoseconds linger);
  void transmit() override {
    if (connection_) connection_->transmit();
  }
  void disconnect(Nanoseconds linger) override;

  Result<void, Error> put(const MetadataKey& key, ConstBytes data) override;
  Result<void, Error> erase(std::string_view key) override;
  Result<std::optional<SharedValue>, Error> get(const MetadataKey& key) override;
  Result<std::vector<std::string>, Error> keys(std::string_view prefix) override;
  Result<void, Error> wait_synced(Nanoseconds timeout) override;
  Subscription watch(const MetadataKey& prefix, SharedHandler handler) override {
    return watch_metadata(prefix, std::move(handler));
  }

  RpcClient rpc_;
  const std::unique_ptr<io::EventLoop> events_;
  std::optional<BrokerConnection> connection_;  // I/O thread only
  Id id_;
  std::string name_;
  std::string network_;
};

}  // namespace ginnel::api

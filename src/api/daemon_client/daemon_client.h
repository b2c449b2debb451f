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
  // Whether errors suggest commands or library calls.
  enum class Hints : std::uint8_t { kCommands, kLibrary };

  // Errors: kNotRunning, kPermission, kTimeout.
  static Result<std::unique_ptr<DaemonClient>, Error> attach(const std::filesystem::path& socket,
                                                             Loop loop = Loop::kManaged,
                                                             Nanoseconds linger = kDefaultLinger,
                                                             Hints hints = Hints::kCommands);
  ~DaemonClient() override { close(); }

  // Returns a descriptor that keeps the current connection open, or none if the daemon is gone. It
  // must not be read or written.
  io::Fd duplicate_connection();

  std::shared_ptr<Executor> executor() const override { return Backend::executor(); }
  Id id() const override { return id_; }
  std::string name() const override { return name_; }

  std::optional<MasterInfo> master() override;

  void administer(const AdminRequest& request, AdminDone done, const CancelToken& token) override;

  std::vector<PeerInfo> peers() override;
  std::vector<HubInfo> hubs() override;
  void members(ResultCallback<std::vector<MemberInfo>> done, const CancelToken& token) override;
  std::map<std::string, std::string> tags() override;
  Result<void, Error> change_tags(const std::map<std::string, std::string>& set,
                                  const std::vector<std::string>& del) override;
  MetadataBackend& metadata() override { return *this; }
  void path(const std::string& peer, ResultCallback<PathInfo> done,
            const CancelToken& token) override;
  void reason(const std::string& peer, ResultCallback<std::vector<Attempt>> done,
              const CancelToken& token) override;

 private:
  DaemonClient(const std::filesystem::path& socket, std::unique_ptr<io::EventLoop> events,
               Loop loop, Nanoseconds linger, Hints hints);
  void transmit() override {
    if (connection_) connection_->transmit();
  }
  void disconnect(Nanoseconds linger) override;
  void call(const local_api::HttpRequest& request, ResultCallback<std::string> done,
            const CancelToken& token, Nanoseconds timeout = RpcClient::kResponseTimeout);
  // Blocks without running handlers.
  Result<std::string, Error> call_and_wait(const local_api::HttpRequest& request);

  void write(const MetadataKey& key, std::optional<ConstBytes> value, ResultCallback<void> done,
             const CancelToken& token) override;
  Result<std::optional<SharedValue>, Error> get(const MetadataKey& key) override;
  Result<std::vector<std::string>, Error> keys(std::string_view prefix) override;
  void wait_synced(Nanoseconds timeout, ResultCallback<void> done,
                   const CancelToken& token) override;
  Subscription watch(const MetadataKey& prefix, SharedHandler handler) override {
    return watch_metadata(prefix, std::move(handler));
  }

  const std::unique_ptr<io::EventLoop> events_;
  std::optional<BrokerConnection> connection_;  // I/O thread only
  std::optional<RpcClient> rpc_;                // likewise
  Id id_;
  std::string name_;
  std::string network_;
};

}  // namespace ginnel::api

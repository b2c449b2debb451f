// Node backend that uses the local daemon. Administration and metadata use HTTP, and all other
// calls use the BrokerConnection.
//
// Thread-safe. While the daemon is down, calls fail with kNotRunning; subscriptions reconnect
// automatically.
#pragma once
#include <filesystem>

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
                                                             Hints hints = Hints::kCommands,
                                                             const std::stop_token& stop = {});
  ~DaemonClient() override { close(); }

  // Returns a descriptor that keeps the current connection open, or none if the daemon is gone. It
  // must not be read or written.
  io::Fd duplicate_connection();

  std::shared_ptr<Executor> executor() const override { return Backend::executor(); }
  void administer(const AdminRequest& request, AdminDone done, const CancelToken& token) override;
  MetadataBackend& metadata() override { return *this; }

 private:
  DaemonClient(const std::filesystem::path& socket, std::unique_ptr<io::EventLoop> events,
               Loop loop, Nanoseconds linger, Hints hints);
  void transmit() override {
    if (connection_) connection_->transmit();
  }
  void disconnect(const Linger& linger) override;
  void call(const local_api::HttpRequest& request, ResultCallback<std::string> done,
            const CancelToken& token, Nanoseconds timeout = RpcClient::kResponseTimeout);
  void call_metadata(const std::string& command, const MetadataKey& key,
                     std::optional<ConstBytes> value, ResultCallback<std::string> done,
                     const CancelToken& token);

  void write(const MetadataKey& key, std::optional<ConstBytes> value, ResultCallback<void> done,
             const CancelToken& token) override;
  void get(const MetadataKey& key, ResultCallback<std::optional<SharedValue>> done,
           const CancelToken& token) override;
  void keys(std::string_view prefix, ResultCallback<std::vector<std::string>> done,
            const CancelToken& token) override;
  void wait_synced(Nanoseconds timeout, ResultCallback<void> done,
                   const CancelToken& token) override;
  Subscription watch(const MetadataKey& prefix, SharedHandler handler) override {
    return watch_metadata(prefix, std::move(handler));
  }

  const std::unique_ptr<io::EventLoop> events_;
  std::optional<BrokerConnection> connection_;  // I/O thread only
  std::optional<RpcClient> rpc_;                // likewise
};

}  // namespace ginnel::api

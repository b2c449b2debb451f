// Node backend that uses the local daemon. Messages, requests and locks use the BrokerConnection.
// Status queries, shared data and the opening of streams use HTTP.
//
// Thread-safe. While the daemon is down, calls fail with kNotRunning; subscriptions reconnect
// automatically.
#pragma once
#include <atomic>
#include <filesystem>
#include <map>

#include "api/backend.h"
#include "api/daemon_client/broker_connection.h"
#include "api/daemon_client/client_stream.h"
#include "api/daemon_client/event_feed.h"
#include "api/daemon_client/pending_call.h"

namespace ginnel::api {

class DaemonClient final : public api::Backend {
 public:
  // Limits on HTTP connections. Further calls fail with kWouldBlock, and further feeds with kLimit.
  static constexpr std::size_t kCallsMax = 64;
  static constexpr std::size_t kFeedsMax = 64;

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

  void open_stream(std::string_view peer, std::string_view channel, Nanoseconds timeout,
                   api::StreamDone done) override;
  Subscription on_stream(std::string_view channel, api::StreamCallback handler) override;
  Subscription on_path(api::PathHandler handler) override;
  Subscription on_member(api::MemberHandler handler) override;

  std::optional<MasterInfo> master() override;
  Subscription on_master(api::MasterHandler handler) override;

  Result<std::string, Error> invite(const Invitation& invitation) override;
  Result<void, Error> revoke(std::string_view peer) override;

  std::vector<PeerInfo> peers() override;
  std::vector<HubInfo> hubs() override;
  std::vector<MemberInfo> members() override;
  std::map<std::string, std::string> tags() override;
  Result<void, Error> change_tags(const std::map<std::string, std::string>& set,
                                  const std::vector<std::string>& del) override;
  Result<std::string, Error> put(const api::SharedKey& key, ConstBytes data,
                                 std::string_view expected_version) override;
  Result<std::string, Error> erase(const api::SharedKey& key,
                                   std::string_view expected_version) override;
  Result<std::optional<SharedValue>, Error> get(const api::SharedKey& key) override;
  Result<std::vector<std::string>, Error> keys(std::string_view prefix) override;
  Result<void, Error> wait_synced(Nanoseconds timeout) override;
  Subscription on_shared(const api::SharedKey& prefix, SharedHandler handler) override;
  std::optional<PathInfo> path(std::string_view peer) override;
  std::vector<Attempt> reason(std::string_view peer) override;
  bool wait_online(Nanoseconds timeout) override;

 private:
  // Shared with subscriptions, which may outlive the node.
  struct Shared {
    const std::shared_ptr<RpcClient> link;
    const std::shared_ptr<ClientLoop> loop;
    std::atomic<std::uint64_t> next_id{1};
    std::atomic<std::size_t> feed_count{0};  // includes feeds being opened
    std::atomic<std::size_t> call_count{0};
    // Accessed only on the loop thread.
    std::map<std::uint64_t, std::shared_ptr<EventFeed>> feeds;
    std::map<std::uint64_t, std::shared_ptr<PendingCall>> calls;

    static bool try_acquire_slot(std::atomic<std::size_t>& count, std::size_t max) {
      if (count.fetch_add(1) < max) return true;
      --count;
      return false;
    }
  };

  DaemonClient(std::shared_ptr<Shared> shared, Nanoseconds linger);
  void transmit() override {
    if (connection_) connection_->transmit();
  }
  void disconnect(Nanoseconds linger) override;
  // Calls `done` once, on the I/O thread.
  void call_async(const local_api::HttpRequest& query, Nanoseconds timeout,
                  PendingCall::Callback done);
  Subscription subscribe(local_api::HttpRequest query, EventFeed::OnLine on_line);
  static Result<Stream, Error> claim_stream(Shared& shared, const nlohmann::json& document,
                                            const std::string& channel);
  static void cancel_feed(Shared& shared, std::uint64_t feed_id);

  const std::shared_ptr<Shared> shared_;
  std::optional<BrokerConnection> connection_;  // I/O thread only
  Id id_;
  std::string name_;
  std::string network_;
};

}  // namespace ginnel::api

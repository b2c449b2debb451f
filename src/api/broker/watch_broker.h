// The Broker's watches: reports status events and changes of shared data to clients.
#pragma once
#include <functional>

#include "api/broker/protocol.h"
#include "node/core/events.h"
#include "node/routing/lookups.h"
#include "proto/swim/metadata/watch.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::broker {

std::optional<MasterInfo> master_info(const node::Node& core, Instant now);

class WatchBroker {
 public:
  using ClientId = std::uint64_t;
  using Notify = std::function<void(ClientId, Notification)>;

  // A watch of shared data pauses after this much. Changes are coalesced until it is resumed.
  static constexpr std::size_t kWindowBytes = std::size_t{256} << 10;

  WatchBroker(node::Node& core, node::LookupWaiter& lookups, Notify notify)
      : core_(core), lookups_(lookups), notify_(std::move(notify)) {}

  // Returns false if the client has violated the protocol.
  bool execute(Instant now, ClientId client, const Watch& command);
  void disconnect(ClientId client) { watchers_.erase(client); }
  void handle(Instant now, const node::Event& event);

 private:
  struct Watcher {
    ClientId client = 0;
    std::uint64_t number = 0;
    Watch::Kind kind{};
    std::string prefix = {};
    std::optional<ConnectionState> connection = {};  // as last reported
    std::optional<swim::metadata::Watch> values = {};
    std::size_t sent_bytes = 0;
    bool is_synced = false;
    std::shared_ptr<void> all_members = {};  // see DirectoryClient::watch_all()
  };

  // Runs `task` once `peer` has been looked up, unless the watch has ended by then.
  void after_lookup(Instant now, const Watcher& watcher, const std::string& peer,
                    std::function<void(Instant, Watcher&)> task);
  void send(const Watcher& watcher, WatchEvent::Value value);
  void report(Instant now, Watcher& watcher, const node::Event& event);
  void report_connection(Watcher& watcher);
  void report_values(Watcher& watcher);

  node::Node& core_;
  node::LookupWaiter& lookups_;
  const Notify notify_;
  std::map<ClientId, std::map<std::uint64_t, Watcher>> watchers_;
};

}  // namespace ginnel::broker

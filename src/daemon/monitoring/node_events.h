// Turns node state changes into the documents streamed by `ginnel events`.
//
// Performs no I/O: callers pass in the current state and time and get back what changed.
#pragma once
#include <ginnel/types.h>

#include <map>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "local_api/doc/events.h"
#include "node/core/events.h"
#include "proto/path/selection.h"

namespace ginnel::daemon {

class NodeEvents {
 public:
  using Document = doc::NodeEvent;
  using Documents = std::vector<Document>;
  using Time = std::chrono::system_clock::time_point;

  // As many as a node can know. Peers beyond it are not tracked and may be reported repeatedly.
  static constexpr std::size_t kPeersMax = 65'536;

  // Returns true if update_peer() would report this state.
  bool is_state_change(const Id& peer, PeerState state) const;
  // Returns any of peer_online, peer_down, path_changed, roamed, repair_on and repair_off. `cause`
  // is the reason for the peer's last path change.
  Documents update_peer(const PeerInfo& peer, Time at, path::Verdict cause = {});
  void forget_peer(const Id& peer) { peers_.erase(peer); }
  // Returns hub_attached or hub_lost, or nullopt if the loss was already reported. `rejection` is
  // set if the hub rejected this node.
  std::optional<Document> update_hub(const PeerInfo& hub, bool online, Time at,
                                     const std::optional<Error>& rejection = {});
  // Returns addresses_changed, or nullopt on the first call or if nothing changed.
  std::optional<Document> update_addresses(const std::vector<Address>& addresses, Time at);
  static Document resumed(Nanoseconds suspended, Time at);
  // Returns a name_clash, refused or notice event, depending on the code, or nullopt if it would
  // duplicate a hub_lost event.
  std::optional<Document> from_notice(const node::Notice& notice, Time at) const;
  // An event with no extra fields, such as started or leaving.
  static Document plain(std::string_view event, std::string text, Time at);

 private:
  struct PeerSnapshot {
    PeerState state = PeerState::kDown;
    PathInfo path;
    bool repair_enabled = false;
  };
  std::map<Id, PeerSnapshot> peers_;
  std::map<Id, std::string> lost_hubs_;  // with the reported text
  std::optional<std::vector<Address>> addresses_;
};

}  // namespace ginnel::daemon

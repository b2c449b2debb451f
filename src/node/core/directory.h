// All known peers: those that the hubs list for this node's watches, and those with a session. Hubs
// supply online state and relay indices; PeerRecords come from verified certificates. Peers beyond
// kPeersMax are rejected.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/instant.h"
#include "base/strong_int.h"
#include "node/core/identity/peer_record.h"
#include "proto/directory/messages.h"
#include "proto/wire/network_info.h"

namespace ginnel::node {

inline constexpr std::size_t kPeersMax = 65'536;

// The keys under which hubs index the node, starting with that of its Id.
std::vector<directory::Key> keys_of(const PeerRecord& record);

// One hub's view of a peer that is online.
struct HubEntry {
  std::uint32_t relay_index = 0;  // 0 if the hub does not relay to it
  SharedBytes network_info{};     // unverified; read it with Directory::network_info()
  mutable std::optional<bool> is_authentic = std::nullopt;  // caches the signature check
};

struct Peer {
  PeerRecord record;
  std::map<Id, HubEntry> hubs;  // by hub
  // Last activity in a previous session, or the last time a hub reported it online.
  std::optional<Instant> last_seen{};
  directory::Hash chain_hash{};  // of record.chain
  bool owns_key = false;         // a handshake has proved it

  bool is_online() const { return !hubs.empty(); }
};

class Directory {
 public:
  // `network` is the network name, used to resolve fully qualified peer names.
  explicit Directory(std::string network = {}, const crypto::NetworkPublic& key = {})
      : network_(std::move(network)), network_key_(key) {}
  Directory(const Directory&) = delete;
  Directory& operator=(const Directory&) = delete;

  // Inserts or replaces a PeerRecord. Returns false if the directory is full.
  bool set_record(const PeerRecord& record);
  // Ignored if the peer has no PeerRecord.
  void set_hub_entry(const Id& hub, const Id& peer, HubEntry entry);
  // Records whether the peer offers to relay. Requires that it has a PeerRecord.
  void set_relay(const Id& peer, bool is_relay);
  void record_seen(const Id& peer, Instant when);
  // Keeps the PeerRecord, so the name and Id still resolve.
  void remove_hub_entry(const Id& hub, const Id& peer);
  // Removes all of the hub's entries but keeps the PeerRecords.
  void remove_hub(const Id& hub);
  // Removes a peer entirely, e.g. on revocation.
  void remove(const Id& peer);

  const Peer* find(const Id& id) const;
  // Returns the key's proven owner, or else its sole claimant.
  const Peer* find_session_key(const crypto::SessionPublic& key) const;
  // Returns true if any certificate contains `key`.
  bool has_session_key(const crypto::SessionPublic& key) const;
  // Looks up a peer by overlay address.
  const Peer* find_address(const Address& address) const;
  // Accepts the syntax of base/peer_spec.h. Returns null if the name is ambiguous.
  const Peer* find_name(std::string_view name) const;
  // Returns the peer's epoch and endpoints as listed by `hub`, or empty ones unless the peer signed
  // them. The signature is checked on first use, since most peers are never contacted.
  wire::NetworkInfo network_info(const Peer& peer, const Id& hub) const;

  // Records that a handshake has proved the key in the node's PeerRecord. A certificate is
  // not proof, since a hub can put any key in it.
  void set_key_owner(const crypto::SessionPublic& key, const Id& id);
  std::optional<Id> key_owner(const crypto::SessionPublic& key) const;
  // All nodes whose certificates contain the key.
  std::vector<Id> claimants(const crypto::SessionPublic& key) const;

  const std::map<Id, Peer>& peers() const { return peers_; }
  // The peers that offered to relay when they were last listed.
  const std::set<Id>& relays() const { return relays_; }

 private:
  void index(const Peer& peer);
  void unindex(const PeerRecord& record);

  std::string network_;
  crypto::NetworkPublic network_key_;
  std::map<Id, Peer> peers_;
  std::set<Id> relays_;
  std::set<std::pair<crypto::SessionPublic, Id>> by_session_key_;
  // These point into `peers_`, since a hub would hold copies for each of thousands of nodes.
  std::map<Address, const Peer*> by_address_;
  std::multimap<std::string_view, const Peer*> by_name_;
};

}  // namespace ginnel::node

// The interfaces through which components call each other without depending on each other's
// headers. Each is implemented by the component that owns the underlying state.
#pragma once
#include <ginnel/error.h>

#include "node/core/change_observer.h"
#include "node/core/identity/trust_store.h"
#include "node/core/session_state/session.h"
#include "node/core/wg_client_list.h"
#include "proto/acl/rule.h"
#include "proto/directory/messages.h"

namespace ginnel::node {

/// The node or WireGuard client that a name stands for.
struct NameHolder {
  Id id;  ///< Nil for a WireGuard client.
  std::vector<Address> addresses;
};

/// Resolves the names by which users and applications refer to peers.
class NameResolver {
 public:
  /// The only function that decides who holds a name: for rules, routes, DNS and resolve().
  virtual std::optional<NameHolder> holder_of(std::string_view name) const = 0;
  /// Parses `peer` as described in base/peer_spec.h. Starts a lookup if it is unknown, whose answer
  /// is reported through ChangeObserver::nodes_changed().
  /// Errors: kUnknownPeer, kDenied (not in Config::allow, or the name needs an admin's approval).
  virtual Result<Id, Error> resolve(std::string_view peer) const = 0;
  /// Whether resolve() will keep failing for this name, whichever nodes register later.
  virtual bool is_unresolvable(std::string_view peer) const = 0;
  /// Returns the ACL tag if `peer` names a service in the policy, and otherwise an empty string.
  /// resolve() fails for such a name. The result is valid until the policy changes.
  virtual std::string_view service_tag(std::string_view peer) const = 0;
  /// Returns up to 16 of the known nodes with the tag, which may include this one: those that a hub
  /// lists as online or, if there are none, the others. Valid until the Directory changes.
  virtual std::vector<const PeerRecord*> service_members(std::string_view tag) const = 0;
  /// The network's WireGuard clients. Those from ginnel.toml are not part of it.
  virtual const WgClientList& clients() const = 0;
  /// Whether the gateway of one of them reports it as online, unless its report omits it.
  virtual std::optional<bool> is_reported_online(const WgClientList::Client& client) const = 0;

 protected:
  ~NameResolver() = default;
};

/// Provides sessions to components that need to send to a peer.
class SessionOpener {
 public:
  /// Returns the session, opening it if necessary. Null if the peer is unknown or not allowed.
  virtual Session* ensure_session(Instant now, const Id& id) = 0;
  /// Same, but does not mark the session as wanted or keep the node from idling.
  virtual Session* ensure_background_session(Instant now, const Id& id) = 0;

 protected:
  ~SessionOpener() = default;
};

/// Creates, reroutes and closes sessions.
class SessionControl {
 public:
  /// Opens a session with the holder of `key`. Returns null at the session limit.
  virtual Session* create_session(Instant now, const crypto::SessionPublic& key) = 0;
  virtual void drop_session(wireguard::PeerHandle handle, const Error& reason) = 0;
  virtual void set_route(Instant now, Session& session, const wireguard::Route& route) = 0;
  /// Sets SessionPath::direct.
  virtual void set_direct_route(Instant now, Session& session,
                                const std::optional<wireguard::Route>& route) = 0;
  /// Switches to the session key in `record`. Returns false unless `record` is a newer certificate
  /// of the same peer.
  virtual bool apply_key_rotation(Instant now, Session& session, const PeerRecord& record) = 0;
  /// Frees what this node holds for the peer as its hub or its relay.
  virtual void unregister(Instant now, const Id& id) = 0;

 protected:
  ~SessionControl() = default;
};

/// Sends frames that bypass a session's queue, so that they leave even if the session closes next.
/// They are dropped if the session's keys have expired.
class FrameSender {
 public:
  /// Sends an encoded frame that fits every path, on any route.
  virtual void seal_and_send(Instant now, Session& session, const wireguard::Route& route,
                             const Address& source, ConstBytes frame, std::uint8_t ttl = 0) = 0;
  /// Likewise, but as a UDP datagram from `source` to `first_hop`, which must be an endpoint of the
  /// route's relay, or of the peer if there is none.
  virtual void seal_and_send_from(Instant now, Session& session, const wireguard::Route& route,
                                  const Address& source, const Endpoint& first_hop,
                                  ConstBytes frame) = 0;
  /// Sends a frame on the current route.
  template <wire::FrameBody Body>
  void send_immediately(Instant now, Session& session, const Body& body) {
    std::array<std::byte, 256> frame{};
    if (const auto& route = session.default_route())
      seal_and_send(now, session, *route, {},
                    ConstBytes(frame).first(wire::write_frame(body, frame)));
  }

 protected:
  ~FrameSender() = default;
};

/// Decides which peers are trusted.
class AdmissionPolicy {
 public:
  /// Validates a certificate chain and pins its name and addresses.
  virtual Result<PeerRecord, Rejection> admit(Instant now, ConstBytes chain) = 0;
  /// Like admit(), for a hub's listing. Beyond a small budget, the signatures of a new node that
  /// conflicts with no other are left for verify(), since most peers are never contacted.
  virtual Result<PeerRecord, Rejection> admit_listed(Instant now, ConstBytes chain) = 0;
  /// Returns false, and forgets the node, if its listed certificate is forged.
  virtual bool verify(const Id& id) = 0;
  virtual void report_rejection(Instant now, Session& session, const Rejection& reason) = 0;
  /// Applies Config::allow.
  virtual bool is_allowed(const Id& id) const = 0;

 protected:
  ~AdmissionPolicy() = default;
};

/// Frees the names and addresses of nodes that are gone.
class PinReclaimer {
 public:
  /// Releases the pins that the verified `claimant` supersedes. Closes no session before it
  /// returns.
  virtual void reclaim_for(Instant now, const PeerRecord& claimant) = 0;
  /// Releases `name` if its holder is ephemeral and has sent GOODBYE to this hub.
  virtual void reclaim_if_stopped(Instant now, const std::string& name) = 0;

 protected:
  ~PinReclaimer() = default;
};

/// Applies the access rules to messages, requests and streams.
class ChannelAcl {
 public:
  /// Logs and returns the error if the rules deny this traffic.
  virtual std::optional<Error> check_stream(const Id& from, const Id& to,
                                            const KcpStreamKey& stream_key) = 0;

 protected:
  ~ChannelAcl() = default;
};

/// Tracks which nodes subscribe to, or respond on, each channel.
class ChannelDirectory {
 public:
  struct Listener {
    Id id;
    bool is_suspect = false;
    bool has_clock_conflict = false;  ///< Its certificate is not valid by this node's clock.
  };
  enum class Coverage {
    kUnknown,  ///< Never complete since this node started.
    kStale,    ///< The hubs are unreachable, so changes are missed.
    kCurrent,  ///< listeners() includes every established subscriber.
  };
  /// Replaces this node's list, in which a trailing `*` marks a prefix pattern.
  virtual void advertise(Instant now, const std::vector<KcpStreamKey>& channels) = 0;
  /// Whether the hubs have confirmed that their nodes know list number `version`, or a later one.
  /// The caller numbers the lists, and `latest` is the last one that it has advertised. Asks for
  /// the confirmations if necessary, so call it again until it returns true.
  virtual bool is_visible(Instant now, std::uint64_t version, std::uint64_t latest) = 0;
  /// Returns the other nodes that advertise `channel` or a matching pattern, unless they have left
  /// or have long been unreachable. Those without a clock conflict are in the Directory.
  virtual std::vector<Listener> listeners(const KcpStreamKey& channel) const = 0;
  /// Also starts or renews the watch of the channel, so call it before listeners().
  virtual Coverage coverage(Instant now, const KcpStreamKey& channel) = 0;

 protected:
  ~ChannelDirectory() = default;
};

/// Controls which entries this node receives from the hubs, and what its own entry says.
class DirectoryService {
 public:
  /// Why this node sets directory::Profile::is_global.
  enum class GlobalRole : std::uint8_t { kRelay, kRouter, kMetadataOwner };

  /// Asks the hubs for the matching nodes. Returns true while an online hub has not answered.
  virtual bool look_up(directory::Key key) = 0;
  /// Whether an online node may be missing from the Directory because it is not watched.
  virtual bool is_partial() const = 0;
  /// Sets the keys of the nodes that the policy lets this node reach.
  virtual void set_reachable(Instant now, std::vector<directory::Key> keys) = 0;
  /// Sets the keys of the routers and gateways that this node would use.
  virtual void set_routers(Instant now, std::set<directory::Key> keys) = 0;
  /// Starts or renews the watch of the peer relays. Cheap.
  virtual void use_relays(Instant now) = 0;
  /// Hubs only. See directory::Server::add_metadata_owner().
  virtual void add_metadata_owner(Instant now, const Id& id) = 0;
  virtual void set_member(Instant now, directory::Member member) = 0;
  virtual void set_global(Instant now, GlobalRole role, bool is_set) = 0;

 protected:
  ~DirectoryService() = default;
};

/// Applies the access rules to keys, locks, and gossip events and queries.
class SharedStateAcl {
 public:
  /// Logs a denial. `member` is nil if unauthenticated, and then matches only `from = ["*"]`.
  virtual bool allows(Instant now, const Id& member, const acl::Service& service) = 0;
  /// Likewise for a service that has a destination.
  virtual bool allows_to(Instant now, const Id& member, const Id& destination,
                         const acl::Service& service) = 0;

 protected:
  ~SharedStateAcl() = default;
};

/// The peers registered with this node. Empty unless it is a hub.
class RegisteredPeers {
 public:
  virtual bool is_registered(const Id& id) const = 0;

 protected:
  ~RegisteredPeers() = default;
};

/// Components depend on each other cyclically, so Node fills this in after constructing them all.
struct Services {
  NameResolver* names = nullptr;
  SessionOpener* opener = nullptr;
  SessionControl* session_control = nullptr;
  FrameSender* frame_sender = nullptr;
  AdmissionPolicy* admission = nullptr;
  PinReclaimer* reclaimer = nullptr;
  ChannelAcl* acl = nullptr;
  ChannelDirectory* channels = nullptr;
  DirectoryService* directory = nullptr;
  SharedStateAcl* shared_acl = nullptr;
  const RegisteredPeers* registered = nullptr;
  ChangeObserver* observer = nullptr;
};

/// A component's reference to one entry of Services. Must not be dereferenced in a constructor.
template <class Interface>
using Service = Interface* const&;

}  // namespace ginnel::node

// Owns the sessions and indexes them by handle, Id and receiver index. Also schedules them, with a
// round-robin ready set and a deadline queue, so that idle sessions cost no time.
//
// Expedited sessions go first. Every other ready session gets a turn in each round, and at most
// kOvertakersMax others go ahead of that turn with their sparse traffic.
//
// A reference to a session, or to its channels, links or path agent, stays valid for the whole call
// into the node, because these objects are retired instead of destroyed.
#pragma once
#include <map>
#include <memory>
#include <set>

#include "base/timers.h"
#include "base/window_budget.h"
#include "node/core/session_state/session.h"
#include "proto/wire/frame.h"

namespace ginnel::node {

// Maximum outbound frame size, before fragmentation.
inline constexpr std::size_t kFrameBytesMax = 4096;
// Plaintext size that fits every path, even relayed over IPv6.
inline constexpr std::size_t kSafePlaintextBytes = path::inner_bytes(path::kMtuMinBytes, 96);

// What a session sends ahead of the other sessions.
enum class Urgency : std::uint8_t {
  kFrames,   // its queued frames
  kStreams,  // all that it may send, since a control message waits for those before it
};

// A session's chance to send one burst.
struct SendTurn {
  enum class Scope : std::uint8_t {
    kOnePacket,  // the session was expedited
    kSparse,     // only frames, ACKs and sparse flows; the session stays ready for the rest
    kAll,
  };
  Session* session = nullptr;
  Scope scope = Scope::kAll;
};

class SessionTable {
 public:
  using OwnedMap = std::map<wireguard::PeerHandle, std::unique_ptr<Session>>;
  using Index = std::map<wireguard::PeerHandle, Session*>;

  // While more than kFewSessions are ready, next_ready() yields after kPollsPerTurn polls, each of
  // which is a call or a further packet of a burst. The driver thus reads the socket during a
  // fan-out, whose ACKs also arrive in small batches.
  static constexpr std::size_t kFewSessions = 16;
  static constexpr std::size_t kPollsPerTurn = 128;
  // At most this many sessions go ahead of one bulk burst, so that they cannot starve it.
  static constexpr std::size_t kOvertakersMax = 16;

  explicit SessionTable(std::uint64_t own_epoch,
                        std::size_t window_budget_bytes = window_budget_for_memory(0))
      : own_epoch_(own_epoch), window_budget_(window_budget_bytes) {}

  WindowBudget& window_budget() { return window_budget_; }
  const WindowBudget& window_budget() const { return window_budget_; }

  Session* find(wireguard::PeerHandle handle) const;
  // Returns the session with the outermost relay hub, or `session` itself if it is direct.
  const Session& first_hop(const Session& session) const;
  bool egresses_over_tcp(const Session& session) const {
    return first_hop(session).uses_path(kTcp);
  }
  // Returns true if the route leads through a hub that does not relay traffic.
  bool is_signaling_only(const Session& session) const;
  Session* find(const Id& id) const;
  Session* find(wireguard::ReceiverIndex index) const;
  // Returns the session that last moved to `route`, if it is still there.
  Session* find(const wireguard::Route& route) const;
  const OwnedMap& all() const { return all_; }
  std::size_t count() const { return all_.size(); }
  // Counts sessions that have a key pair.
  std::size_t live_count() const;
  // Sessions with a HubLink.
  const Index& hubs() const { return hubs_; }
  const Index& wg_clients() const { return wg_clients_; }
  Session* find_wg_client(std::string_view name) const;
  // Returns the client that has exactly this range among its allowed IPs.
  Session* find_wg_client(const Prefix& range) const;
  // Longest-prefix match on allowed IPs.
  Session* find_wg_client(const Address& address) const;

  // `may_be_forgotten` is set unless the key is known to belong to a permanent node.
  Session& add(wireguard::PeerHandle handle, const crypto::SessionPublic& key,
               bool may_be_forgotten = false);
  // Drops what outlives the peer's sessions. If the peer returns, it sees a new epoch and discards
  // its half of the KCP streams as well.
  void forget(const Id& id);
  // Covers the peer's closed sessions.
  EpochHistory epoch_history(const Id& id) const;
  // Retires the session. From then on it cannot be found, has no keys and is not ready, and
  // attempts to index it, schedule it or send on it have no effect.
  void close(Session& session);
  void bind(Session& session, const Id& id);
  void set_route(Session& session, const wireguard::Route& route);
  // Removes the Id from the index but keeps the session.
  void unbind(const Id& id) { by_id_.erase(id); }
  // Returns true if the session's Id maps to it.
  bool is_bound(const Session& session) const;

  void add_key_pair(Session& session, wireguard::KeyPair* key_pair);
  // Safe to call after the session has been closed.
  void retire_key_pair(wireguard::PeerHandle handle, const wireguard::KeyPair* key_pair);
  bool has_receiver_index(wireguard::ReceiverIndex index) const {
    return by_index_.contains(index);
  }

  void set_hub_link(Session& session, std::unique_ptr<HubLink> link);
  void remove_hub_link(Session& session);
  // Requires that no other client has the name or one of the ranges.
  void set_wg_client(Session& session, std::unique_ptr<WgClientConfig> client);

  // --- Deferred destruction
  // Keeps a unique_ptr's object alive until free_retired(). The shared_ptr only erases its type.
  void retire(std::shared_ptr<void> object);
  // No component may be on the call stack.
  void free_retired() { retired_.clear(); }

  // --- Scheduling
  void wake(const Session& session) {
    if (session.is_closed) return;
    // A busy session is woken for every packet, and one that is in woken_ is ready already.
    if (woken_.insert(session.handle).second) ready_.insert(session.handle);
    ++wake_count_;
  }
  // Changes whenever a session may have something new to send.
  std::uint64_t wake_count() const { return wake_count_; }
  // Wakes a session that has something to send whose delay would look like a failure.
  void expedite(const Session& session, Urgency urgency);
  // Returns an expedited session, until it has sent what is urgent or is marked idle.
  Session* next_urgent() const { return urgent_.empty() ? nullptr : find(urgent_.begin()->first); }
  void handle_urgent_sent(const Session& session);
  // Returns ready sessions in round-robin order, until each is marked idle or the turn is spent.
  // Before a session with a backlog gets its burst, the sessions that were woken since their last
  // turn send their sparse traffic, like the new flows of FQ-CoDel (RFC 8290 section 4.2).
  std::optional<SendTurn> next_ready(Instant now);
  // Call for each packet of a burst after the first.
  void count_burst_packet() { ++polls_; }
  bool is_turn_spent() const { return ready_.size() > kFewSessions && polls_ >= kPollsPerTurn; }
  void start_turn() { polls_ = 0; }
  void mark_idle(wireguard::PeerHandle handle) {
    ready_.erase(handle);
    woken_.erase(handle);
    urgent_.erase(handle);
  }
  const std::set<wireguard::PeerHandle>& ready() const { return ready_; }
  // Pass nullopt to cancel the timer.
  void set_deadline(const Session& session, std::optional<Instant> at);
  std::optional<wireguard::PeerHandle> take_due(Instant now) {
    return deadlines_.take_expired(now);
  }
  // The next deadline of the sessions that are not ready().
  std::optional<Instant> next_deadline() const { return deadlines_.next(); }

  // Returns the sessions whose packets the forwarding threads have handled since the last call.
  std::vector<Session*> take_active();

  // The allowed IPs of all WireGuard clients.
  std::vector<Prefix> wg_client_prefixes() const;

  // --- Control messages (reliable, ordered)
  // Returns false if the control stream is full or not open yet.
  bool send_control(Session& session, wire::ControlType type, ConstBytes body);
  // Unacknowledged bytes on one of the control streams.
  static std::size_t control_outstanding(const Session& session,
                                         std::uint32_t number = wire::kControlKcpStream);
  // See Channels::last_progress().
  Instant last_progress(const Id& peer, std::string_view channel = {}) const;
  // From when to measure the timeout of a control request that was sent at `since`. The response
  // may be large, or wait behind bulk data. Unrelated messages count too, but only for a minute.
  Instant silent_since(const Id& peer, Instant since) const {
    return std::clamp(last_progress(peer), since, since + 1min);
  }

  // --- Frames and loss counters
  // Queues an encoded frame. Returns false if the queue is full or `frame` is empty.
  bool push_frame(Session& session, ByteVector frame);
  template <wire::FrameBody Body>
  bool push_frame(Session& session, const Body& body) {
    std::array<std::byte, kFrameBytesMax> bytes;
    const std::size_t size = wire::write_frame(body, bytes);
    return push_frame(session, to_vector(ConstBytes(bytes).first(size)));
  }
  // Queues an encoded frame, in minimum-size fragments if it may exceed the path MTU.
  void push_long_frame(Session& session, ConstBytes frame);
  // Queues `plaintext` as FRAGMENTs of at most `max_bytes`.
  void push_fragments(Session& session, ConstBytes plaintext, std::size_t max_bytes);
  // Per-peer counters that outlive the session. Unidentified peers share the nil Id.
  Losses& losses_of(const Session& session) { return losses_[session.id.value_or(Id())]; }
  Losses& losses_of(const Id& id) { return losses_[id]; }
  Losses losses(const Id& id) const;
  // The frames that could not be queued, for all peers.
  std::uint64_t dropped_frames() const { return dropped_frames_; }

 private:
  void unindex_route(const Session& session);
  void unindex_wg_client(const Session& session);
  void drop_frame(const Session& session) {
    ++losses_of(session).frames;
    ++dropped_frames_;
  }

  std::uint64_t own_epoch_;
  WindowBudget window_budget_;   // must outlive the sessions
  std::uint64_t forgotten_ = 0;  // calls of forget()
  OwnedMap all_;
  std::vector<std::shared_ptr<void>> retired_;
  mutable Session* last_found_ = nullptr;  // one-entry lookup cache
  Index hubs_;
  Index wg_clients_;
  std::map<std::string, Session*, std::less<>> wg_client_names_;
  std::map<Prefix, Session*> wg_client_hosts_;
  std::map<Prefix, Session*> wg_client_subnets_;  // only those of ginnel.toml, so there are few
  std::map<Id, wireguard::PeerHandle> by_id_;
  std::map<wireguard::ReceiverIndex, wireguard::PeerHandle> by_index_;
  std::map<wireguard::Route, wireguard::PeerHandle> by_route_;
  std::set<wireguard::PeerHandle> ready_;
  std::map<wireguard::PeerHandle, Urgency> urgent_;  // a subset of ready_
  std::set<wireguard::PeerHandle> woken_;            // since their last turn; a subset of ready_
  std::uint64_t wake_count_ = 0;
  std::size_t overtakers_ = 0;            // since the last round-robin turn
  wireguard::PeerHandle last_overtaker_;  // round-robin cursor in woken_
  std::size_t polls_ = 0;                 // in this turn
  wireguard::PeerHandle last_served_;     // round-robin cursor
  DeadlineQueue<wireguard::PeerHandle> deadlines_;
  std::shared_ptr<dataplane::ActivePeers> active_ = std::make_shared<dataplane::ActivePeers>();
  std::map<Id, Losses> losses_;
  std::map<Id, EpochHistory> epoch_histories_;
  std::uint64_t dropped_frames_ = 0;
};

}  // namespace ginnel::node

// Sans-I/O implementation of memberlist: failure detection, gossip and push/pull.
//
//   Swim swim(config, Rng(key));
//   swim.start(now);
//   swim.join(now, *Endpoint::parse("10.0.0.2:7946"));
//
// The driver calls handle_datagram(), handle_timeout() and drain(). For TCP, it executes the
// StreamOpen, StreamWrite and StreamClose events, and reports back through accept_stream(),
// handle_stream_data() and handle_stream_closed().
//
// Sources: SWIM (Das 2002), Lifeguard (arXiv 1707.00788), memberlist 0.2.2 and HEAD of 2026-07. Not
// thread-safe.
#pragma once
#include <functional>
#include <set>
#include <variant>

#include "base/address.h"
#include "base/core.h"
#include "base/per_peer_quota.h"
#include "proto/swim/authenticator.h"
#include "proto/swim/digest_comparison.h"
#include "proto/swim/limits.h"
#include "proto/swim/membership.h"
#include "proto/swim/stream_reader.h"
#include "proto/swim/topology.h"

namespace ginnel::swim {

// In a Star, the driver must deliver a datagram on this path reliably to every adjacent member.
inline constexpr PathId kFloodPath{UINT32_MAX};

class Swim {
 public:
  using Event = swim::Event;

  // Work beyond these limits is dropped and counted as kQueueFull.
  static constexpr std::size_t kDatagramsMax = 4096;
  static constexpr std::size_t kStreamsMax = 512;
  static constexpr std::size_t kPendingPingsMax = 1024;
  static constexpr std::size_t kPendingAlivesMax = 16'384;  // a join may need one for each member
  static constexpr std::size_t kPendingMergesMax = 256;     // with kStreamsBufferedMax in total
  static constexpr std::size_t kSeedsMax = 256;  // further ones count as ordinary members
  // Rate limit for outgoing key mismatch notices.
  static constexpr std::size_t kNoticesPerSecond = 16;
  static constexpr Nanoseconds kKeyMismatchInterval = 10s;
  static constexpr Nanoseconds kDatagramsLostInterval = 60s;
  // Like memberlist's limit on concurrent push/pulls, but counts all inbound streams.
  static constexpr std::size_t kStreamsInboundMax = 384;

  Swim(Config config, Rng rng);
  Swim(const Swim&) = delete;
  Swim& operator=(const Swim&) = delete;

  // By default, all members are reachable. `topology` must outlive this object.
  void set_topology(const Topology* topology) { topology_ = topology; }
  // Switches between a Star, which requires a Topology, and plain SWIM.
  void set_star(Instant now, std::optional<Star> next);
  const std::optional<Star>& star() const { return members_.star(); }
  // Whether the layers above must rebroadcast the new messages that they receive.
  bool forwards() const { return members_.forwards(); }
  // Likewise for messages about members.
  bool forwards_updates() const { return members_.forwards_updates(); }
  // Replaces what is known of another member, whatever its incarnation. `from` is the hub.
  void set_member(Instant now, const Endpoint& from, Alive alive);
  // Call when the Topology's is_online() may have changed, for one member or for any.
  void review_member(Instant now, std::string_view name);
  void review_members(Instant now) { timers_.set(Timer::kReconcile, now); }
  // Slows all periodic traffic so that probes are about `interval` apart. Zero restores the Config.
  void set_idle_interval(Instant now, Nanoseconds interval);

  void start(Instant now);
  // Runs a push/pull with `to`, and emits JoinDone or JoinFailed. `to` becomes a seed, whose member
  // is redialed even if it has left. After leave(), first forgets all members and seeds.
  void join(Instant now, const Endpoint& to);
  // Joins through `at` if a member of that name responds there. Emits nothing otherwise.
  void redial(Instant now, std::string_view name, const Endpoint& at);
  // Broadcasts our leave, and emits LeaveDone once it has propagated or after `timeout`. We keep
  // responding to requests.
  void leave(Instant now, Nanoseconds timeout);

  // With heartbeats off (pekonode's Stop), we neither ack probes nor refute, but still receive,
  // probe and gossip. Turning them on re-announces this member.
  void set_heartbeats(Instant now, bool on);
  // Marks members that the Topology no longer admits as left.
  void evict_unadmitted(Instant now);
  void mark_left(Instant now, std::string_view name);
  // Removes another member without an event.
  void drop_member(std::string_view name) { members_.drop(name); }
  // Marks another member as left if necessary, and reaps it.
  void forget(Instant now, std::string_view name);

  // Increments our incarnation. Fails with kTooLarge.
  Result<void, Drop> set_meta(Instant now, ConstBytes meta);
  // memberlist's PingDelegate payload. nullopt is distinct from an empty payload.
  void set_ack_payload(std::optional<ByteVector> payload) { ack_payload_ = std::move(payload); }
  // memberlist's LocalState, called only when a push/pull is sent. State larger than
  // kStreamBytesMax is discarded.
  void set_user_state(std::function<ByteVector()> state) { user_state_ = std::move(state); }
  // Tells whether a layer above knows that a failed member meant to leave.
  void set_leave_intents(std::function<bool(std::string_view name)> is_leaving) {
    is_leaving_ = std::move(is_leaving);
  }
  // In a Star, members exchange their user state when the results of `summary` differ.
  void set_user_digest(std::function<std::uint64_t()> summary) {
    user_digest_ = std::move(summary);
  }
  // The application's part in the protocol. Its state and payload are appended to those above. The
  // callbacks are optional, and must return at once.
  struct Delegate {
    bool has_state = false;                   // each push/pull emits StateRequest
    std::function<ByteVector()> ack_payload;  // omitted if over kAckPayloadBytesMax
    bool notify_acks = false;                 // emit AckPayload even for direct acks without one
    // Returns false to refuse a message on a stream, so that its sender sees a failure.
    std::function<bool(ConstBytes message)> accepts_message;
  };
  void set_delegate(Delegate delegate) { delegate_ = std::move(delegate); }

  // Gossips a user message retransmit_mult * ceil(log10(n + 1)) times. Receivers do not forward it.
  // It replaces a queued message with the same `key`. Errors: kTooLarge, kEmpty.
  Result<void, Drop> broadcast(Instant now, std::string_view key, ConstBytes message);
  // Sends one datagram. Errors: kTooLarge, kEmpty, kUnknownMember.
  Result<void, Drop> send_best_effort(std::string_view name, ConstBytes message);
  // Piggybacks the result of `message()` on the next probe, replacing any earlier callback.
  void send_with_probe(std::function<ByteVector()> message) {
    probe_piggyback_ = std::move(message);
  }
  // Sends one datagram to an address. Errors: kTooLarge, kEmpty.
  Result<void, Drop> send_to(const Endpoint& to, ConstBytes message);
  // Sends over a new stream and emits SendDone. Errors: kTooLarge, kEmpty, kUnknownMember,
  // kQueueFull.
  Result<StreamId, Drop> send_reliable(Instant now, std::string_view name, ConstBytes message);
  bool is_open(StreamId id) const { return streams_.contains(id); }
  // Whether a message from `peer` is arriving on a stream.
  bool is_receiving_from(const Endpoint& peer) const;
  // Returns a random live, reachable member, or null. Valid until the next input.
  const Member* pick_live_member();
  // Emits PingDone. Errors: kUnknownMember, kQueueFull.
  Result<void, Drop> ping(Instant now, std::string_view name);

  // Removes a dead or left member. Returns false if there is none.
  bool reap(std::string_view name) { return members_.reap(name); }

  void resolve_alive(Instant now, ApprovalId id, bool accept);
  void resolve_merge(Instant now, ApprovalId id, bool accept);
  // Continues all push/pulls of this kind that wait for the application's state.
  void provide_state(Instant now, bool join, ConstBytes state);

  void handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes datagram);
  void handle_timeout(Instant now);
  // Returns nullopt at the stream limit, in which case the driver must close the connection.
  std::optional<StreamId> accept_stream(Instant now, const Endpoint& from);
  void handle_stream_data(Instant now, StreamId stream, ConstBytes bytes);
  // Reports that the connection has ended. A StreamClose event still follows, and the driver
  // releases the stream then.
  void handle_stream_closed(Instant now, StreamId stream, StreamEnd end);

  std::optional<Transmit> poll_transmit(Instant now, Bytes out);
  std::optional<Event> poll_event();

  std::optional<Instant> next_timeout() const;
  std::vector<MemberInfo> members() const;  // sorted by name
  std::optional<MemberInfo> member(std::string_view name) const;
  std::size_t alive_count() const { return members_.alive_count(); }
  std::size_t member_count() const { return members_.table().size(); }
  Incarnation incarnation() const { return members_.self().incarnation; }
  bool is_alone() const;                         // no other member is alive or suspect
  bool has_member_at(const Endpoint& at) const;  // alive or suspect, including ourselves
  // See Topology::admits().
  bool admits(std::string_view name, const Endpoint& at) const {
    return topology_ == nullptr || topology_->admits(name, at);
  }
  // Always true without an Authenticator.
  bool verify(Instant now, Claim claim) const;
  int health_score() const { return members_.awareness().score(); }  // 0 is healthy
  std::uint64_t dropped(Drop reason) const { return members_.dropped(reason); }
  const Config& config() const { return config_; }
  Framer& framer() { return framer_; }
  const Framer& framer() const { return framer_; }
  std::size_t stream_count() const { return streams_.size(); }
  std::uint64_t events_dropped() const { return events_.dropped(); }

 private:
  // kAckTimeout ends the direct phase of a probe, and kProbeEnd ends the whole probe. kAdopt fires
  // if a joining member has not adopted our protocol versions; we then adopt that member's
  // versions.
  enum class Timer {
    kProbe,
    kAckTimeout,
    kProbeEnd,
    kGossip,
    kPushPull,
    kReconnect,
    kLeave,
    kAdopt,
    kReconcile,
    kCount
  };
  struct Datagram {
    PathId path;
    Endpoint to;
    ByteVector message;
    Framer::SealOptions seal;
  };
  // The probe in progress (SWIM section 3.1).
  struct ProbeRound {
    std::string target;
    SequenceNumber seq;
    Instant start;
    Instant end;
    std::size_t nacks_expected = 0;
    std::size_t nacks = 0;
    bool tcp_acked = false;
  };
  // The purposes of pings outside the probe round.
  struct Relay {  // an indirect ping
    PathId path;
    Endpoint requester;
    SequenceNumber requester_seq;
    bool nack = false;
  };
  // Checks whether a member that claims a new address still responds at its old one.
  struct MoveCheck {
    MemberInfo claim;
  };
  struct AppPing {
    std::string name;
  };
  struct PendingPing {
    Instant start;
    std::variant<Relay, MoveCheck, AppPing> purpose;
  };
  struct Inbound {
    std::size_t held_bytes = 0;  // of a complete request that waits for provide_state()
  };
  struct PushPull {
    bool join = false;
  };
  struct StreamPing {
    SequenceNumber seq;
  };
  struct ReconnectPing {};  // see redial()
  // Pings the member that holds our name, as learned while joining through `via`.
  struct NameConflictCheck {
    MemberInfo holder;
    Endpoint via;
  };
  struct UserSend {};
  struct Stream {
    Endpoint peer;
    StreamReader reader;
    std::variant<Inbound, PushPull, StreamPing, ReconnectPing, NameConflictCheck, UserSend> purpose;
    Instant opened_at;
    std::optional<bool> awaits_state{};  // the `join` of its StateRequest
  };
  struct MergeOrigin {
    Endpoint peer;
    bool is_local_join = false;
  };
  struct PendingMerge {
    ByteVector body;
    MergeOrigin origin;
  };
  struct DatagramVisitor;

  // swim_receive.cc
  void handle_message(Instant now, PathId path, const Endpoint& from, MessageType type,
                      ConstBytes body);
  void handle_user_message(const Endpoint& from, ConstBytes message, bool reliable);
  void handle_ping(PathId path, const Endpoint& from, const Ping& ping);
  std::optional<ByteVector> local_ack_payload() const;
  bool trusts_ping_source(const Endpoint& source) const {
    return config_.authenticator == nullptr && !source.address.is_unspecified() && source.port != 0;
  }
  void handle_indirect_ping(Instant now, PathId path, const Endpoint& from,
                            const IndirectPing& ping);
  void handle_ack(Instant now, const Ack& ack);
  void handle_nack(const Nack& nack);
  void handle_alive(Instant now, const Endpoint& from, Alive alive);
  bool verify_tags(Instant now, const Endpoint& from, Alive& alive) const;
  void apply_alive(Instant now, const Alive& alive);
  void check_move(Instant now, const Alive& alive);
  void count_drop(Drop reason) { members_.count_drop(reason); }
  bool is_reachable(const Member& member) const {
    return topology_ == nullptr || topology_->is_reachable(member.name);
  }

  // swim_probe.cc
  void start_probe(Instant now);
  Member* next_target(Instant now);
  void send_probe(Instant now, Member& target);
  void send_indirect_probes(Instant now);
  void end_probe(Instant now, bool acked);
  void fail_probe(Instant now);
  Ping make_ping(SequenceNumber seq, std::string_view node) const;
  SequenceNumber next_seq() { return SequenceNumber(++seq_); }
  bool track_ping(Instant now, SequenceNumber seq, Nanoseconds wait, PendingPing ping);
  void on_ping_acked(Instant now, const PendingPing& ping, const Ack& ack);
  void on_ping_timeout(Instant now, const PendingPing& ping);

  // swim_gossip.cc
  void gossip(Instant now);
  void arm_gossip(Instant now);
  std::vector<ByteVector> take_broadcasts(std::size_t budget_bytes);
  std::size_t packet_bytes() const;
  static ByteVector user_message(ConstBytes message);
  Result<void, Drop> check_user_datagram(ConstBytes message) const;
  void send(PathId path, const Endpoint& to, ByteVector message);
  void send(PathId path, const Endpoint& to, std::vector<ByteVector> messages);
  void send_packet(PathId path, const Endpoint& to, std::vector<ByteVector> messages,
                   Framer::SealOptions seal);
  static Framer::SealOptions seal_options_for(const Member& member);
  void check_leave();

  // swim_push_pull.cc
  void start_push_pull(Instant now);
  void arm_push_pull(Instant now);
  void expedite_push_pull(Instant now);
  bool should_redial(const Member& member) const;
  void reconnect(Instant now);
  void push_pull_with(Instant now, const Endpoint& to, PushPull purpose);
  void request_state(Stream& stream, bool join);
  void answer_push_pull(Instant now, StreamId id, Stream& stream, ConstBytes app_state);
  ByteVector local_state(bool join, ConstBytes app_state) const;
  ByteVector local_user_state(ConstBytes app_state) const;
  void handle_remote_state(Instant now, const PushPullReader& remote, ConstBytes body,
                           const MergeOrigin& origin);
  enum class Initiator { kLocal, kRemote };
  void maybe_adopt_versions(Instant now, const PushPullReader& remote, Initiator initiator);
  bool has_our_versions(PushPullReader remote) const;
  void adopt_versions(Instant now, const Vsn& vsn);
  std::optional<MemberInfo> find_name_conflict(Instant now, const PushPullReader& remote) const;
  void finish_join(const Endpoint& via);
  void probe_name_holder(Instant now, MemberInfo holder, const Endpoint& via);
  void claim_name(Instant now, const NameConflictCheck& check);
  void reject_merge(const MergeOrigin& origin, JoinError error, std::string reason);
  void merge(Instant now, const Endpoint& from, PushPullReader remote);
  Result<void, std::string> verify_protocol(const PushPullReader& remote) const;

  // swim_star.cc
  std::int64_t slowdown() const {
    return std::max<std::int64_t>(idle_interval_ / config_.probe_interval, 1);
  }
  void expedite_probe(Instant now);
  void flood(Instant now);
  bool accepts_update(const Endpoint& from, std::string_view name) const;
  void reconcile(Instant now);
  std::uint64_t digest() const { return user_digest_ ? user_digest_() : 0; }
  void request_digest();
  void handle_digest(Instant now, const Endpoint& from, const StateDigest& message);

  // swim_stream.cc
  std::optional<StreamId> open_stream(Instant now, const Endpoint& to, ConstBytes message,
                                      decltype(Stream::purpose) purpose, std::uint8_t encryption);
  std::optional<StreamId> add_stream(Instant now, const Endpoint& to,
                                     decltype(Stream::purpose) purpose);
  void dial(StreamId id, ConstBytes message, std::uint8_t encryption);
  void handle_request(Instant now, StreamId id, Stream& stream);
  void handle_reply(Instant now, StreamId id, Stream& stream);
  void reply(StreamId id, ConstBytes message);
  void close_stream(StreamId id);
  void handle_stream_timeout(Instant now, StreamId id);
  void fail_stream(Instant now, StreamId id, JoinError error, std::string reason);
  void reject_stream(Instant now, StreamId id, Drop reason);
  ByteVector make_error_response(Instant now, const Stream& stream, Drop reason);
  void fail_reply(Instant now, StreamId id, Drop reason);
  bool allow_notice(Instant now);
  void emit_key_mismatch(Instant now, KeyMismatch mismatch);

  Config config_;
  const Topology* topology_ = nullptr;
  Rng rng_;
  Framer framer_;
  EventQueue events_;
  Membership members_;
  BroadcastQueue user_broadcasts_;
  std::optional<Endpoint> vacated_;     // unresponsive previous address of our name
  bool adopting_ = false;               // Config::adopt_versions, until first contact
  Vsn to_adopt_;                        // while Timer::kAdopt runs
  bool user_broadcasts_first_ = false;  // alternates while both queues are non-empty
  Timers<Timer> timers_;
  std::uint64_t joins_at_last_sync_ = 0;
  std::set<Endpoint> seeds_;
  std::function<bool(std::string_view)> is_leaving_;

  std::uint32_t seq_ = 0;
  std::size_t probe_index_ = 0;  // into the probe order
  Instant probe_tick_;
  bool tick_missed_ = false;  // a tick fired during a probe
  std::optional<ProbeRound> probe_;
  Instant next_datagrams_lost_;
  std::function<ByteVector()> probe_piggyback_;
  std::map<std::uint32_t, PendingPing> pending_pings_;  // by our sequence number
  DeadlineQueue<std::uint32_t> ping_deadlines_;

  Nanoseconds idle_interval_{};
  Instant star_since_, next_flood_;
  DeadlineQueue<std::string> reviews_;  // members that are offline, but not yet suspect
  std::function<std::uint64_t()> user_digest_;
  std::size_t hub_index_ = 0;
  std::string compared_hub_;                             // owes us a digest
  std::map<std::string, DigestComparison> comparisons_;  // by hub
  std::optional<Endpoint> push_pull_hub_;                // for the next Timer::kPushPull
  bool hubs_missed_broadcasts_ = false;  // user messages were gossiped outside a Star

  Instant gossip_epoch_;
  std::deque<Datagram> datagrams_;
  ByteVector sealed_;  // scratch buffer for poll_transmit()

  std::optional<ByteVector> ack_payload_;
  std::function<ByteVector()> user_state_;
  Delegate delegate_;
  std::map<StreamId, Stream> streams_;
  DeadlineQueue<StreamId> stream_deadlines_;
  std::size_t inbound_ = 0;
  // Bytes buffered for incomplete inbound streams, per host.
  PerPeerQuota<Address> buffered_bytes_{
      {.total = kStreamsBufferedMax, .per_owner = kHostBufferedMax}};
  Instant notice_window_start_;
  std::size_t notice_count_ = 0;
  std::array<std::optional<Instant>, 2> mismatch_emitted_at_;  // inbound, outbound
  std::uint32_t last_stream_id_ = 0;
  std::uint32_t last_approval_id_ = 0;
  std::map<ApprovalId, MemberInfo> pending_alives_;
  std::map<ApprovalId, PendingMerge> pending_merges_;
};

static_assert(ProtocolCore<Swim>);

}  // namespace ginnel::swim

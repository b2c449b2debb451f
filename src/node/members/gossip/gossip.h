// Runs a swim::Agent over the mesh. Maps member names and addresses to Ids, and carries the agent's
// datagrams and streams as GOSSIP frames.
//
//   Gossip gossip({.self = record, .identity = identity, .config = swim::Config::wan()}, ...);
//   gossip.session_up(now, bob, epochs);
//   gossip.handle_frame(now, bob, body);
//   gossip.flush(now);                                    // after every input
//   for (const Id& id : gossip.take_pending_peers()) ...  // call poll_frame(now, id, ...)
//
// It never opens sessions, and initiates contact only with the nodes in set_targets(). Sans-I/O;
// runs on the node's thread.
#pragma once
#include <ginnel/error.h>

#include <deque>
#include <set>

#include "base/flat_set.h"
#include "base/timers.h"
#include "node/core/directory.h"
#include "node/core/identity/pins.h"
#include "node/core/services.h"
#include "node/members/gossip/gossip_authenticator.h"
#include "node/members/gossip/gossip_link.h"
#include "node/members/gossip/local_tags.h"
#include "node/members/gossip/stream_message.h"
#include "proto/relay/byte_token_bucket.h"
#include "proto/swim/agent.h"

namespace ginnel::node {

// Total for all gossip KCP streams of the node.
inline constexpr std::size_t kGossipBudgetBytes = std::size_t{48} << 20;
// Fits in one packet on any path, including relayed ones.
inline constexpr std::size_t kGossipDatagramBytes = 1100;
// A node that lags further misses broadcasts, and catches up by anti-entropy.
inline constexpr std::size_t kFloodBacklogBytesMax = std::size_t{256} << 10;
// On overflow, events are dropped and counted.
inline constexpr std::size_t kGossipEventsMax = 4096;

// Inbound streams beyond this are closed immediately, since all peers share Swim's limit.
inline constexpr std::size_t kStreamsPerPeerMax = 32;
// A peer can request responses and never close their streams. One large sync needs this many.
inline constexpr std::size_t kOutboundStreamsPerPeerMax = swim::Swim::kStreamsMax / 2;

class Gossip final : private swim::Topology {
 public:
  using Event = swim::AgentEvent;

  struct Options {
    PeerRecord self;
    const LocalIdentity& identity;  // must outlive the Gossip
    swim::Config config;            // name, address and packet size are overridden
    ByteVector stored_tags{};
    Wall wall{};
    SharedStateAcl* acl = nullptr;                // must outlive the Gossip; ignored by rename()
    const TrustStore* trust = nullptr;            // likewise
    const swim::metadata::Rows* saved = nullptr;  // a hub's replica or a peer's journal
    GossipAuthenticator::CertificateCheck check_certificate{};  // ignored by rename()
    DirectoryService* directory_service = nullptr;              // likewise
    WorkBudget* work = nullptr;                                 // likewise
  };
  // We initiate gossip with `hubs` and `others`, which need not have a session yet.
  struct Targets {
    FlatSet<Id> hubs;
    FlatSet<Id> others;
    FlatSet<Id> live;  // peers with a working session
  };

  // `directory` and `pins` must outlive this object.
  Gossip(const Options& options, const Directory& directory, const Pins& pins, Rng rng,
         Instant now);

  // --- from sessions
  void set_targets(Targets targets);
  // Updates one node's membership of Targets::others and Targets::live.
  void set_target(const Id& id, bool is_other, bool is_live);
  const Targets& targets() const { return targets_; }
  // Call once the peer's certificate is accepted. Resets the link if either epoch has changed.
  void session_up(Instant now, const Id& peer, const Channels::Options& epochs);
  void session_down(const Id& peer);
  void handle_outcome(Instant now, const Id& peer, const recovery::PacketOutcome& outcome);
  // The body of a GOSSIP frame from an accepted session. Returns false if KCP data was dropped.
  bool handle_frame(Instant now, const Id& from, ConstBytes body);
  // The total cost of the work that the size of a frame does not show.
  Nanoseconds work_done() const {
    return authenticator_.signature_checks() * work_cost::kSignature +
           stream_messages_ * work_cost::kMessage;
  }
  // Applies what `hub` lists for the member `id`.
  void set_member(Instant now, const Id& hub, const Id& id, const directory::Member& member);
  // Call when a lookup may have been answered.
  void retry_held_datagrams(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;
  // Moves the agent's output to the links. Call after any input to the agent, including through
  // agent().
  void flush(Instant now);
  // Returns the peers with new output since the last call.
  std::set<Id> take_pending_peers();
  // Writes one frame and returns its size, or 0 if there is none or it does not fit.
  std::size_t poll_frame(Instant now, const Id& to, Channels::Packet& packet, Bytes out);
  std::optional<Event> poll_event();

  // --- application API
  swim::Agent& agent() { return agent_; }
  const swim::Agent& agent() const { return agent_; }
  // Fails with kUsage for `role` or oversized tags, changing nothing.
  Result<void, Error> change_tags(Instant now, const LocalTags::Tags& set,
                                  const std::vector<std::string>& del);
  ByteVector stored_tags() const { return tags_.serialize(); }
  // Call when the local certificate changes.
  void set_certified(Instant now, const PeerRecord& self);
  // Rejoins as a new member, since members are identified by name. References to agent() stay
  // valid.
  void rename(const Options& options, Rng rng, Instant now);
  // Emits LeaveCompleted within kLeaveTimeout, or immediately if we have already left.
  void leave(Instant now);
  // True if gossip considers this member alive or suspect.
  bool is_live_member(std::string_view name) const;
  bool is_target(const Id& id) const {
    return targets_.hubs.contains(id) || targets_.others.contains(id);
  }

  std::uint64_t dropped() const { return dropped_; }  // invalid frames and unroutable datagrams
  std::uint64_t dropped_by_agent() const;

 private:
  // `number` is chosen by the side that opened the stream.
  struct Stream {
    Id peer;
    std::uint32_t number = 0;
    bool outbound = false;
    bool closed_by_peer = false;
  };

  // In a large network, an event or query can come from a node that we have never seen. Its
  // datagram is held until the directory supplies the certificate that verifies its signature.
  struct HeldDatagram {
    Address from;
    ByteVector bytes;
    Instant expires_at;
  };

  bool is_reachable(std::string_view name) const override;
  bool admits(std::string_view name, const Endpoint& at) const override;
  bool is_online(std::string_view name) const override;
  Instant last_progress(const Endpoint& peer) const override;
  Endpoint endpoint_of(const Id& id) const;
  std::optional<Id> id_of(const Endpoint& at) const;
  bool has_direct_path(const Id& id) const { return is_target(id) || targets_.live.contains(id); }

  bool handle_kcp(Instant now, const Id& from, const wire::Gossip& frame);
  GossipLink* wake(const Id& peer);  // marks the peer pending; null if it has no link
  void update_deadline(const Id& peer, const GossipLink& link);
  void route(const Endpoint& to, ConstBytes datagram);
  void forward(const Id& from, const wire::Gossip& frame);
  bool may_forward(const Id& from, std::size_t bytes);
  void handle_datagram(Instant now, const Address& from, ConstBytes datagram,
                       std::optional<Instant> expires_at = {});
  void look_up_author(std::string_view name);
  void deliver(swim::AgentEvent event);

  // gossip_streams.cc
  bool handle_stream(const swim::Event& event);
  void open_stream(const swim::StreamOpen& open);
  void write_stream(const swim::StreamWrite& write);
  void close_stream(const swim::StreamClose& close);
  bool send(const Stream& stream, StreamOp op, ConstBytes data);
  void flood(ConstBytes datagram);
  void handle_message(const Id& from, ConstBytes bytes);
  void accept_stream(const Id& from, std::uint32_t number);
  void end_streams(const Id& peer);
  void end_stream(swim::StreamId id, swim::StreamEnd end);

  // gossip_join.cc
  void run_join(Instant now);
  std::optional<Id> pick_join_target() const;

  enum class Timer { kJoin, kLeave, kCount };

  const Directory& directory_;
  const Pins& pins_;
  DirectoryService* directory_service_;
  Id self_;
  LocalTags tags_;
  GossipAuthenticator authenticator_;
  swim::Agent agent_;
  MemoryBudget budget_{kGossipBudgetBytes};
  Targets targets_;
  std::map<Id, GossipLink> links_;                         // for established and requested sessions
  std::map<Id, relay::ByteTokenBucket> forward_limiters_;  // per source node
  std::map<swim::StreamId, Stream> streams_;               // limited by Swim
  std::map<std::pair<Id, std::uint32_t>, swim::StreamId> inbound_streams_;  // by remote stream ID
  DeadlineQueue<Id> deadlines_;                                             // of links_
  std::list<std::pair<Id, GossipLink>> suspended_links_;                    // oldest first
  std::set<Id> pending_peers_;
  std::deque<Event> events_;
  std::uint64_t dropped_ = 0;
  std::int64_t stream_messages_ = 0;
  ByteVector buffer_;
  Instant now_;
  Timers<Timer> timers_;
  Nanoseconds join_backoff_{};
  std::list<HeldDatagram> held_;
  Instant lookup_bucket_;
  bool awaits_author_ = false;  // of the datagram being handled
  bool joining_ = false;
  bool has_joined_ = false;
  bool has_left_ = false;
  bool dropped_changes_ = false;  // a Resynced event is due
};

}  // namespace ginnel::node

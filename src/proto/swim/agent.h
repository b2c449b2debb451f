// A complete cluster member. Combines the memberlist layer (Swim) with the serf layer and, in an
// all-Ginnel cluster, the shared metadata store. It selects the active layers, encodes the node
// metadata and coordinates leaving.
//
//   Agent agent(config, Rng(key));
//   agent.start(now);
//   agent.join(now, *Endpoint::parse("10.0.0.2:7946"));
//   // then drive it like Swim
//
// Not thread-safe.
#pragma once
#include <variant>
#include "proto/swim/metadata/metadata.h"
#include "proto/swim/serf/serf.h"

namespace ginnel::swim {

// The protocol layered on memberlist, which defines user messages and node metadata.
enum class AppProtocol : std::uint8_t {
  kNone,  // raw bytes; delegate protocol 0
  kSerf,  // tags, intents, events, queries, coordinates; delegate protocol 2 to 5
  // kSerf plus shared metadata. Delegate protocol 64 excludes other implementations. User messages
  // are prefixed with kUserEnvelope.
  kGinnel,
};
constexpr std::string_view app_name(AppProtocol app) {
  switch (app) {
    case AppProtocol::kNone: return "none";
    case AppProtocol::kSerf: return "serf";
    case AppProtocol::kGinnel: return "ginnel";
  }
  return "";
}
constexpr bool uses_serf(AppProtocol app) { return app != AppProtocol::kNone; }
// Distinct from all serf and metadata message types.
inline constexpr std::byte kUserEnvelope{0x75};  // 'u'

struct AgentConfig {
  Config swim;                     // meta, vsn and adopt_versions are derived from the fields below
  std::optional<AppProtocol> app;  // if unset, inferred from `tags`, then from the first peer
  bool adopts_on_join = false;     // `app` yields to that of the first cluster that we join
  serf::Tags tags;
  std::optional<ByteVector> meta;  // raw; mutually exclusive with tags
};

// The application protocol was inferred from the first peer contacted.
struct AppDetected {
  AppProtocol app = AppProtocol::kNone;
};
struct LeaveCompleted {};  // the driver may now stop

using AgentEvent = std::variant<swim::Event, serf::SerfEvent, metadata::Changed, metadata::Resynced,
                                AppDetected, LeaveCompleted>;

// A standalone member that finds no synced member for this long assumes that it is the first.
inline constexpr Nanoseconds kStandaloneSyncGrace = 5s;

class Agent {
 public:
  using Event = AgentEvent;

  explicit Agent(AgentConfig config, Rng rng);
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  // Call before start() and periodically. Metadata versions and the Lamport time bound need the
  // wall clock. `lag` is how far that is known to be behind; nothing is dated by it.
  void set_clock(Instant now, Wall wall, Nanoseconds lag = {}) {
    metadata_.set_clock(now, wall, lag);
    serf_.set_clock(now, wall, lag);
  }
  // See Swim::set_topology().
  void set_topology(const Topology* topology) { swim_.set_topology(topology); }
  void start(Instant now);
  // Emits JoinDone, JoinFailed or NameTaken. Also rejoins after leave().
  void join(Instant now, const Endpoint& to);
  // Leaves gracefully and emits LeaveCompleted within 5 s. Further calls are no-ops until the next
  // join().
  void leave(Instant now);

  // Tells all members that a failed one has left, so that they stop redialing it.
  void force_leave(Instant now, const std::string& name);
  // See Swim::redial().
  void redial(Instant now, std::string_view name, const Endpoint& at);

  // Drops a member that the Topology no longer admits, and its own metadata if it was ephemeral.
  void forget(Instant now, std::string_view name);
  // These forward to Swim.
  void set_star(Instant now, std::optional<Star> star) { swim_.set_star(now, std::move(star)); }
  void set_member(Instant now, const Endpoint& from, const Alive& alive);
  void mark_left(Instant now, std::string_view name);
  void drop_member(std::string_view name) { swim_.drop_member(name); }
  void review_member(Instant now, std::string_view name);
  void review_members(Instant now) { swim_.review_members(now); }
  void set_idle_interval(Instant now, Nanoseconds interval) {
    swim_.set_idle_interval(now, interval);
  }
  void evict_unadmitted(Instant now);
  void set_heartbeats(Instant now, bool on);
  void resolve_alive(Instant now, ApprovalId id, bool accept);
  void resolve_merge(Instant now, ApprovalId id, bool accept);
  void provide_state(Instant now, bool join, ConstBytes state);
  // Replaces the tags with raw metadata. Fails with kTooLarge.
  Result<void, Drop> set_meta(Instant now, ConstBytes meta);

  // Replaces the local tags. Under kGinnel, those beyond the 512-byte node metadata limit overflow
  // into the shared store. Fails with kTooLarge.
  Result<void, Drop> set_tags(Instant now, serf::Tags tags);
  const serf::Tags& tags() const { return tags_; }
  // Includes overflow tags. Returns nullopt if the member's metadata is not a tag map.
  std::optional<serf::Tags> member_tags(const MemberInfo& member) const;

  // Shared metadata (metadata/metadata.h); kGinnel only. Every member emits Changed.
  Result<metadata::Version, metadata::WriteError> put(Instant now, const metadata::Key& key,
                                                      ConstBytes value);
  Result<metadata::Version, metadata::WriteError> erase(Instant now, const metadata::Key& key);
  const metadata::Metadata& shared() const { return metadata_; }
  // See Metadata::await_sync. join() implies it.
  void await_sync(Instant now, std::optional<Nanoseconds> grace = kStandaloneSyncGrace) {
    if (swim_.alive_count() <= 1) metadata_.await_sync(now, grace);
  }
  // See Metadata::restore. A member that calls it must save what take_unsaved() returns.
  void restore(Instant now, const metadata::Rows& rows,
               metadata::Persistence persistence = metadata::Persistence::kReplica) {
    metadata_.restore(now, rows, persistence);
  }
  void set_read_cache(std::optional<metadata::ReadCache> cache) {
    metadata_.set_cache(std::move(cache));
  }
  metadata::Rows take_unsaved() { return metadata_.take_unsaved(); }
  // See Metadata::inherit. Call it right after start().
  void inherit(Instant now, metadata::Store store, const std::string& former_name) {
    metadata_.inherit(now, std::move(store), former_name);
  }
  // Returns a key in this member's namespace, which is read-only for others.
  metadata::Key local_key(std::string_view name) const;

  // memberlist's user messages. Must not be used under kSerf, whose members would misparse them. A
  // broadcast replaces any queued one with the same non-empty `key`.
  Result<void, Drop> broadcast(Instant now, ConstBytes message, std::string_view key = {});
  Result<void, Drop> send_best_effort(Instant now, std::string_view name, ConstBytes message);
  Result<StreamId, Drop> send_reliable(Instant now, std::string_view name, ConstBytes message);
  Result<void, Drop> send_to(const Endpoint& to, ConstBytes message);

  // memberlist's Ping. Emits PingDone.
  Result<void, Drop> ping(Instant now, std::string_view name);
  // Sets memberlist's LocalState and AckPayload hooks. Remote values are emitted as RemoteState and
  // AckPayload. Ignored under kSerf, which uses both itself.
  void set_delegate(Swim::Delegate delegate);

  // Serf operations; kSerf and kGinnel only.
  Result<void, Drop> event(Instant now, std::string_view name, ConstBytes payload, bool coalesce);
  Result<serf::QueryNumber, Drop> query(Instant now, std::string_view name, ConstBytes payload,
                                        const serf::QueryOptions& options);
  bool respond(Instant now, std::uint64_t ticket, ConstBytes payload);
  void end_queries(Instant now);
  Result<serf::QueryNumber, Drop> key_query(Instant now, serf::KeyOp op, ConstBytes key);
  // Changes only the local keyring, for clusters without serf queries.
  serf::KeyOutcome change_keys(serf::KeyOp op, ConstBytes key);

  void handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes datagram);
  void handle_timeout(Instant now);
  std::optional<StreamId> accept_stream(Instant now, const Endpoint& from);
  void handle_stream_data(Instant now, StreamId stream, ConstBytes bytes);
  void handle_stream_closed(Instant now, StreamId stream, StreamEnd end);

  std::optional<Transmit> poll_transmit(Instant now, Bytes out) {
    return swim_.poll_transmit(now, out);
  }
  std::optional<Event> poll_event();
  std::optional<Instant> next_timeout() const;

  AppProtocol app() const { return app_; }
  bool is_leaving() const { return leaving_; }
  // Sorted by name. With serf, a member that died after a leave intent is reported as kLeft.
  std::vector<MemberInfo> members() const;
  std::optional<MemberInfo> member(std::string_view name) const;
  const Swim& swim() const { return swim_; }
  // The local keyring; changes are not propagated. Adding the first key enables encryption.
  KeyRing& keys() { return swim_.framer().keys(); }
  void set_verify(bool incoming, bool outgoing) { swim_.framer().set_verify(incoming, outgoing); }
  const serf::Serf& serf_layer() const { return serf_; }

 private:
  enum class Timer { kLeavePropagate, kCount };

  static Config swim_config(AgentConfig config);
  ByteVector local_meta() const;
  serf::Tags inline_tags(const serf::Tags& tags) const;
  ByteVector encode_meta(const serf::Tags& tags) const;
  // Drains and dispatches the events of all layers. Call after every input.
  void process_events(Instant now);
  void dispatch(Instant now, swim::Event event);
  void dispatch(serf::SerfEvent event);
  void dispatch(metadata::Changed event);
  bool dispatch_to_layers(Instant now, const swim::Event& event);
  void emit_app_payload(const swim::Event& event);
  void install_delegate();
  ByteVector wrap_user_message(ConstBytes message) const;
  Result<void, Drop> publish_overflow_tags(Instant now, const serf::Tags& tags);
  void adopt(Instant now, const Vsn& vsn);
  MemberInfo with_serf_state(MemberInfo member) const;

  Authenticator* authenticator_;
  AppProtocol app_;
  serf::Tags tags_;
  std::optional<ByteVector> meta_;
  Swim swim_;
  serf::Serf serf_;
  metadata::Metadata metadata_;
  Swim::Delegate delegate_;
  bool leaving_ = false;
  Timers<Timer> timers_;
  std::deque<Event> events_;  // bounded by the layers' own queues
};

static_assert(ProtocolCore<Agent>);

}  // namespace ginnel::swim

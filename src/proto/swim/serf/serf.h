// The serf layer on top of Swim: join and leave intents, user events, queries, key rotation and
// network coordinates.
//
//   Serf serf(swim, rng);
//   serf.start(now);
//   while (auto event = swim.poll_event()) if (!serf.handle(now, *event)) deliver(*event);
//   serf.event(now, "deploy", bytes_of("v1"), true);
//   auto number = serf.query(now, "uptime", {}, {});      // responses, then QueryDone
//
// `swim` must outlive this object. Not thread-safe.
// Sources: serf a24f620 (serf.go, delegate.go, query.go, internal_query.go) and 0.9.4.
#pragma once
#include <deque>
#include <list>
#include <variant>

#include "base/timers.h"
#include "proto/swim/serf/coordinate.h"
#include "proto/swim/serf/dedup_buffer.h"
#include "proto/swim/serf/filter.h"
#include "proto/swim/serf/intents.h"
#include "proto/swim/serf/key_query.h"
#include "proto/swim/swim.h"

namespace ginnel::swim::serf {

using QueryNumber = StrongInt<struct QueryNumberTag, std::uint32_t>;

struct EventReceived {
  std::string name;
  ByteVector payload;
  Ltime ltime = 0;
};
struct QueryReceived {
  std::string name;
  ByteVector payload;
  Ltime ltime = 0;
  std::string from;
  std::uint64_t ticket = 0;  // for Serf::respond()
  Instant deadline{};
  std::uint32_t response_bytes_max = 0;
};
// Results of a local query. At most one ack and one response are emitted per member.
struct QueryAck {
  QueryNumber query;
  std::string from;
};
struct QueryResponseReceived {
  QueryNumber query;
  std::string from;
  ByteVector payload;
};
struct QueryDone {
  QueryNumber query;
};  // the query has timed out or has enough responses
struct KeyChanged {
  KeyOp op = KeyOp::kList;
  std::string fingerprint;
};  // in the local keyring
// A failed member is now marked as left, because another member announced its leave.
struct ForceLeft {
  std::string name;
};

using SerfEvent = std::variant<EventReceived, QueryReceived, QueryAck, QueryResponseReceived,
                               QueryDone, KeyChanged, ForceLeft>;

// The serf agent's limits. The first covers name plus payload, and the others the whole message.
inline constexpr std::size_t kEventBytesMax = 512;
inline constexpr std::size_t kQueryBytesMax = 1024;
inline constexpr std::size_t kResponseBytesMax = 1024;
inline constexpr Nanoseconds kQueryTimeoutMax = 1h;

struct QueryOptions {
  Nanoseconds timeout{};  // if 0, 16 gossip intervals * ceil(log10(n + 1))
  bool ack = true;        // ask each member to acknowledge
  std::uint8_t relay_factor = 0;
  std::vector<std::string> names;                         // name filter
  std::vector<std::pair<std::string, std::string>> tags;  // tag filters: (tag, regex)
  std::size_t responses_max = 0;                          // ends the query early, unless 0
};

class Serf {
 public:
  // Beyond these limits, events are dropped and queries rejected.
  static constexpr std::size_t kEventsMax = 16'384;
  static constexpr std::size_t kQueriesMax = 256;
  // Beyond this, the oldest received query can no longer be answered.
  static constexpr std::size_t kOpenQueriesMax = 1024;
  // Tracked members that left without an intent. Further ones are not force-left, so serf reports
  // them as failed.
  static constexpr std::size_t kMissingIntentsMax = 4096;
  static constexpr std::size_t kEarlyIntentsMax = 4096;     // for names that are not yet members
  static constexpr std::size_t kRebroadcastEventsMax = 16;  // the newest, per push/pull

  Serf(Swim& swim, Rng rng);
  Serf(const Serf&) = delete;
  Serf& operator=(const Serf&) = delete;

  // Supplies the wall time for LtimeLimit and signatures. `lag` is added to it to tell the age of
  // a received signature.
  void set_clock(Instant now, Wall wall, Nanoseconds lag = {}) {
    clock_lag_ = lag;
    limit_.set(now, wall);
    wall_offset_ns_ = wall.ns - now.ns;
  }
  // Starts attaching coordinates to acks and serf state to push/pulls.
  void start(Instant now);
  // Returns true if the event was consumed.
  bool handle(Instant now, const swim::Event& event);

  // Broadcasts a user event and also emits it locally. Errors: kTooLarge.
  Result<void, Drop> event(Instant now, std::string_view name, ConstBytes payload, bool coalesce);
  // Queries all members, including this one. Emits QueryAck, QueryResponseReceived and finally
  // QueryDone. Errors: kTooLarge, kQueueFull.
  Result<QueryNumber, Drop> query(Instant now, std::string_view name, ConstBytes payload,
                                  const QueryOptions& options);
  // Answers a QueryReceived. Returns false if it has expired or is answered, or the payload exceeds
  // its limit.
  bool respond(Instant now, std::uint64_t ticket, ConstBytes payload);
  // Emits QueryDone for all pending queries.
  void end_queries();
  // Applies a keyring operation on all members, including this one. Results are as for query().
  Result<QueryNumber, Drop> key_query(Instant now, KeyOp op, ConstBytes key);

  // Broadcasts a leave intent. Call Swim::leave() after it has propagated.
  void announce_leave(Instant now);
  // Broadcasts a leave intent for a member that has failed or left, like `serf force-leave`.
  void force_leave(Instant now, const std::string& name);
  // The next join broadcasts a new join intent.
  void cancel_leave() { leaving_ = false; }
  // Broadcasts a join intent, which overrides older leave intents. Call after each join.
  void announce_join(Instant now);

  // Returns true if the member should be reported as left, not failed, once it is dead.
  bool is_leaving(std::string_view name) const { return intents_.is_leaving(name); }
  const Coordinate& coordinate() const { return coordinates_.coordinate(); }

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const {
    return earlier(deadlines_.next(), missing_intents_.next());
  }
  std::optional<SerfEvent> poll_event();
  std::uint64_t dropped() const { return dropped_; }  // invalid or undeliverable messages

 private:
  // What push/pulls carry. It includes the recent events, so it can be large.
  const ByteVector& user_state();

  using QueryKey = std::pair<Ltime, std::uint32_t>;
  struct PendingQuery {
    QueryNumber number;
    std::set<std::string, std::less<>> acked;
    std::set<std::string, std::less<>> responded;
    std::string name;
    QueryOptions options;
  };
  struct OpenQuery {
    std::uint64_t ticket = 0;
    Instant deadline;
    Query query;  // without the fields that borrow from its message
  };

  // serf.cc
  void count_drop() { ++dropped_; }
  void emit(SerfEvent event);
  void broadcast(Instant now, ConstBytes message);
  void rebroadcast(Instant now, ConstBytes message);
  void handle_message(Instant now, const Endpoint& from, ConstBytes message);
  bool can_track_intent(std::string_view name) const;
  void handle_join(Instant now, const JoinIntent& intent, ConstBytes message);
  void receive_leave(Instant now, const Endpoint& from, const LeaveIntent& intent,
                     ConstBytes message);
  bool apply_leave(Instant now, const LeaveIntent& intent);
  void merge_status(Instant now, const JoinIntent& intent);
  void await_leave_intent(Instant now, const std::string& name);
  bool apply_event(Instant now, const Endpoint& from, const UserEvent& event);
  ByteVector sign_event(Instant now, const UserEvent& event) const;
  std::optional<SignedEvent> verify_event(Instant now, const Endpoint& from,
                                          const UserEvent& event);
  bool may_deliver(Instant now, Access access, std::uint64_t signed_at);
  std::uint64_t unix_seconds(Instant at) const;
  void merge_remote_state(Instant now, const RemoteState& state);
  void witness_remote(Instant now, LamportClock& clock, Ltime remote_time);
  const std::string& local_name() const { return swim_.config().name; }
  Authenticator* authenticator() const { return swim_.config().authenticator; }

  // serf_query.cc
  void receive_query(Instant now, const Endpoint& from, const Query& query, ConstBytes message);
  void receive_response(Instant now, const Endpoint& from, const QueryResponse& response);
  void handle_query(Instant now, const Query& query, ConstBytes message);
  void execute_query(Instant now, const Query& query);
  bool matches_filters(const Query& query) const;
  void respond(const Query& query, std::uint32_t flags, ConstBytes payload);
  void open_query(Instant now, const Query& query);
  std::uint32_t response_bytes_max(const Query& query) const;
  void end_query(QueryKey key);
  void relay(const Query& query, ConstBytes response);
  void respond_to_conflict(const Query& query);
  void respond_to_key_query(const Query& query, KeyOp op);
  void handle_response(const QueryResponse& response);
  void handle_relay(ConstBytes body);

  Swim& swim_;
  Rng rng_;
  LtimeLimit limit_;
  std::int64_t wall_offset_ns_ = 0;
  Nanoseconds clock_lag_{};
  Instant started_;
  std::list<OpenQuery> open_queries_;  // oldest first
  IntentTracker intents_;
  EventBuffer events_seen_;
  QueryBuffer queries_seen_;
  CoordinateClient coordinates_;
  bool leaving_ = false;
  ByteVector user_state_;
  bool state_changed_ = true;  // since `user_state_` was encoded
  bool joined_ = false;        // the first join sets the minimum event time
  std::map<QueryKey, PendingQuery> pending_;
  DeadlineQueue<QueryKey> deadlines_;           // one per pending query
  DeadlineQueue<std::string> missing_intents_;  // members that left without a leave intent
  std::uint32_t last_query_number_ = 0;
  std::deque<SerfEvent> events_;
  std::uint64_t dropped_ = 0;
};

}  // namespace ginnel::swim::serf

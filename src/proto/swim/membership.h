// The membership state machine from memberlist's state.go.
//
//          alive, new incarnation            suspect
//   unknown ----------> ALIVE <-----------------------> SUSPECT
//                        ^  |                              | timer, or a dead message
//       alive, higher    |  | dead (From != itself)        v
//                        +--+------------------------->  DEAD --30 s--> retired --24 h--> reaped
//                        |  | dead (From == itself)
//                        +--+------------------------->  LEFT --------- likewise
//
// State changes are queued in `broadcasts` for other members and in `events` for the application.
#pragma once
#include "base/timers.h"
#include "proto/swim/awareness.h"
#include "proto/swim/broadcast_queue.h"
#include "proto/swim/config.h"
#include "proto/swim/event_queue.h"
#include "proto/swim/member_table.h"
#include "proto/swim/topology.h"

namespace ginnel::swim {

class Membership {
 public:
  // The result of an alive message.
  enum class Outcome : std::uint8_t {
    kAccepted,  // or already known
    kDisputed,  // a newer claim from a different address; probe the old one
    kDropped,
  };
  struct AliveOptions {
    bool move_verified = false;  // the old address no longer responds
  };

  Membership(const Config& config, Rng rng, EventQueue& events);

  // Adds the local member. Must be called once, first.
  void start(Instant now);
  // Broadcasts the local meta, address and versions from `config` with a new incarnation.
  void announce_self(Instant now);
  // Like announce_self(), but supersedes `incarnation`.
  void announce_above(Instant now, Incarnation incarnation);
  // While silent, accusations are not refuted. Call announce_self() afterwards.
  void set_silent(bool silent) { silent_ = silent; }
  bool is_silent() const { return silent_; }
  // In a Star, failures are not broadcast.
  void set_star(std::optional<Star> star) { star_ = std::move(star); }
  const std::optional<Star>& star() const { return star_; }
  bool forwards() const { return !star_ || star_->forwards; }
  // In a Star, only a peer passes on other members' updates, to those who have lost their hubs.
  bool forwards_updates() const { return !star_ || (star_->forwards && !star_->is_hub); }

  Outcome apply(Instant now, const Alive& alive, AliveOptions options);
  Outcome apply(Instant now, const Alive& alive) { return apply(now, alive, AliveOptions()); }
  void apply(Instant now, const Suspect& suspect, SuspicionSource reason);
  void apply(Instant now, const Dead& dead);
  // Merges a push/pull entry. As in memberlist, a remotely dead member is only suspected locally.
  Outcome apply(Instant now, const NodeState& state);
  // Call when a local probe fails.
  void suspect_member(Instant now, Member& member);
  // Marks a suspect or dead member as alive without waiting for its refutation.
  void presume_alive(Instant now, Member& member);
  void leave(Instant now);

  // Removes a dead or left member locally. Returns false if there is none.
  bool reap(std::string_view name);
  // Reaps all other members, of which the live ones first count as left, and their broadcasts.
  void forget_others(Instant now);
  // Removes another member in any state, without an event.
  void drop(std::string_view name);

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return suspicions_.next(); }
  // Call after each pass through the probe order. Retires and reaps expired members, then
  // reshuffles.
  void start_round(Instant now);

  MemberTable& table() { return table_; }
  const MemberTable& table() const { return table_; }
  const Member& self() const { return *self_; }
  bool is_newer(Incarnation a, Incarnation b) const;
  bool is_self(const Member& member) const { return &member == self_; }
  bool has_left() const { return leaving_; }
  BroadcastQueue& broadcasts() { return broadcasts_; }
  const BroadcastQueue& broadcasts() const { return broadcasts_; }
  Awareness& awareness() { return awareness_; }
  const Awareness& awareness() const { return awareness_; }
  std::size_t alive_count() const;
  // Total transitions to alive from unknown, dead or left.
  std::uint64_t join_count() const { return join_count_; }
  std::uint64_t dropped(Drop reason) const { return drops_[static_cast<std::size_t>(reason)]; }
  void count_drop(Drop reason) { ++drops_[static_cast<std::size_t>(reason)]; }

 private:
  enum class AddressCheck { kSame, kTakeover, kDisputed, kConflict };

  std::optional<Drop> validate(const Alive& alive) const;
  AddressCheck check_address(Instant now, const Member& member, const Alive& alive,
                             const AliveOptions& options) const;
  void accept_alive(Instant now, Member& member, const Alive& alive);
  void mark_alive(Instant now, Member& member);
  void mark_suspect(Instant now, Member& member, std::string_view from, SuspicionSource reason);
  void mark_dead_or_left(Instant now, Member& member, State state);
  void confirm(Member& member, const Suspect& suspect);
  void refute(Incarnation accused, std::string_view by);
  Incarnation newest(Incarnation a, Incarnation b) const { return is_newer(a, b) ? a : b; }
  Incarnation next_incarnation(Incarnation last) const;
  template <class Message>
  void broadcast(const Message& message) {
    if (forwards_updates() || message.node == self_->name)
      broadcasts_.add(message.node, encode(message));
  }
  SuspicionOptions suspicion_options() const;
  void reap(Member& member);

  const Config& config_;
  EventQueue& events_;
  MemberTable table_;
  Member* self_ = nullptr;
  std::optional<Star> star_;
  bool leaving_ = false;
  bool silent_ = false;
  Incarnation accused_;  // highest local incarnation accused while silent
  std::uint64_t join_count_ = 0;
  BroadcastQueue broadcasts_;
  Awareness awareness_;
  DeadlineQueue<std::string> suspicions_;  // one per suspect
  std::array<std::uint64_t, static_cast<std::size_t>(Drop::kCount)> drops_{};
};

}  // namespace ginnel::swim

// The client side of distributed locks.
//
//   locks.acquire(now, call, {.name = "backup"});
//   locks.set_leaders(now, {.master = id, ...});
//   locks.handle_response(now, from, response);
//   while (auto request = locks.poll_request()) ...  // delivery may be unreliable
//   while (auto event = locks.poll_event()) ...      // LockGranted, LockWaiting, LockEnded
//
//   waiting --granted--> held --release()--> (removed)
//      |                  +-- lost, or not renewed within kLockClientLease --> LockEnded
//      +-- timeout, or try_only and busy or no Master -----------------------> LockEnded
//
// LockGranted is emitted on each renewal with the new expiry. That is well before the Master would
// grant the lock again, which gives the application time to stop.
//
// Sans-I/O. The Master limits the number of locks per node.
#pragma once
#include <deque>
#include <map>

#include "base/rng.h"
#include "node/coordination/master/lock_table.h"
#include "node/core/events.h"

namespace ginnel::node {

// How long the client considers a lock held, measured from when it sent the request. The rest of
// kLockLease is a safety margin.
inline constexpr Nanoseconds kLockClientLease = 6500ms;

struct LockOptions {
  std::string name;
  bool try_only = false;                 // fail instead of waiting
  bool allow_provisional = false;        // accept a provisional Master
  std::optional<Nanoseconds> timeout{};  // nullopt waits indefinitely
};

// The hubs that can grant locks.
struct LockLeaders {
  Id master;                // nil if unknown
  bool is_present = false;  // the Master is reachable
  Id provisional{};         // nil if none
};

class LockClient {
 public:
  struct Outgoing {
    Id to;
    wire::LockRequest request;
  };

  explicit LockClient(Rng rng) : rng_(std::move(rng)) {}

  // Emits LockGranted or LockEnded, tagged with `call`.
  void acquire(Instant now, std::uint64_t call, LockOptions options);
  // Passes the lock to the next waiter immediately. Emits no event.
  void release(std::uint64_t call);
  // Lets the lease expire, for a client that died but whose work may still be running. Emits no
  // event.
  void abandon(std::uint64_t call);

  void set_leaders(Instant now, const LockLeaders& leaders);
  void handle_response(Instant now, const Id& from, const wire::LockResponse& response);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;
  std::optional<Outgoing> poll_request();
  std::optional<Event> poll_event();
  bool empty() const { return locks_.empty() && requests_.empty() && events_.empty(); }

 private:
  struct Lock {
    std::uint64_t call = 0;
    LockOptions options;
    Instant deadline{};          // for acquisition
    Instant next_send_at{};      // retry or renewal
    Instant unanswered_since{};  // first request since the last response
    bool is_answered = false;    // the latest request got a response
    Id server{};                 // recipient of the latest request
    bool is_held = false;
    std::optional<wire::LockProof> proof{};  // unset for provisional grants
    Instant valid_until{};                   // while held
    std::optional<Id> holder{};              // as last reported
    bool reported_no_master = false;
  };
  using Locks = std::map<std::uint64_t, Lock>;  // by request number

  Locks::iterator find(std::uint64_t call);
  bool can_use_provisional(const Lock& lock) const;
  Id server_for(const Lock& lock) const;
  void report_no_master(Lock& lock);
  void send_request(Instant now, Locks::iterator it);
  void fail(Locks::iterator it, Error reason);
  void handle(Instant now, Locks::iterator it, const wire::LockHeld& held);
  void handle(Instant now, Locks::iterator it, const wire::LockQueued& queued);
  void handle(Instant now, Locks::iterator it, const wire::LockRejected& rejected);
  void handle(Instant, Locks::iterator, const wire::LockEntries&) {}  // handled by LockService
  void check_timers(Instant now, Locks::iterator it);

  Rng rng_;
  LockLeaders leaders_;
  Locks locks_;
  std::deque<Outgoing> requests_;
  std::deque<Event> events_;
};

}  // namespace ginnel::node

// The Master's lock table: holders, fencing tokens and wait queues.
//
//   table.set_master(now, term);
//   table.handle_acquire(now, from, request, is_verified);
//   table.handle_timeout(now);  // at next_timeout()
//   while (auto out = table.poll()) ...
//
// A lock is a lease of kLockLease, renewed every kLockRenewInterval. The holder measures it from
// its send time and gives up earlier (lock_client.h), so holders never overlap. Fencing tokens
// protect against process pauses.
//
// The table is not replicated. A new Master has a grace period of one lease, during which it only
// lets holders reclaim their locks, with their existing tokens, by presenting a signed grant.
//
// Sans-I/O. Holds at most kLockRequestsMax entries.
#pragma once
#include <deque>
#include <map>

#include "base/instant.h"
#include "base/per_peer_quota.h"
#include "proto/raft/quorum_certificate.h"
#include "proto/wire/lock.h"

namespace ginnel::node {

inline constexpr Nanoseconds kLockLease = 10s;
inline constexpr Nanoseconds kLockRenewInterval = 2s;
// A waiter that has not refreshed for this long is dropped, since its grant would expire on
// arrival.
inline constexpr Nanoseconds kLockWaiterTimeout = 5s;
// Limit on holders plus waiters.
inline constexpr std::size_t kLockRequestsMax = wire::kLockEntriesMax;
inline constexpr std::size_t kLockRequestsPerNodeMax = kLockRequestsMax / 8;

class LockTable {
 public:
  struct Outgoing {
    Id to;
    wire::LockResponse response;
  };

  LockTable(const Id& self, const crypto::NetworkPublic& network, const crypto::IdentitySecret& key)
      : self_(self), network_(network), key_(key.clone()) {}

  // Skips the grace period, since a new network has no locks.
  void mark_new_network() { is_new_network_ = true; }
  // The term of a provisional Master, which grants unfenced locks to clients that opted in.
  static constexpr raft::Term kProvisional = 0;

  // Call before each handle_*(), with nullopt if this hub is not Master.
  void set_master(Instant now, std::optional<raft::Term> term);
  bool is_master() const { return term_.has_value(); }
  // Returns true when this term's fencing tokens are nearly exhausted.
  bool needs_new_term() const { return grants_ >= raft::kGrantsPerTerm / 4 * 3; }

  // Makes new grants wait for handle_token(). `master_fence` exceeds the tokens of earlier Masters.
  void use_external_tokens(raft::Fence master_fence) { external_fence_ = master_fence; }
  bool needs_token() const { return term_ && needs_token_; }
  // Grants each free lock to its first waiter, all with this token.
  void handle_token(Instant now, raft::Fence token);

  // Returns true if the outcome depends on the grant in `request`, whose signature must then be
  // verified.
  bool needs_proof(Instant now, const Id& from, const wire::LockAcquire& request) const;
  // These do nothing unless this hub is Master. `is_verified` means the presented grant was signed
  // by an eligible hub.
  void handle_acquire(Instant now, const Id& from, const wire::LockAcquire& request,
                      bool is_verified);
  void handle_release(Instant now, const Id& from, const wire::LockRelease& release);
  void handle_list(const Id& from, const wire::LockList& list);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return term_ ? next_check_at_ : std::nullopt; }
  std::optional<Outgoing> poll();

 private:
  struct Requester {
    Id id;
    std::uint64_t number = 0;
    friend bool operator==(const Requester&, const Requester&) = default;
  };
  struct Waiter {
    Requester requester;
    std::uint64_t timestamp = 0;
    Instant last_seen;
    bool try_only = false;
  };
  struct Holder {
    Requester requester;
    raft::Fence fence = 0;
    crypto::Signature signature;
    Instant expires_at;
  };
  struct Lock {
    std::optional<Holder> holder;
    std::deque<Waiter> waiters;  // FIFO
  };
  using Locks = std::map<std::string, Lock, std::less<>>;

  bool is_provisional() const { return term_ == kProvisional; }
  bool in_grace_period(Instant now) const { return now < grace_until_; }
  bool is_table_current(Instant now, raft::Term term) const;
  bool is_grantable(Instant now, const Lock& lock) const {
    return !lock.holder && !lock.waiters.empty() && !in_grace_period(now);
  }
  void extend_leases(Instant now);
  void clear();
  void reclaim(Instant now, const Id& from, const wire::LockAcquire& request, Lock& lock);
  void enqueue(Instant now, const Id& from, const wire::LockAcquire& request, Lock& lock);
  void update_lock(Instant now, Locks::iterator it);
  raft::Fence last_fence() const;
  std::optional<raft::Fence> next_fence();
  void grant(const std::string& name, Lock& lock, raft::Fence fence);
  void drop_holder(Lock& lock);
  void expire_waiters(Instant now, Lock& lock);
  void schedule_check(Instant now, const Lock& lock);
  crypto::Signature sign(const std::string& name, const Id& holder, raft::Fence fence) const;
  void respond(const Requester& to, decltype(wire::LockResponse::body) payload) {
    out_.push_back({to.id, {to.number, std::move(payload)}});
  }

  const Id self_;
  const crypto::NetworkPublic network_;
  const crypto::IdentitySecret key_;
  std::optional<raft::Term> term_;  // set while Master
  std::optional<Instant> last_master_at_;
  bool is_new_network_ = false;
  Instant grace_until_;  // a former Master's leases may still be valid
  raft::Term grant_term_ = 0;
  std::uint64_t grants_ = 0;                   // in grant_term_
  std::optional<raft::Fence> external_fence_;  // the latest token, if they are external
  bool needs_token_ = false;
  Locks locks_;
  std::optional<Instant> next_check_at_;  // no lease expires earlier
  PerPeerQuota<Id> quota_{{.total = kLockRequestsMax, .per_owner = kLockRequestsPerNodeMax}};
  std::deque<Outgoing> out_;
};

}  // namespace ginnel::node

// Sans-I/O leader election on etcd v3. The hub that writes the key `master` is Master for the life
// of its lease. See docs/design/election.md.
//
//   if (campaign.due() <= now) send(campaign.next_request(now));  // one at a time
//   campaign.handle_response(now, body);                          // or handle_failure(now)
//   if (auto observation = campaign.poll_observation()) ...
//
//   follower:  kRead, repeated; if there is no valid Master: kGrant --> kClaim
//   Master:    kKeepAlive --> kRead, repeated; kRead or kToken in between, on request
//
// A fencing token is an etcd revision plus an offset that is stored in etcd. A candidate raises the
// offset if tokens would otherwise decrease, as they would in a new or restored cluster.
#pragma once
#include <functional>
#include <utility>

#include "daemon/etcd/messages.h"

namespace ginnel::etcd {

/// The result of one linearizable transaction.
struct Observation {
  std::string master;
  std::uint64_t fence = 0;
  Instant sent_at;               ///< etcd executed the transaction after this time.
  Instant valid_until;           ///< Not in the future if `master` has lost its key.
  std::uint64_t high_water = 0;  ///< An upper bound on the tokens issued so far.
  std::uint64_t token = 0;       ///< A new token for this hub to grant locks with, or 0.
};

class Campaign {
 public:
  struct Options {
    std::string self;
    std::string prefix;  ///< Of the keys; shared by the hubs of a network.
    Nanoseconds ttl{0};
    /// Tokens up to this one are known to be used. A Master that could repeat them is replaced.
    std::uint64_t high_water = 0;
    /// Tokens up to this one may have been used. This hub starts above it if it is elected.
    std::uint64_t floor = 0;
    /// An ineligible hub does not campaign, and is replaced if it is Master.
    std::function<bool(const std::string& id)> is_eligible;
  };

  explicit Campaign(Options options);

  Instant due() const { return is_leader() && wants_read_ && !is_retrying_ ? Instant{} : due_; }
  Request next_request(Instant now);
  /// Returns false if `body` is malformed, which counts as a failure.
  bool handle_response(Instant now, std::string_view body);
  /// Call after a timeout or error. The request may still have been executed.
  void handle_failure(Instant now);
  std::optional<Observation> poll_observation() { return std::exchange(observation_, {}); }

  /// Make the Master's next observation happen early. They are not repeated after a failure.
  void request_confirmation() { wants_read_ = true; }
  void request_token() { wants_read_ = wants_token_ = true; }
  /// If this hub is Master, returns the request that lets another one take over at once.
  std::optional<Request> resignation() const;

 private:
  enum class Step : std::uint8_t { kRead, kGrant, kClaim, kKeepAlive, kToken };

  bool is_leader() const { return !lease_.empty() && seen_.master_lease == lease_; }
  void schedule(Step step, Instant at);
  void handle_lease(Instant now, const Lease& lease);
  void handle_snapshot(Instant now, Snapshot snapshot);
  void handle_vacancy(Instant now);

  const Options options_;
  const Transactions transactions_;
  std::uint64_t high_water_;
  std::uint64_t floor_;

  Step step_ = Step::kRead;
  Instant due_;
  Instant sent_at_;  // of the request in flight
  bool is_retrying_ = false;
  bool wants_read_ = false;
  bool wants_token_ = false;
  std::string lease_;  // empty if none
  Instant lease_until_;
  Instant renew_at_;
  Snapshot seen_;
  std::optional<Observation> master_;  // the latest one with a valid Master
  std::optional<Observation> observation_;
};

}  // namespace ginnel::etcd

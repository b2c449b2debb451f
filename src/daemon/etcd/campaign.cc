#include "daemon/etcd/campaign.h"

#include <algorithm>

namespace ginnel::etcd {
namespace {

constexpr Nanoseconds kRetryDelay = 100ms;
constexpr Nanoseconds kFollowerPollInterval = 250ms;
constexpr int kKeepAlivesPerTtl = 6;
// Covers the tokens that were issued between our last read and the loss of etcd's data.
constexpr std::uint64_t kUnseenTokensMax = std::uint64_t{1} << 20;

}  // namespace

Campaign::Campaign(Options options)
    : options_(std::move(options)),
      transactions_(options_.prefix),
      high_water_(options_.high_water),
      floor_(options_.floor) {}

Request Campaign::next_request(Instant now) {
  sent_at_ = now;
  if (step_ == Step::kGrant) return grant_lease(options_.ttl);
  if (step_ == Step::kClaim) {
    const std::uint64_t offset = std::max(seen_.high_water(), floor_) - seen_.revision;
    return transactions_.claim(seen_, options_.self, lease_, offset);
  }
  if (is_leader() && renew_at_ <= now) {
    step_ = Step::kKeepAlive;
    return keep_alive(lease_);
  }
  step_ = is_leader() && wants_token_ ? Step::kToken : Step::kRead;
  wants_read_ = wants_token_ = false;
  return step_ == Step::kToken ? transactions_.next_token(seen_) : transactions_.read();
}

bool Campaign::handle_response(Instant now, std::string_view body) {
  is_retrying_ = false;
  if (step_ == Step::kGrant || step_ == Step::kKeepAlive) {
    const auto lease = parse_lease(body);
    if (lease) {
      handle_lease(now, *lease);
    } else {
      handle_failure(now);
    }
  } else {
    auto snapshot = parse_snapshot(body);
    if (snapshot) {
      handle_snapshot(now, *std::move(snapshot));
    } else {
      handle_failure(now);
    }
  }
  return !is_retrying_;
}

// The read reveals whether a claim without a response took effect.
void Campaign::handle_failure(Instant now) {
  is_retrying_ = true;
  schedule(Step::kRead, now + kRetryDelay);
}

void Campaign::schedule(Step step, Instant at) {
  step_ = step;
  due_ = at;
}

// etcd renews leases without consulting a quorum, so only the next transaction reports the result.
void Campaign::handle_lease(Instant now, const Lease& lease) {
  if (lease.ttl == 0ns) {
    lease_.clear();
    return schedule(Step::kRead, now);
  }
  lease_ = lease.id;
  lease_until_ = sent_at_ + std::min(lease.ttl, options_.ttl) * 7 / 8;  // allows for clock drift
  renew_at_ = now + options_.ttl / kKeepAlivesPerTtl;
  schedule(step_ == Step::kGrant ? Step::kClaim : Step::kRead, now);
}

void Campaign::handle_snapshot(Instant now, Snapshot snapshot) {
  seen_ = std::move(snapshot);
  if (seen_.high_water() < high_water_) {  // a new or restored cluster
    floor_ = std::max(floor_, high_water_ + kUnseenTokensMax);
    return handle_vacancy(now);
  }
  high_water_ = seen_.high_water();
  if (seen_.master_revision == 0 || !options_.is_eligible(seen_.master)) return handle_vacancy(now);

  // A key with our Id and another lease is from before a restart, or from a clone. Let it expire.
  const Instant valid_until = is_leader()                     ? lease_until_
                              : seen_.master == options_.self ? sent_at_
                                                              : sent_at_ + options_.ttl;
  master_ = Observation{seen_.master, seen_.offset + seen_.master_revision, sent_at_, valid_until,
                        high_water_};
  observation_ = master_;
  if (step_ == Step::kToken && seen_.succeeded) observation_->token = high_water_;
  schedule(Step::kRead, is_leader() ? renew_at_ : now + kFollowerPollInterval);
}

void Campaign::handle_vacancy(Instant now) {
  lease_.clear();
  observation_ = std::exchange(master_, {});
  if (observation_) observation_->valid_until = sent_at_;
  if (options_.is_eligible(options_.self) && step_ != Step::kClaim)
    return schedule(Step::kGrant, now);
  schedule(Step::kRead, now + kFollowerPollInterval);
}

std::optional<Request> Campaign::resignation() const {
  return is_leader() ? std::optional(revoke_lease(lease_)) : std::nullopt;
}

}  // namespace ginnel::etcd

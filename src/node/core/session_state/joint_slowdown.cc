#include "node/core/session_state/joint_slowdown.h"

#include <algorithm>

#include "proto/recovery/tunables.h"

namespace ginnel::node {
namespace {

constexpr auto kSlowdown = kTunables.slowdown;
// Each session takes its samples at other times, so one interval might miss it.
constexpr Nanoseconds kTwoSamples = 2 * kTunables.meter.sample_interval;
constexpr double kWeightMax = 1.5 * kSlowdown.expected_min;  // bursts of loss; empirical

}  // namespace

void JointSlowdown::nominate(Instant now, std::uint64_t session, Nanoseconds rtt) {
  if (session != latest_.session) other_ = latest_;
  latest_ = {.session = session, .until = now + kTwoSamples, .rtt = rtt};
}

bool JointSlowdown::has_nominee(Instant now) const { return now < latest_.until; }

bool JointSlowdown::is_first(Instant now) const {
  return end_ == Instant{} || now > end_ + 2 * kSlowdown.spacings.back();
}

// A session that misses a slowdown can spoil it, so the first verdicts are soon checked again.
// Peers can forge any verdict, so the spacing must not depend on it.
bool JointSlowdown::is_due(Instant now) const {
  return now < other_.until && (is_first(now) || now >= end_ + kSlowdown.spacings[repeats_]);
}

bool JointSlowdown::is_testing(Instant now) const {
  return is_due(now) || (!is_first(now) && now < end_ + kSlowdown.spacings.front());
}

void JointSlowdown::start_if_due(Instant now) {
  if (!is_due(now)) return;
  repeats_ = is_first(now) ? 0 : std::min(repeats_ + 1, kSlowdown.spacings.size() - 1);
  // Losses from before the last session has joined are still detected for about two round trips.
  const Nanoseconds rtt = std::min(std::max(latest_.rtt, other_.rtt), kSlowdown.rtt_max);
  joinable_until_ = now + kTwoSamples;
  settled_at_ = now + kTunables.meter.sample_interval + 2 * rtt;
  end_ = settled_at_ + kSlowdown.duration;
  pooled_ = {};
}

// A burst is one piece of evidence, however many packets it takes. The counts come from the peer's
// ACKs, so no session may weigh much more than is needed for a verdict.
double JointSlowdown::Share::weight() const {
  return 1 / std::max(burst_length, std::max(losses.expected, losses.lost) / kWeightMax);
}

void JointSlowdown::add(Share& share, const Losses& losses) {
  pooled_.add(share.losses, -share.weight());
  share.losses.add(losses);
  pooled_.add(share.losses, share.weight());
}

bool JointSlowdown::has_loss_vanished() const {
  return pooled_.expected >= kSlowdown.expected_min &&
         pooled_.lost <= pooled_.expected * kSlowdown.vanished_ratio;
}

// One session loses too few packets for a rate, so they pool their counts. But they may have
// different paths, so a session that has lost several packets also goes by its own.
double JointSlowdown::remaining_loss(const Losses& own) const {
  const double pooled = pooled_.lost / std::max(pooled_.packets, 1.);
  return own.lost > 1 ? std::max(pooled, own.lost / std::max(own.packets, 1.)) : pooled;
}

}  // namespace ginnel::node

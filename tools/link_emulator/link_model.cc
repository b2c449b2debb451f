#include "tools/link_emulator/link_model.h"

#include <cmath>

namespace ginnel::emulator {
namespace {

constexpr double kSecond = 1e9;  // nanoseconds
// Averaging time for `loss_at`: longer than a burst, but shorter than a sender's reaction time.
constexpr double kLoadSeconds = 0.1;

double seconds(Nanoseconds duration) { return static_cast<double>(duration.count()) / kSecond; }
Nanoseconds duration(double seconds) {
  return Nanoseconds{static_cast<std::int64_t>(seconds * kSecond)};
}

// Skips the RNG when the probability is zero, since it dominates the per-packet cost.
bool bernoulli(Rng& rng, double chance) { return chance > 0 && rng.chance(chance); }

}  // namespace

LinkModel::LinkModel(Settings settings, Rng rng)
    : settings_(std::move(settings)),
      loss_rng_(rng.fork("loss")),
      burst_rng_(rng.fork("burst")),
      load_rng_(rng.fork("load")),
      time_rng_(rng.fork("time")),
      duplicate_rng_(rng.fork("copy")) {}

void LinkModel::set_settings(Settings settings) {
  if (settings.trace != settings_.trace) {
    trace_origin_.reset();
    trace_queue_ = {};
  }
  settings_ = std::move(settings);
}

Verdict LinkModel::submit(Instant now, std::size_t size) {
  const auto bytes = static_cast<double>(size);
  ++counts_.offered;
  counts_.offered_bytes += size;
  if (exceeds_policer(now, bytes)) {
    ++counts_.policed;
    return {};
  }
  const auto sent = enqueue(now, size);
  if (!sent) {
    ++counts_.queue_full;
    return {};
  }
  if (is_lost(*sent, bytes)) {
    ++counts_.lost;
    return {};
  }
  ++counts_.delivered;
  counts_.delivered_bytes += size;
  const bool is_duplicated = bernoulli(duplicate_rng_, settings_.duplicate);
  if (is_duplicated) ++counts_.duplicated;
  return {is_duplicated ? 2 : 1, arrival(*sent)};
}

// A token bucket, stored as its deficit.
bool LinkModel::exceeds_policer(Instant now, double bytes) {
  if (settings_.police_bits <= 0) return false;
  const double refilled = seconds(now - policed_at_) * settings_.police_bits / 8;
  policer_debt_ = std::max(policer_debt_ - refilled, 0.0);
  policed_at_ = now;
  // A full bucket always admits one packet, however small the burst size.
  if (policer_debt_ > 0 && policer_debt_ + bytes > settings_.police_bytes) return true;
  policer_debt_ += bytes;
  return false;
}

// Returns when the packet leaves the bottleneck, or nullopt if the queue is full.
std::optional<Instant> LinkModel::enqueue(Instant now, std::size_t size) {
  const auto bytes = static_cast<double>(size);
  if (!settings_.trace)
    return is_queue_full(now, bytes) ? std::nullopt : std::optional(serialize(now, bytes));
  if (!trace_origin_) trace_origin_ = now - settings_.trace_start;
  const double limit = settings_.queue_bytes > 0
                           ? settings_.queue_bytes
                           : settings_.trace->mean_rate() * seconds(settings_.queue);
  const auto wait = trace_queue_.enter(*settings_.trace, now - *trace_origin_, size, limit);
  if (!wait) return std::nullopt;
  counts_.queue_delay.add(*wait);
  return now + *wait;
}

bool LinkModel::is_queue_full(Instant now, double bytes) const {
  if (settings_.rate_bits <= 0 || free_at_ <= now) return false;
  if (settings_.queue_bytes <= 0) return free_at_ - now > settings_.queue;
  const double backlog = seconds(free_at_ - now) * settings_.rate_bits / 8;
  return backlog + bytes > settings_.queue_bytes;
}

Instant LinkModel::serialize(Instant now, double bytes) {
  const Instant begin = std::max(now, free_at_);
  counts_.queue_delay.add(begin - now);
  free_at_ = begin;
  if (settings_.rate_bits > 0) free_at_ = begin + duration(bytes * 8 / settings_.rate_bits);
  return free_at_;
}

bool LinkModel::is_lost(Instant now, double bytes) {
  // Do not short-circuit: each RNG must advance for every packet.
  const bool by_chance = bernoulli(loss_rng_, settings_.loss);
  const bool by_load = bernoulli(load_rng_, loss_by_load(now, bytes));
  in_burst_ = bernoulli(burst_rng_, in_burst_ ? 1 - settings_.burst_leave : settings_.burst_enter);
  return by_chance || by_load || in_burst_;
}

double LinkModel::loss_by_load(Instant now, double bytes) {
  const auto& points = settings_.loss_at;
  if (points.empty()) return 0;
  load_bytes_ = load_bytes_ * std::exp(-seconds(now - loaded_at_) / kLoadSeconds) + bytes;
  loaded_at_ = now;
  const double bits = load_bytes_ * 8 / kLoadSeconds;
  const auto above = std::ranges::find_if(points, [&](const auto& p) { return p.bits > bits; });
  if (above == points.begin()) return above->loss;
  const auto below = std::prev(above);
  if (above == points.end()) return below->loss;
  const double fraction = (bits - below->bits) / (above->bits - below->bits);
  return below->loss + fraction * (above->loss - below->loss);
}

Instant LinkModel::arrival(Instant sent) {
  Instant at = sent + settings_.delay;
  if (settings_.trace) at = at + settings_.trace->delay(sent - *trace_origin_);
  if (settings_.jitter > 0ns) at = at + time_rng_.between(0ns, settings_.jitter);
  if (bernoulli(time_rng_, settings_.reorder)) {
    ++counts_.reordered;
    return at + settings_.reorder_delay;
  }
  at = std::max(at, last_arrival_);
  last_arrival_ = at;
  return at;
}

}  // namespace ginnel::emulator

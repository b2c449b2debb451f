#include "local_api/status/rate_history.h"

#include <algorithm>
#include <cmath>

#include "local_api/doc/codec.h"

namespace ginnel {
namespace {

std::int64_t step_of(Instant now) { return (now - Instant{}) / RateHistory::kStep; }

}  // namespace

void RateHistory::add(Instant now, const Peer& peer, double rx, double tx) {
  if (rx + tx < kIdleRate) return;
  auto& [newest, steps] = entries_[peer];
  const auto elapsed = std::clamp<std::int64_t>(step_of(now) - newest, 0, std::ssize(steps));
  std::shift_right(steps.begin(), steps.end(), static_cast<std::ptrdiff_t>(elapsed));
  std::fill_n(steps.begin(), elapsed, Bits{});
  newest = step_of(now);
  steps[0].rx += static_cast<float>(rx);
  steps[0].tx += static_cast<float>(tx);
}

void RateHistory::expire(Instant now) {
  std::erase_if(entries_,
                [now](const auto& entry) { return step_of(now) - entry.second.newest > kSteps; });
}

std::string RateHistory::document(Instant now) const {
  struct Series {
    std::vector<std::int64_t> rx = std::vector<std::int64_t>(kSteps);
    std::vector<std::int64_t> tx = std::vector<std::int64_t>(kSteps);
    GINNEL_FIELDS(rx, tx)
  };
  std::multimap<float, const Peer*, std::greater<>> by_traffic;
  for (const auto& [peer, entry] : entries_) {
    float sum = 0;
    for (const Bits& bits : entry.steps) sum += bits.rx + bits.tx;
    by_traffic.emplace(sum, &peer);
  }
  std::map<std::string, Series> peers;
  for (const auto& [sum, peer] : by_traffic) {
    const Entry& entry = entries_.at(*peer);
    const std::string key = peer->first.is_nil() ? peer->second : peer->first.text();
    Series& out = peers[peers.size() < kSeriesMax ? key : "(other)"];
    for (std::size_t i = 0; i < out.rx.size(); ++i) {
      const auto index = static_cast<std::size_t>(entry.newest - (step_of(now) - kSteps)) - i;
      const Bits bits = index < entry.steps.size() ? entry.steps[index] : Bits{};
      out.rx[i] += std::llround(bits.rx) / kStep.count();
      out.tx[i] += std::llround(bits.tx) / kStep.count();
    }
  }
  return doc::encode(doc::Object{{"step", kStep.count()}, {"peers", peers}});
}

}  // namespace ginnel

#include "runtime/status/rate_history.h"

#include <algorithm>
#include <cmath>

#include "runtime/doc/codec.h"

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
    std::vector<std::int64_t> rx;
    std::vector<std::int64_t> tx;
    GINNEL_FIELDS(rx, tx)
  };
  std::map<std::string, Series> peers;
  for (const auto& [peer, entry] : entries_) {
    auto& out = peers[peer.first.is_nil() ? peer.second : peer.first.text()];
    for (std::int64_t step = step_of(now) - kSteps; step < step_of(now); ++step) {
      const auto index = static_cast<std::size_t>(entry.newest - step);
      const Bits bits = index < entry.steps.size() ? entry.steps[index] : Bits{};
      out.rx.push_back(std::llround(bits.rx) / kStep.count());
      out.tx.push_back(std::llround(bits.tx) / kStep.count());
    }
  }
  return doc::encode(doc::Object{{"step", kStep.count()}, {"peers", peers}});
}

}  // namespace ginnel

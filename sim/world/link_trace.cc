#include "sim/world/link_trace.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <fstream>
#include <sstream>

#include "base/rng.h"
#include "sim/flags.h"

namespace ginnel::sim {
namespace {

constexpr std::uint64_t kOpportunityBytes = 1500;
constexpr std::uint32_t kDelayStepMs = 10;
constexpr std::uint32_t kGeneratedMs = 60'000;

// The logarithm of the rate is a mean-reverting random walk, interrupted by pauses.
struct LinkFamily {
  double mbits_min, mbits_max;
  std::uint32_t step_ms;
  double step_size;
  std::uint32_t batch_ms_max;  // capacity is granted in batches
  std::uint32_t pause_interval_ms, pause_ms_max;
  std::uint32_t delay_ms_max;  // changes with every pause
};
constexpr std::array<LinkFamily, 3> kLinkFamilies = {{{2, 20, 100, 0.4, 8, 12'000, 4000, 0},
                                                      {8, 40, 200, 0.3, 20, 2000, 200, 0},
                                                      {20, 60, 500, 0.2, 4, 15'000, 150, 30}}};

bool parse_lines(std::string_view text, std::vector<std::uint32_t>& out) {
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (!line.empty() && !parse_number(line, out.emplace_back())) return false;
  }
  return true;
}

std::string read_or_empty(const std::filesystem::path& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace

LinkTrace::Ptr LinkTrace::parse(std::string_view rates, std::string_view delays) {
  auto out = std::make_shared<LinkTrace>();
  auto& times = out->opportunities_ms_;
  const bool is_valid = parse_lines(rates, times) && parse_lines(delays, out->delays_ms_) &&
                        !times.empty() && times.back() > 0 && std::ranges::is_sorted(times);
  return is_valid ? out : nullptr;
}

LinkTrace::Ptr LinkTrace::load(const std::filesystem::path& rate_file) {
  return parse(read_or_empty(rate_file),
               read_or_empty(std::filesystem::path(rate_file).replace_extension(".delay")));
}

LinkTrace::Ptr LinkTrace::generate(std::uint64_t seed) {
  const LinkFamily& family = kLinkFamilies[static_cast<std::size_t>(seed % kLinkFamilies.size())];
  Rng rng = Rng::from_seed(seed);
  const auto below = [&](std::uint32_t bound) {
    return static_cast<std::uint32_t>(rng.below(bound));
  };
  const double mbits = std::lerp(family.mbits_min, family.mbits_max, rng.uniform());
  auto out = std::make_shared<LinkTrace>();
  double level = 0, credit = 0;
  std::uint32_t next_batch = 0, paused_until = 0, delay_ms = family.delay_ms_max / 2;
  for (std::uint32_t ms = 0; ms < kGeneratedMs; ++ms) {
    if (ms % family.step_ms == 0) level = 0.95 * level + family.step_size * (2 * rng.uniform() - 1);
    if (below(family.pause_interval_ms) == 0) {
      paused_until = ms + below(1 + below(family.pause_ms_max));
      delay_ms = family.delay_ms_max / 2 + below(1 + family.delay_ms_max / 2);
    }
    if (delay_ms > 0 && ms % kDelayStepMs == 0) out->delays_ms_.push_back(delay_ms + below(5));
    if (ms < paused_until) continue;
    credit += mbits * 125 * std::exp(level) / kOpportunityBytes;
    if (ms < next_batch) continue;
    next_batch = ms + 1 + below(family.batch_ms_max);
    for (; credit >= 1; --credit) out->opportunities_ms_.push_back(ms);
  }
  out->opportunities_ms_.push_back(kGeneratedMs);
  return out;
}

double LinkTrace::mean_rate() const {
  return static_cast<double>(opportunities_ms_.size() * kOpportunityBytes) / to_seconds(duration());
}

Nanoseconds LinkTrace::delay(Nanoseconds time) const {
  const auto step = static_cast<std::size_t>(time % duration() / (kDelayStepMs * 1ms));
  return has_delay() ? delays_ms_[step % delays_ms_.size()] * 1ms : 0ms;
}

std::uint64_t LinkTrace::capacity_before(Nanoseconds time) const {
  if (time <= 0ns) return 0;
  const Nanoseconds last = time - 1ns;
  const auto partial = std::ranges::upper_bound(opportunities_ms_, last % duration() / 1ms) -
                       opportunities_ms_.begin();
  return kOpportunityBytes *
         static_cast<std::uint64_t>(last / duration() * std::ssize(opportunities_ms_) + partial);
}

Nanoseconds LinkTrace::time_to_carry(std::uint64_t bytes) const {
  const std::uint64_t index = (std::max<std::uint64_t>(bytes, 1) - 1) / kOpportunityBytes;
  return duration() * static_cast<std::int64_t>(index / opportunities_ms_.size()) +
         opportunities_ms_[static_cast<std::size_t>(index % opportunities_ms_.size())] * 1ms;
}

std::optional<Nanoseconds> TraceQueue::enter(const LinkTrace& trace, Nanoseconds time,
                                             std::size_t bytes, double limit_bytes) {
  const std::uint64_t expired = trace.capacity_before(time);
  used_ = std::max(used_, expired);
  if (static_cast<double>(used_ - expired) > limit_bytes) return std::nullopt;
  used_ += bytes;
  return trace.time_to_carry(used_) - time;
}

}  // namespace ginnel::sim

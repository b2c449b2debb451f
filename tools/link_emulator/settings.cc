#include "tools/link_emulator/settings.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <string>

namespace ginnel::emulator {
namespace {

constexpr double kMega = 1e6;
constexpr double kPercent = 0.01;
constexpr double kKilobyte = 1000;
// Default policer burst size, as time at the policed rate.
constexpr double kPolicerBurstSeconds = 0.02;
constexpr double kMillisecondsMax = 3'600'000;
constexpr double kMegabitsMax = 1'000'000;

using Numbers = std::vector<double>;

// Parses numbers separated by ':' or ','. Returns an empty list on error.
Numbers parse_numbers(std::string_view text) {
  Numbers out;
  while (true) {
    double value = 0;
    const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (ec != std::errc() || !std::isfinite(value) || value < 0) return {};
    out.push_back(value);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    if (text.empty()) return out;
    if (text.front() != ':' && text.front() != ',') return {};
    text.remove_prefix(1);
  }
}

Nanoseconds milliseconds(double value) {
  return Nanoseconds{std::llround(std::min(value, kMillisecondsMax) * 1e6)};
}
double megabits(double value) { return std::min(value, kMegabitsMax) * kMega; }
double probability(double percent) { return std::min(percent * kPercent, 1.0); }

void set_loss_at(Settings& settings, const Numbers& numbers) {
  settings.loss_at.clear();
  for (std::size_t i = 0; i + 1 < numbers.size(); i += 2) {
    settings.loss_at.push_back({megabits(numbers[i]), probability(numbers[i + 1])});
  }
  std::ranges::sort(settings.loss_at, {}, &Settings::LossAt::bits);
}

struct SettingSpec {
  std::string_view name;
  std::size_t values_min, values_max;
  void (*apply)(Settings&, const Numbers&);
};

constexpr std::array kSettingSpecs = {
    SettingSpec{"delay", 1, 1, [](Settings& s, const Numbers& n) { s.delay = milliseconds(n[0]); }},
    SettingSpec{"jitter", 1, 1,
                [](Settings& s, const Numbers& n) { s.jitter = milliseconds(n[0]); }},
    SettingSpec{"rate", 1, 1,
                [](Settings& s, const Numbers& n) {
                  s.rate_bits = megabits(n[0]);
                  s.trace = nullptr;
                }},
    SettingSpec{"varying", 1, 1,
                [](Settings& s, const Numbers& n) {
                  s.trace =
                      sim::LinkTrace::generate(static_cast<std::uint64_t>(std::min(n[0], 1e18)));
                }},
    SettingSpec{"trace_start", 1, 1,
                [](Settings& s, const Numbers& n) { s.trace_start = milliseconds(n[0]); }},
    SettingSpec{"queue", 1, 1,
                [](Settings& s, const Numbers& n) {
                  s.queue = milliseconds(n[0]);
                  s.queue_bytes = 0;
                }},
    SettingSpec{"queue_kb", 1, 1,
                [](Settings& s, const Numbers& n) { s.queue_bytes = n[0] * kKilobyte; }},
    SettingSpec{"loss", 1, 1, [](Settings& s, const Numbers& n) { s.loss = probability(n[0]); }},
    SettingSpec{"burst", 2, 2,
                [](Settings& s, const Numbers& n) {
                  s.burst_enter = probability(n[0]);
                  s.burst_leave = probability(n[1]);
                }},
    SettingSpec{"loss_at", 2, 32, set_loss_at},
    SettingSpec{"police", 1, 2,
                [](Settings& s, const Numbers& n) {
                  s.police_bits = megabits(n[0]);
                  s.police_bytes =
                      n.size() > 1 ? n[1] * kKilobyte : s.police_bits / 8 * kPolicerBurstSeconds;
                }},
    SettingSpec{"reorder", 2, 2,
                [](Settings& s, const Numbers& n) {
                  s.reorder = probability(n[0]);
                  s.reorder_delay = milliseconds(n[1]);
                }},
    SettingSpec{"duplicate", 1, 1,
                [](Settings& s, const Numbers& n) { s.duplicate = probability(n[0]); }},
};

Result<void, Error> apply_setting(Settings& settings, std::string_view text) {
  const std::size_t equals = text.find('=');
  if (text.starts_with("trace=")) {
    settings.trace = sim::LinkTrace::load(text.substr(equals + 1));
    if (settings.trace) return {};
    return Fail(Error{Errc::kUsage, "unreadable or malformed file: " + std::string(text), ""});
  }
  const auto setting = std::ranges::find(kSettingSpecs, text.substr(0, equals), &SettingSpec::name);
  if (setting == kSettingSpecs.end() || equals == std::string_view::npos) {
    return Fail(Error{Errc::kUsage, "unknown setting: " + std::string(text), ""});
  }
  const Numbers numbers = parse_numbers(text.substr(equals + 1));
  if (numbers.size() < setting->values_min || numbers.size() > setting->values_max) {
    return Fail(Error{Errc::kUsage, "invalid value: " + std::string(text), ""});
  }
  setting->apply(settings, numbers);
  return {};
}

}  // namespace

const std::string_view kSettingsHelp =
    "  delay=MS                one-way delay\n"
    "  jitter=MS               maximum random extra delay (preserves order)\n"
    "  rate=MBIT               bandwidth in Mbit/s (0: unlimited)\n"
    "  trace=FILE              replay a mahimahi rate file, and a .delay file next to it\n"
    "  varying=SEED            replay a generated trace\n"
    "  trace_start=MS          position at which the trace starts\n"
    "  queue=MS                tail-drop queue length (default 50)\n"
    "  queue_kb=KB             queue length in kilobytes\n"
    "  loss=PERCENT            random loss\n"
    "  burst=BAD:GOOD          percent chance per packet to start and end a loss burst\n"
    "  loss_at=MBIT:PERCENT,…  load-dependent loss, linearly interpolated\n"
    "  police=MBIT[:KB]        token bucket policer rate and burst size\n"
    "  reorder=PERCENT:MS      delay this share of packets by an extra MS\n"
    "  duplicate=PERCENT       duplicate this share of packets\n";

Result<void, Error> Settings::set(std::string_view text) {
  Settings changed = *this;
  while (!text.empty()) {
    const std::string_view setting = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(text.size(), setting.size() + 1));
    if (setting.empty()) continue;
    if (auto result = apply_setting(changed, setting); !result) return result;
  }
  *this = std::move(changed);
  return {};
}

}  // namespace ginnel::emulator

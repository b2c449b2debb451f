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
// What a policer forgives if nobody says: 20 ms at its rate.
constexpr double kPolicerBurstSeconds = 0.02;
constexpr double kMillisecondsMax = 3'600'000;
constexpr double kMegabitsMax = 1'000'000;

using Numbers = std::vector<double>;

// "10:0,40:1.4" are four numbers. Empty: something else stands there.
Numbers numbers_of(std::string_view text) {
  Numbers out;
  while (true) {
    double value = 0;
    const auto [end, wrong] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (wrong != std::errc() || !std::isfinite(value) || value < 0) return {};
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
double chance(double percent) { return std::min(percent * kPercent, 1.0); }

void set_loss_at(Settings& settings, const Numbers& numbers) {
  settings.loss_at.clear();
  for (std::size_t i = 0; i + 1 < numbers.size(); i += 2) {
    settings.loss_at.push_back({megabits(numbers[i]), chance(numbers[i + 1])});
  }
  std::ranges::sort(settings.loss_at, {}, &Settings::LossAt::bits);
}

struct Word {
  std::string_view name;
  std::size_t least, most;  // how many numbers
  void (*apply)(Settings&, const Numbers&);
};

constexpr std::array kWords = {
    Word{"delay", 1, 1, [](Settings& s, const Numbers& n) { s.delay = milliseconds(n[0]); }},
    Word{"jitter", 1, 1, [](Settings& s, const Numbers& n) { s.jitter = milliseconds(n[0]); }},
    Word{"rate", 1, 1, [](Settings& s, const Numbers& n) { s.rate_bits = megabits(n[0]); }},
    Word{"queue", 1, 1,
         [](Settings& s, const Numbers& n) {
           s.queue = milliseconds(n[0]);
           s.queue_bytes = 0;
         }},
    Word{"queue_kb", 1, 1, [](Settings& s, const Numbers& n) { s.queue_bytes = n[0] * kKilobyte; }},
    Word{"loss", 1, 1, [](Settings& s, const Numbers& n) { s.loss = chance(n[0]); }},
    Word{"burst", 2, 2,
         [](Settings& s, const Numbers& n) {
           s.becomes_bad = chance(n[0]);
           s.becomes_good = chance(n[1]);
         }},
    Word{"loss_at", 2, 32, set_loss_at},
    Word{"police", 1, 2,
         [](Settings& s, const Numbers& n) {
           s.police_bits = megabits(n[0]);
           s.police_bytes =
               n.size() > 1 ? n[1] * kKilobyte : s.police_bits / 8 * kPolicerBurstSeconds;
         }},
    Word{"reorder", 2, 2,
         [](Settings& s, const Numbers& n) {
           s.reorder = chance(n[0]);
           s.reorder_by = milliseconds(n[1]);
         }},
    Word{"duplicate", 1, 1, [](Settings& s, const Numbers& n) { s.duplicate = chance(n[0]); }},
};

Result<void, Error> set_word(Settings& settings, std::string_view text) {
  const std::size_t equals = text.find('=');
  const auto word = std::ranges::find(kWords, text.substr(0, equals), &Word::name);
  if (word == kWords.end() || equals == std::string_view::npos) {
    return Fail(Error{Errc::kUsage, "no such setting: " + std::string(text), ""});
  }
  const Numbers numbers = numbers_of(text.substr(equals + 1));
  if (numbers.size() < word->least || numbers.size() > word->most) {
    return Fail(Error{Errc::kUsage, "not a value for " + std::string(text), ""});
  }
  word->apply(settings, numbers);
  return {};
}

}  // namespace

const std::string_view kSettingsHelp =
    "  delay=MS         how long each packet travels\n"
    "  jitter=MS        at most so much longer, by chance; the order stays\n"
    "  rate=MBIT        Mbit/s; 0: not limited\n"
    "  queue=MS         the queue before that rate (50); a packet that finds more is dropped\n"
    "  queue_kb=KB      the same in kilobytes\n"
    "  loss=PERCENT     by chance, packet by packet\n"
    "  burst=BAD:GOOD   percent per packet that the link begins, and ends, to lose all\n"
    "  loss_at=MBIT:PERCENT,…  loss that grows with the load, in straight lines\n"
    "  police=MBIT[:KB] drops what is faster, without a queue, after a burst of KB\n"
    "  reorder=PERCENT:MS  so many packets come MS later than their neighbours\n"
    "  duplicate=PERCENT   so many packets come twice\n";

Result<void, Error> Settings::set(std::string_view text) {
  Settings changed = *this;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
    if (word.empty()) continue;
    if (auto done = set_word(changed, word); !done) return done;
  }
  *this = std::move(changed);
  return {};
}

}  // namespace ginnel::emulator

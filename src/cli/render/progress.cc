#include "cli/render/progress.h"

#include <algorithm>
#include <chrono>
#include <cmath>

#include "cli/render/humanize.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

// Averaging window, trading smoothness against showing stalls quickly.
constexpr Nanoseconds kRateWindow = 5s;
constexpr Nanoseconds kSampleGap = 200ms;  // closer samples are coalesced
constexpr std::size_t kSamplesMax = 32;

// "1:02:03" or "0:07".
std::string eta_text(double eta) {
  const auto s = static_cast<std::uint64_t>(std::llround(eta));
  const auto two_digits = [](std::uint64_t n) { return (n < 10 ? "0" : "") + std::to_string(n); };
  if (s < 3600) return std::to_string(s / 60) + ":" + two_digits(s % 60);
  return std::to_string(s / 3600) + ":" + two_digits(s / 60 % 60) + ":" + two_digits(s % 60);
}

// Shows 100% only after the checksum is verified.
std::uint64_t percent(std::uint64_t part, std::uint64_t whole, bool done) {
  if (done) return 100;
  if (whole == 0) return 0;
  const double exact = static_cast<double>(part) * 100 / static_cast<double>(whole);
  return std::min<std::uint64_t>(99, static_cast<std::uint64_t>(exact));
}

// Truncates at a UTF-8 boundary, counting one column per character.
std::string truncate_columns(const std::string& text, std::size_t columns) {
  std::string out;
  for (const char c : text) {
    const bool is_lead_byte = (static_cast<unsigned char>(c) & 0xc0) != 0x80;
    if (is_lead_byte && columns-- == 0) return out;
    out += c;
  }
  return out;
}

}  // namespace

void Progress::update(Instant now, std::uint64_t acknowledged) {
  // The file restarted, so discard the old samples.
  if (!samples_.empty() && acknowledged < samples_.back().acknowledged) samples_.clear();
  if (samples_.size() > 1 && now - samples_[samples_.size() - 2].at < kSampleGap)
    samples_.pop_back();
  samples_.push_back({now, acknowledged});
  while (samples_.size() > 2 &&
         (samples_.size() > kSamplesMax || now - samples_[1].at > kRateWindow))
    samples_.pop_front();
}

double Progress::bytes_per_second(Instant now) const {
  if (samples_.empty() || now <= samples_.front().at) return 0;
  const auto bytes = samples_.back().acknowledged - samples_.front().acknowledged;
  return static_cast<double>(bytes) / to_seconds(now - samples_.front().at);
}

std::string Progress::line(Instant now, std::size_t columns, bool done) const {
  const std::uint64_t acknowledged = samples_.empty() ? 0 : samples_.back().acknowledged;
  const double rate = bytes_per_second(now);
  std::string eta = "-:--";
  if (done) {
    eta = "0:00";
  } else if (rate >= 1 && acknowledged <= size_) {
    eta = eta_text(static_cast<double>(size_ - acknowledged) / rate);
  }
  std::string percentage = std::to_string(percent(acknowledged, size_, done)) + "%";
  percentage.insert(0, 4 - std::min<std::size_t>(4, percentage.size()), ' ');
  const std::string tail = "  " + percentage + "  " + rate_text(rate * 8) + "bit/s  " + eta;
  if (columns <= tail.size() + 1)
    return truncate_columns(percentage, columns == 0 ? 0 : columns - 1);
  return truncate_columns(name_, columns - 1 - tail.size()) + tail;
}

}  // namespace ginnel::cli

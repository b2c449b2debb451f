#include "tools/demo/ping_stream.h"

#include <cstdio>

namespace ginnel::demo {
namespace {

constexpr int kLateMs = 150;
constexpr std::size_t kPingsPerLine = 50;

}  // namespace

std::size_t PingStream::add_line(std::string_view line) {
  std::size_t sequence = 0;
  double rtt_ms = 0;
  const int fields =
      std::sscanf(std::string(line).c_str(), "%*d bytes from %*s icmp_seq=%zu ttl=%*d time=%lf",
                  &sequence, &rtt_ms);
  if (fields != 2 || sequence == 0 || sequence > kPings) return 0;
  if (rtt_ms <= kLateMs) timely_.set(sequence - 1);
  return sequence;
}

std::string PingStream::timeline() const {
  std::string out;
  for (std::size_t i = 0; i < kPings; ++i) {
    if (i > 0 && i % kPingsPerLine == 0) out += '\n';
    out += timely_[i] ? '.' : 'X';
  }
  return out;
}

std::string PingStream::summary() const {
  return std::to_string(kPings - timely_.count()) + " of " + std::to_string(kPings) +
         " pings were lost or took over " + std::to_string(kLateMs) + " ms";
}

}  // namespace ginnel::demo

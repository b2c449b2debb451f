// Summarizes the output of the system's `ping -c kPings` as real-time traffic would see it: a late
// packet is as useless as a lost one.
#pragma once
#include <bitset>
#include <string>
#include <string_view>

namespace ginnel::demo {

class PingStream {
 public:
  static constexpr std::size_t kPings = 200;

  // Returns the sequence number of a reply, which starts at 1, or 0 for any other line.
  std::size_t add_line(std::string_view line);
  // One character for each ping, in several lines: X if it was lost or late, and otherwise a dot.
  std::string timeline() const;
  std::string summary() const;

 private:
  std::bitset<kPings> timely_;
};

}  // namespace ginnel::demo

// Formats the progress line of `send`: name, percentage acknowledged, rate and ETA.
#pragma once
#include <deque>
#include <string>

#include "base/instant.h"
#include "base/printable.h"

namespace ginnel::cli {

class Progress {
 public:
  Progress(std::string_view name, std::uint64_t size) : name_(printable(name)), size_(size) {}

  void update(Instant now, std::uint64_t acknowledged);
  // Returns a line shorter than `columns`, without a newline. `done` means that the checksum was
  // verified.
  std::string line(Instant now, std::size_t columns, bool done) const;

 private:
  struct Sample {
    Instant at;
    std::uint64_t acknowledged = 0;
  };
  double bytes_per_second(Instant now) const;

  std::string name_;
  std::uint64_t size_;
  std::deque<Sample> samples_;  // the last few seconds
};

}  // namespace ginnel::cli

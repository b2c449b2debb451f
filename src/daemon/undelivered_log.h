// Logs messages that could not be delivered. Only the log can tell it, because the program that
// sent such a message with a plain `msg` has ended. A peer gets one line at once and then at most
// one per kEvery. `status PEER --json` has the counts.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "node/events.h"

namespace ginnel::runtime {

class UndeliveredLog {
 public:
  static constexpr Nanoseconds kEvery = 10s;
  // The most peers that are remembered. At the limit all are forgotten, so a peer may get a line
  // too early.
  static constexpr std::size_t kPeersMax = 256;

  // `name` is the peer's name, if it is known.
  void note(Instant now, const std::string& name, const node::Undelivered& message);
  // The line that note() would log.
  std::optional<std::string> line(Instant now, const std::string& name,
                                  const node::Undelivered& message);

 private:
  struct Row {
    Instant next;            // no new line before this time
    std::size_t unsaid = 0;  // messages since the last line
  };
  std::map<std::string, Row> rows_;
};

}  // namespace ginnel::runtime

// Logs undelivered messages, since a plain `ginnel msg` has exited by the time delivery fails.
// Limited to one line per peer per kLogInterval. `ginnel status PEER --json` has exact counts.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "node/core/events.h"

namespace ginnel::daemon {

class UndeliveredLog {
 public:
  static constexpr Nanoseconds kLogInterval = 10s;
  // The table is cleared at the limit, which resets the rate limiting.
  static constexpr std::size_t kPeersMax = 256;

  // `name` is empty if the peer's name is unknown.
  void record(Instant now, const std::string& name, const node::Undelivered& message);
  // Like record(), but returns the line instead of logging it.
  std::optional<std::string> line(Instant now, const std::string& name,
                                  const node::Undelivered& message);

 private:
  struct Entry {
    Instant next_log_at;
    std::size_t suppressed = 0;  // messages since the last line
  };
  std::map<std::string, Entry> entries_;
};

}  // namespace ginnel::daemon

// The packets that this node's filters and limits have dropped, for `ginnel why` and the metrics.
// Event loop thread only.
#pragma once

#include "local_api/doc/paths.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

// Totals by reason; see docs/reference/metrics.md.
using DropCounts = std::map<std::string, std::uint64_t>;

// The drops of the node, its sockets and its forwarding threads, which must have been started.
DropCounts engine_drops(runtime::Engine& engine);

class DropLog {
 public:
  // Call periodically. A count that has fallen is taken to have restarted from zero.
  void sample(Wall now, const DropCounts& counts);
  DropCounts totals() const;
  // Lists the reasons that have occurred.
  std::vector<doc::DropCount> document() const;

 private:
  struct Entry {
    std::uint64_t total = 0;
    std::uint64_t last_count = 0;
    Wall increased_at;
  };
  std::map<std::string, Entry> entries_;
};

}  // namespace ginnel::daemon

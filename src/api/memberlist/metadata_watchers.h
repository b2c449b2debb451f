// The metadata watches of a standalone member. I/O thread only.
#pragma once
#include <ginnel/metadata.h>

#include "api/executor.h"
#include "proto/swim/agent.h"

namespace ginnel::gossip {

class MetadataWatchers {
 public:
  // The subscription may be canceled from any thread, and may outlive this object.
  Subscription add(const std::shared_ptr<api::Executor>& executor,
                   const swim::metadata::Key& prefix, SharedHandler handler);
  // Returns true if deliver() is due.
  bool handle(const swim::AgentEvent& event);
  // Passes changes to the handler thread until the handlers have seen all of `store`. Each watch
  // has at most one in flight, so a slow handler sees later changes coalesced.
  void deliver(const swim::metadata::Store& store);

 private:
  struct Watcher;
  static void deliver_next(const std::shared_ptr<Watcher>& watcher,
                           const swim::metadata::Store& store);
  std::vector<std::weak_ptr<Watcher>> watchers_;  // owned by their subscriptions
};

}  // namespace ginnel::gossip

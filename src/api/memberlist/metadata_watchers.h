// The metadata watches of a standalone member. Runs on the member's thread.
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
  // Calls the handlers until they have seen all of `store`.
  void deliver(const swim::metadata::Store& store);

 private:
  struct Watcher;
  std::vector<std::weak_ptr<Watcher>> watchers_;  // owned by their subscriptions
};

}  // namespace ginnel::gossip

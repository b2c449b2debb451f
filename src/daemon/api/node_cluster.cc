#include "daemon/api/node_cluster.h"

#include "daemon/cluster/documents.h"
#include "io/clock.h"
#include "node/node.h"

namespace ginnel::daemon {

Result<void, Error> NodeCluster::change_tags(const swim::serf::Tags& set,
                                             const std::vector<std::string>& del) {
  return node_.cluster().change_tags(io::now(), set, del);
}

void NodeCluster::log_event(const swim::AgentEvent& event) {
  const auto document = gossip::event_document(event, agent(), gossip::read_clocks());
  if (document) log_.add(*document);
}

}  // namespace ginnel::daemon

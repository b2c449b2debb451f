// Adapts the node's gossip cluster to ClusterApi. Event loop thread only.
#pragma once
#include "daemon/cluster/cluster_api.h"
#include "node/members/gossip/cluster.h"
#include "node/node.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class NodeCluster final : public gossip::ClusterHost {
 public:
  NodeCluster(runtime::Engine& engine, local_api::LineRing events)
      : engine_(engine), node_(engine.node()), log_(std::move(events)) {}

  swim::Agent& agent() override { return *node_.cluster().agent(); }
  io::EventLoop& loop() override { return engine_.loop(); }
  void flush_metadata(store::MetadataFile::Done done) override {
    engine_.flush_metadata(std::move(done));
  }
  Result<void, Error> change_tags(const swim::serf::Tags& set,
                                  const std::vector<std::string>& del) override;

  // Publishes a cluster event to `ginnel events`.
  void log_event(const swim::AgentEvent& event);

 private:
  runtime::Engine& engine_;
  node::Node& node_;
  gossip::EventLog log_;
};

}  // namespace ginnel::daemon

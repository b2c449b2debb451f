// Local API endpoints for `ginnel kv` and `ginnel meta`. Event loop thread only.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "proto/swim/agent.h"
#include "runtime/api_server/message.h"

namespace ginnel::gossip {

class MetadataApi {
 public:
  // Further watchers get E_WOULD_BLOCK.
  static constexpr std::size_t kWatchersMax = 256;

  explicit MetadataApi(swim::Agent& agent) : agent_(agent) {}
  MetadataApi(const MetadataApi&) = delete;
  MetadataApi& operator=(const MetadataApi&) = delete;

  bool handle_request(const local_api::Request& request, const local_api::Responder& responder);
  void handle(const swim::AgentEvent& event);

 private:
  struct Watcher {
    local_api::Responder responder;
    swim::metadata::Key key;
    bool prefix = false;  // treat the key as a prefix
  };
  class Body;

  void dispatch(const std::string& command, const Body& body,
                const local_api::Responder& responder);
  void get(const Body& body, const local_api::Responder& responder) const;
  void put(const Body& body, const local_api::Responder& responder);
  void del(const Body& body, const local_api::Responder& responder);
  void list(const Body& body, const local_api::Responder& responder) const;
  void watch(const Body& body, const local_api::Responder& responder);
  void notify_watchers(const swim::metadata::Changed& change);

  swim::Agent& agent_;
  std::vector<Watcher> watchers_;
};

}  // namespace ginnel::gossip

// Handles `GET /v1/map`, the network's link topology. Peers query their hub for it. Event loop
// thread only.
#pragma once
#include <vector>

#include "io/event_loop.h"
#include "local_api/doc/paths.h"
#include "local_api/server/message.h"
#include "node/core/events.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

// Builds the output of `ginnel map --json` from the links reported by `hub`.
doc::LinkMap map_document(const node::Node& node, Instant now, const Id& hub,
                          const wire::Links& links);

class MapApi {
 public:
  explicit MapApi(runtime::Engine& engine);
  ~MapApi();
  MapApi(const MapApi&) = delete;
  MapApi& operator=(const MapApi&) = delete;

  void query(const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  void on_timeout();

  runtime::Engine& engine_;
  Id queried_hub_;
  Instant queried_at_;
  std::vector<local_api::Responder> waiting_;
  io::Alarm alarm_;
};

}  // namespace ginnel::daemon

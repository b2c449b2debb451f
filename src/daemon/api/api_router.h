// Routes local API requests to their handlers and fans node events out to them. See
// docs/reference/local-api.md. Event loop thread only.
#pragma once
#include <nlohmann/json.hpp>

#include "daemon/api/attach_api.h"
#include "daemon/api/connect_api.h"
#include "daemon/api/lock_api.h"
#include "daemon/api/map_api.h"
#include "daemon/api/master_api.h"
#include "daemon/api/ping_api.h"
#include "daemon/api/policy_api.h"
#include "daemon/api/route_api.h"
#include "daemon/api/wait_api.h"
#include "daemon/api/wg_client_api.h"
#include "daemon/api_access.h"
#include "daemon/node_cluster.h"
#include "daemon/undelivered_log.h"
#include "node/node.h"
#include "runtime/api_server/line_ring.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class ApiRouter {
 public:
  explicit ApiRouter(Daemon& daemon);

  void handle_request(ApiRole role, const local_api::Request& request,
                      const local_api::Responder& responder);
  void handle(const node::Event& event);
  std::size_t evictions() const { return attach_.evictions(); }

 private:
  using json = nlohmann::json;
  using Responder = local_api::Responder;

  void dispatch(ApiRole role, const local_api::Request& request, const Responder& responder);
  // Serves the endpoints that have no handler class. Returns false for other paths.
  bool handle_builtin(const local_api::Request& request, const json& body,
                      const Responder& responder);
  void status(const Responder& responder);
  void peers(const Responder& responder);
  void hubs(const Responder& responder);
  void resolve(const std::string& peer, const Responder& responder);
  void explain_path(const std::string& peer, const Responder& responder);
  void relocate_hubs(const json& body, const Responder& responder);
  void reload(const Responder& responder);
  void leave(const Responder& responder);
  void web_ui_link(const Responder& responder);
  void rotate_key(const Responder& responder);
  void on_key_rotated(const node::KeyRotated& rotated);
  void forget(const Responder& responder);
  void on_deregistered(const node::Deregistered& ended);
  void report_served(const json& body, const Responder& responder);
  void stream_lines(const local_api::LineRing& ring, const json& body, const Responder& responder);

  Daemon& daemon_;
  NodeCluster members_;
  gossip::ClusterApi cluster_;
  broker::Broker broker_;
  AttachApi attach_;
  PingApi pings_;
  WaitApi waits_;
  RouteApi routes_;
  WgClientApi wg_clients_;
  PolicyApi policy_;
  MasterApi master_;
  MapApi map_;
  LockApi locks_;
  ConnectApi connect_;
  UndeliveredLog undelivered_;
  std::optional<Responder> pending_rotation_;       // `ginnel key rotate`; one at a time
  std::vector<Responder> pending_deregistrations_;  // `ginnel leave --forget`
};

}  // namespace ginnel::daemon

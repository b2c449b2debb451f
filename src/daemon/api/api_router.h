// Routes local API requests to their handlers and fans node events out to them. See
// docs/reference/local-api.md. Event loop thread only.
#pragma once
#include <nlohmann/json.hpp>

#include "daemon/api/api_access.h"
#include "daemon/api/attach_api.h"
#include "daemon/api/daemon_services.h"
#include "daemon/api/enroll_api.h"
#include "daemon/api/map_api.h"
#include "daemon/api/master_api.h"
#include "daemon/api/node_cluster.h"
#include "daemon/api/ping_api.h"
#include "daemon/api/policy_api.h"
#include "daemon/api/route_api.h"
#include "daemon/api/wait_api.h"
#include "daemon/api/wg_client_api.h"
#include "daemon/monitoring/undelivered_log.h"
#include "daemon/tcp_switch/tcp_switch.h"
#include "local_api/doc/calls.h"
#include "local_api/doc/events.h"
#include "local_api/server/line_ring.h"
#include "local_api/server/routing.h"
#include "local_api/status/traffic_rates.h"
#include "node/core/events.h"
#include "node/routing/lookups.h"

namespace ginnel::daemon {

// All of these must outlive the router.
struct ApiSources {
  runtime::Engine& engine;
  admin::AdminApi& admin;
  const OverlayDns& overlay_dns;
  tcp_switch::TcpSwitch& tcp_switch;
  broker::PortBinder& ports;
  const TrafficRates& rates;
  const local_api::LineRing& event_lines;
  const local_api::LineRing& log_lines;
  HostView& host;
  DaemonControl& daemon;
};

class ApiRouter {
 public:
  // Whether a call that requires the admin or enroll role is logged.
  enum class Audit : std::uint8_t { kLogged, kUnlogged };
  struct Route {
    std::string_view method;
    std::string_view path;
    ApiRole role = ApiRole::kAdmin;
    void (*handler)(ApiRouter&, const local_api::RoutedRequest&);
    Audit audit = Audit::kLogged;
  };
  // See api_table.cc.
  static std::span<const Route> table();

  explicit ApiRouter(const ApiSources& sources);

  // Answers from what the node knows.
  void handle_request(ApiGrant grant, const local_api::Request& request,
                      const local_api::Responder& responder);
  // First looks up the nodes that the request refers to.
  void look_up_and_handle(ApiGrant grant, const local_api::Request& request,
                          const local_api::Responder& responder);
  void handle(const node::Event& event);
  std::size_t evictions() const { return attach_.evictions(); }

  // Why attached programs have listeners that get no connections.
  std::vector<Error> refused_listeners() const { return broker_.streams().refusals(); }
  void retry_refused_listeners() { broker_.retry_refused_listeners(); }

 private:
  using json = nlohmann::json;
  using Responder = local_api::Responder;
  using RoutedRequest = local_api::RoutedRequest;

  // The kinds of handler in the table: a member function of this class or of one of its members,
  // one of AdminApi, and a function of admin/calls.h with or without the admin key.
  template <auto kHandler>
  static void serve(ApiRouter& api, const RoutedRequest& call);
  template <admin::AdminApi::Handler kHandler>
  static void administer(ApiRouter& api, const RoutedRequest& call);
  template <auto kCall>
  static constexpr auto sign = administer<&admin::AdminApi::sign<kCall>>;
  template <auto kCall>
  static constexpr auto list = administer<&admin::AdminApi::read<kCall>>;

  // See api_table.cc.
  node::Lookup lookup_for(const local_api::Request& request) const;

  void kind(const Responder& responder);
  void status(const local_api::Page& page, const Responder& responder);
  void peers(const local_api::Page& page, const Responder& responder);
  void nodes(const RoutedRequest& call);
  void hubs(const Responder& responder);
  void members(const local_api::Page& page, const Responder& responder);
  void member(const RoutedRequest& call);
  void resolve(const RoutedRequest& call);
  void explain_path(const RoutedRequest& call);
  // `peer` is a member or an address. `out` has what is known about the name that led to it.
  void explain_target(const std::string& peer, doc::Why out, const Responder& responder);
  void wait(const doc::WaitRequest& request, const Responder& responder);
  void events(const doc::LinesRequest& request, const Responder& responder);
  void log(const doc::LinesRequest& request, const Responder& responder);
  void relocate_hubs(const doc::HubMovedRequest& request, const Responder& responder);
  void reload(const Responder& responder);
  void down(const doc::DownRequest& request, const Responder& responder);
  void leave(const Responder& responder);
  void web_ui_link(const Responder& responder);
  void rotate_key(const doc::RotateKeyRequest& request, const Responder& responder);
  void on_key_rotated(const node::KeyRotated& rotated);
  void forget(const Responder& responder);
  void on_deregistered(const node::Deregistered& ended);
  void connect(const doc::ConnectRequest& request, const Responder& responder);
  void report_served(const doc::ServedRequest& request, const Responder& responder);
  void stream_lines(const local_api::LineRing& ring, const doc::LinesRequest& request,
                    const Responder& responder);

  runtime::Engine& engine_;
  admin::AdminApi& admin_;
  tcp_switch::TcpSwitch& tcp_switch_;
  const TrafficRates& rates_;
  const local_api::LineRing& event_lines_;
  const local_api::LineRing& log_lines_;
  HostView& host_;
  DaemonControl& daemon_;
  NodeCluster members_;
  gossip::ClusterApi cluster_;
  broker::Broker broker_;
  AttachApi attach_;
  PingApi pings_;
  WaitApi waits_;
  RouteApi routes_;
  WgClientApi wg_clients_;
  EnrollApi enroll_;
  PolicyApi policy_;
  MasterApi master_;
  MapApi map_;
  UndeliveredLog undelivered_;
  std::optional<Responder> pending_rotation_;       // `ginnel key rotate`; one at a time
  std::vector<Responder> pending_deregistrations_;  // `ginnel leave --forget`
};

}  // namespace ginnel::daemon

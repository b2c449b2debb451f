#include "daemon/api/api_router.h"

#include <algorithm>

#include "base/join_text.h"
#include "base/peer_spec.h"
#include "daemon/api/node_selection.h"
#include "daemon/api/traffic_report.h"
#include "daemon/api/wait_reason.h"
#include "daemon/dns/name_publisher.h"
#include "daemon/monitoring/drop_log.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/routing/network_planner.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "local_api/admin/calls.h"
#include "local_api/doc/json_util.h"
#include "local_api/http/error_document.h"
#include "local_api/status/health.h"
#include "local_api/status/peers.h"
#include "local_api/status/responses.h"
#include "local_api/status/status_tag.h"
#include "node/messaging/streams.h"
#include "node/paths/uplinks/copy_manager.h"
#include "node/reporting/sighting_service.h"
#include "node/reporting/status_view.h"
#include "node/routing/acl/acl_enforcer.h"
#include "node/trust/certificate_manager.h"

namespace ginnel::daemon {
namespace {

// How long a reload waits for a hung systemd-resolved.
constexpr Nanoseconds kReloadNamesTimeout = 5s;

// What the latest pass has failed to apply to the host.
std::optional<Error> network_failure(const HostView& host, const config::Config& config) {
  if (auto failure = host.kill_switch().failure()) {
    failure->text = "cannot apply routes.kill_switch: " + failure->text;
    return failure;
  }
  const NetworkPlanner* const routes = host.routes();
  if (!routes) return std::nullopt;
  if (auto failure = routes->router_failure()) return failure;
  if (auto failure = routes->routes_failure()) return failure;
  return config.tun.require_firewall ? routes->firewall_failure() : std::nullopt;
}

std::string connect_response(const Result<void, Error>& outcome) {
  if (outcome)
    return "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n";
  const std::string body = local_api::error_document(outcome.error());
  return "HTTP/1.1 " + std::to_string(local_api::http_status(outcome.error().code)) +
         " \r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + body;
}

// A client from ginnel.toml has no path to describe, but its user may wonder about refused
// connections.
std::optional<Error> explain_wg_client(const runtime::Engine& engine, const std::string& peer) {
  const node::Node& node = engine.node();
  const PeerSpec spec =
      PeerSpec::parse(peer, engine.startup_state().identity.enrollment.network_name);
  const bool is_client =
      spec.address
          ? node.clients().holds(*spec.address) || node.wg_clients().find_by_address(*spec.address)
          : node.clients().find(spec.name) || node.wg_clients().find_configured(spec.name);
  if (!is_client) return std::nullopt;
  return Error{Errc::kUnknownPeer,
               peer +
                   " is a WireGuard client: it has no Id, so listeners and embedded nodes refuse "
                   "its connections; it reaches only the ordinary servers of hosts",
               "test it with the system ping; to let it reach a listener, run on a member: ginnel "
               "forward ADDRESS:PORT NODE:PORT"};
}

// These describe the node together with the host's routes and firewall, which follow a moment
// later.
bool describes_host(std::string_view path) {
  return path == "/v1/status" || path == "/v1/routes" || path.starts_with("/v1/why/");
}

}  // namespace

ApiRouter::ApiRouter(const ApiSources& sources)
    : engine_(sources.engine),
      admin_(sources.admin),
      tcp_switch_(sources.tcp_switch),
      rates_(sources.rates),
      event_lines_(sources.event_lines),
      log_lines_(sources.log_lines),
      host_(sources.host),
      daemon_(sources.daemon),
      members_(engine_, event_lines_),
      cluster_(members_),
      broker_(engine_.node(), &sources.ports),
      attach_(engine_.loop(), broker_),
      pings_(engine_),
      waits_(engine_, host_),
      routes_(engine_, host_, [this] { return daemon_.reload(); }),
      wg_clients_(engine_, admin_, sources.overlay_dns, host_),
      enroll_(engine_, admin_, wg_clients_),
      policy_(engine_, admin_, sources.overlay_dns, host_),
      master_(engine_, admin_),
      map_(engine_) {}

void ApiRouter::handle_request(ApiGrant grant, const local_api::Request& request,
                               const Responder& responder) {
  if (responder.cancelled()) return;
  const Route* route = local_api::find_route(
      table(), request, responder,
      {Errc::kUsage, "the daemon does not support " + local_api::request_line(request),
       "check that the CLI and the daemon are the same version"});
  if (!route) return;
  if (!grant.allows(route->role)) return responder.fail(missing_role_error(route->role, request));
  local_api::parse_and_handle(route->path, request, responder, [&](const RoutedRequest& call) {
    if (route->role == ApiRole::kAdmin && route->audit == Audit::kLogged)
      log_admin_action(request, call.body);
    // Other fields have no effect here, and could push the owner out of the line.
    if (route->role == ApiRole::kEnroll && route->audit == Audit::kLogged)
      log_admin_action(request, {{"owner", string_at(call.body, "owner")}});
    route->handler(*this, call);
  });
  engine_.pump();
}

void ApiRouter::look_up_and_handle(ApiGrant grant, const local_api::Request& request,
                                   const Responder& responder) {
  const bool is_allowed = std::ranges::any_of(table(), [&](const Route& route) {
    return route.method == request.method &&
           local_api::path_matches(route.path, local_api::path_of(request.target)) &&
           grant.allows(route.role);
  });
  const node::Lookup lookup = is_allowed ? lookup_for(request) : node::Lookup();
  const Responder caller =
      lookup.wants_all ? responder.holding(engine_.node().directory_client().watch_all(io::now()))
                       : responder;
  const auto respond = [=, this] { handle_request(grant, request, caller); };
  if (!describes_host(local_api::path_of(request.target)))
    return daemon_.after_lookup(lookup, respond);
  daemon_.after_lookup(
      lookup, [=, this] { host_.after_network_updates(respond, Reconciler::kQueryTimeout); });
}

void ApiRouter::handle(const node::Event& event) {
  if (wg_clients_.handle(event)) return;
  broker_.handle(io::now(), event);
  admin_.handle(event);
  pings_.handle(event);
  master_.handle(event);
  map_.handle(event);
  if (const auto* lost = std::get_if<node::Undelivered>(&event)) {
    undelivered_.record(io::now(), lookup_peer(engine_.node(), lost->peer).name, *lost);
  } else if (const auto* rotated = std::get_if<node::KeyRotated>(&event)) {
    on_key_rotated(*rotated);
  } else if (const auto* ended = std::get_if<node::Deregistered>(&event)) {
    on_deregistered(*ended);
  } else if (const auto* gossiped = std::get_if<node::GossipEvent>(&event)) {
    members_.log_event(gossiped->event);
    cluster_.handle(gossiped->event);
  }
}

void ApiRouter::kind(const Responder& responder) {
  if (daemon_.is_stopping())
    return responder.fail({Errc::kNotRunning, "the daemon is stopping", "ginnel up"});
  responder.ok(doc::encode(doc::Kind{"node"}));
}

void ApiRouter::status(const local_api::Page& page, const Responder& responder) {
  const DaemonInfo info = daemon_.status_info(0s);
  doc::Status out = status_response(engine_.node(), info, page);
  out.needs_resolver = engine_.node().directory_client().is_on_demand() && host_.name_publisher() &&
                       host_.name_publisher()->uses_hosts_file();
  out.routes = routes_.route_rows(info.broken_routes);
  out.exit = routes_.exit_status(info.broken_routes);
  responder.ok(doc::encode(out));
}

void ApiRouter::peers(const local_api::Page& page, const Responder& responder) {
  responder.ok(doc::encode(peers_response(engine_.node(), rates_, page)));
}

void ApiRouter::nodes(const RoutedRequest& call) {
  const auto list_nodes = [&node = engine_.node(),
                           target = call.request.target]() -> admin::Response {
    auto rows = admin::list_nodes(node);
    if (!rows) return Fail(rows.error());
    const auto selected = select_nodes(*std::move(rows), target);
    if (!selected) return Fail(selected.error());
    return doc::encode(*selected);
  };
  admin_.list(list_nodes, admin::respond_to(call.responder));
}

void ApiRouter::hubs(const Responder& responder) {
  responder.ok(doc::encode(hubs_response(engine_.node())));
}

void ApiRouter::members(const local_api::Page& page, const Responder& responder) {
  doc::Members out = cluster_.describe(members_.agent().members(), page);
  out.partial = engine_.node().directory_client().is_partial();
  responder.ok(doc::encode(out));
}

void ApiRouter::member(const RoutedRequest& call) {
  const auto id = engine_.node().resolve(call.argument);
  if (!id) return call.responder.fail(id.error());
  std::vector<swim::MemberInfo> found;
  if (const auto member = members_.agent().member(lookup_peer(engine_.node(), *id).name))
    found.push_back(*member);
  call.responder.ok(doc::encode(cluster_.describe(found, {})));
}

void ApiRouter::resolve(const RoutedRequest& call) {
  const std::string& peer = call.argument;
  const Responder& responder = call.responder;
  const node::Node& core = engine_.node();
  const auto id = core.resolve(peer);
  doc::Resolved out{.id = id.value_or(Id())};
  if (!id) out.error = doc::CallError{id.error()};
  out.service_tag = core.service_tag(peer);
  if (!is_any_target(peer) && !core.is_unresolvable(peer)) {
    if (!id) out.timeout = engine_.config().network.resolve_timeout;
    out.wait_reason = wait_reason(core, io::now(), peer).value_or("");
  }
  responder.ok(doc::encode(out));
}

void ApiRouter::explain_path(const RoutedRequest& call) {
  const auto explain = [this, target = call.argument,
                        responder = call.responder](const std::optional<NameLookup::Answer>& name) {
    doc::Why out;
    if (!name) return explain_target(target, out, responder);
    out.name = name->document();
    if (!name->addresses.empty())
      return explain_target(name->addresses.front().text(), out, responder);
    if (!name->is_unanswered) return responder.ok(doc::encode(doc::WhyAddress(out)));
    // The way to the resolver is what needs explaining.
    explain_target(name->resolvers.front().address.text(), out, responder);
  };
  policy_.names().resolve(call.argument, explain);
}

void ApiRouter::explain_target(const std::string& peer, doc::Why out, const Responder& responder) {
  const node::Node& core = engine_.node();
  out.drops = daemon_.sample_drops().document();
  std::string next_hop = peer;
  const auto principal = core.access().find_principal(peer);
  if (principal) out.access = describe_access(core, *principal);
  if (const auto* client = principal ? node::find_client(core, *principal) : nullptr) {
    out.client = describe_client(core, *principal, *client);
    for (doc::StaleExport& stale : policy_.stale_exports()) {
      if (stale.name == client->name) out.client->stale_export = std::move(stale);
    }
    out.refused = policy_.recent_denials(client->name);
    if (client->gateway == core.self().id) return responder.ok(doc::encode(out));
    next_hop = client->gateway.text();
  }
  const auto routed = routes_.explain(peer);
  if (routed) out.route = routed->route;
  if (routed && routed->router) next_hop = routed->router->text();
  const bool is_name_of_self = out.name && principal && principal->id == core.self().id;
  if (is_name_of_self) out.access.reset();
  if (is_name_of_self || (routed && !routed->router))
    return responder.ok(doc::encode(doc::WhyAddress(out)));
  const auto id = resolve_remote_peer(engine_.node(), next_hop);
  if (!id) {
    const auto ended = policy_.ended_access(peer);
    return responder.fail(ended.value_or(explain_wg_client(engine_, peer).value_or(id.error())));
  }
  const PeerInfo info = lookup_peer(engine_.node(), *id);
  const auto& view = engine_.node().status();
  out.peer = name_and_address(info);
  out.path = info.path;
  out.repair = info.repair;
  out.losses = info.losses;
  if (!out.client) out.refused = policy_.recent_denials(info.name);
  if (routed)
    std::ranges::move(policy_.recent_denials(routed->route.address),
                      std::back_inserter(out.refused));
  const auto member = core.cluster().member(*id);
  out.userspace = {.self = host_.is_userspace(),
                   .peer = member && StatusTag::no_tun().is_set_on(*member)};
  const node::Session* const session = engine_.node().sessions().find(*id);
  if (session && session->is_ready()) {
    out.ports = {.embedded = !session->hello.peer_has_ip_stack()};
  }
  if (auto copies = session ? core.copies().status(io::now(), *session) : std::nullopt) {
    out.copies = {copies->is_active, std::move(copies->text), copies->sent, copies->skipped,
                  copies->came_first};
  }
  out.attempts = view.path_attempts(io::now(), *id);
  out.comparison = view.path_comparison(io::now(), *id);
  out.pinned_by = view.path_pinned_by(*id);
  out.health = reported_health(engine_.node().sightings().find(io::now(), *id), out.peer.name);
  if (info.path.kind != PathKind::kNone) {
    const auto [verdict, last_change] = view.path_explanation(*id);
    out.selection = doc::Why::Selection{std::string(path::verdict_text(verdict))};
    if (last_change != path::Verdict::kBest)
      out.selection->last_change = path::verdict_text(last_change);
  }
  if (const auto rate = engine_.node().relay_shaper().rate_to(*id)) out.relay_rate = *rate * 8;
  const std::vector<node::HubStatus> hubs = view.hubs();
  if (info.state == PeerState::kDown) {
    const auto online = std::ranges::find(hubs, PeerState::kOnline, &node::HubStatus::state);
    out.away = {info.last_seen, online == hubs.end() ? "" : online->name};
  }
  const auto hub = std::ranges::find(hubs, *id, &node::HubStatus::id);
  if (hub != hubs.end()) out.hub = doc::Hub{*hub};
  responder.ok(doc::encode(out));
}

void ApiRouter::wait(const doc::WaitRequest& request, const Responder& responder) {
  if (request.condition.starts_with("members=")) return cluster_.wait(request, responder);
  waits_.wait(request, responder);
}

void ApiRouter::events(const doc::LinesRequest& request, const Responder& responder) {
  stream_lines(event_lines_, request, responder);
}

void ApiRouter::log(const doc::LinesRequest& request, const Responder& responder) {
  stream_lines(log_lines_, request, responder);
}

void ApiRouter::stream_lines(const local_api::LineRing& ring, const doc::LinesRequest& request,
                             const Responder& responder) {
  ring.stream(responder, {.follow = request.follow,
                          .last = request.last.value_or(local_api::LineRing::kLinesMax)});
}

// Serves `ginnel hub moved`, in which the operator supplies the new hub addresses.
void ApiRouter::relocate_hubs(const doc::HubMovedRequest& request, const Responder& responder) {
  std::vector<Endpoint> endpoints;
  for (const std::string& text : request.at) {
    if (const auto at = Endpoint::parse(text)) endpoints.push_back(*at);
  }
  if (endpoints.empty()) return responder.fail(local_api::malformed_request_error());
  const auto started = engine_.node().discover_hubs(io::now(), endpoints);
  if (!started) return responder.fail(started.error());
  responder.ok(R"({"v":1})");
}

void ApiRouter::reload(const Responder& responder) {
  const auto plan = daemon_.reload();
  if (!plan) return responder.fail(plan.error());
  const auto respond = [responder, body = doc::encode(doc::Reloaded{
                                       plan->changed, plan->restart})] { responder.ok(body); };
  // The caller may rely on a kill switch as soon as the command returns. Names protect nothing.
  const auto on_applied = [=, this] {
    auto failure = network_failure(host_, engine_.config());
    if (!failure) return host_.after_checking_names(respond, kReloadNamesTimeout);
    failure->text = "the configuration is loaded, but not fully applied: " + failure->text;
    responder.fail(*failure);
  };
  host_.after_network_updates(on_applied, std::nullopt);
}

void ApiRouter::down(const doc::DownRequest& request, const Responder& responder) {
  responder.ok(R"({"v":1})");
  daemon_.stop(request.keep ? StopMode::kKeep : StopMode::kReleaseExit);
}

void ApiRouter::leave(const Responder& responder) {
  responder.ok(R"({"v":1})");
  daemon_.stop(StopMode::kCleanUp);
}

// Responds once the new key is certified, persisted and in use.
void ApiRouter::rotate_key(const doc::RotateKeyRequest& request, const Responder& responder) {
  constexpr std::size_t kNamesMax = 10;
  std::vector<std::string> clients;
  for (const auto& [handle, session] : engine_.node().sessions().wg_clients())
    clients.push_back(session->wg_client->name);
  if (!clients.empty() && !request.yes)
    return responder.fail(
        {Errc::kConflict,
         "key rotate: these WireGuard clients would lose access: " + join_first(clients, kNamesMax),
         "add --yes, then set their peer's PublicKey to the one in `ginnel key ls`"});
  const auto entropy = io::entropy();
  if (!entropy) return responder.fail(entropy.error());
  Rng rng(*entropy);
  const auto started = engine_.node().certificate().rotate_session_key(
      io::now(), crypto::SessionSecret::generate(rng));
  if (!started) return responder.fail(started.error());
  pending_rotation_ = responder;
}

void ApiRouter::on_key_rotated(const node::KeyRotated& rotated) {
  if (!pending_rotation_) return;
  const Responder responder = *std::exchange(pending_rotation_, std::nullopt);
  if (rotated.error) return responder.fail(*rotated.error);
  const node::PeerRecord& self = engine_.node().self();
  const auto key = wire::key_hash(crypto::IdentityPublic(self.session_key.bytes()));
  responder.ok(doc::encode(
      doc::RotatedSessionKey{.id = self.id.text(), .fingerprint = to_hex(bytes_of(key))}));
}

// Deregisters this identity. Responds when a hub confirms or all attempts have failed.
void ApiRouter::forget(const Responder& responder) {
  pending_deregistrations_.push_back(responder);
  engine_.node().deregister(io::now());
}

void ApiRouter::on_deregistered(const node::Deregistered& ended) {
  for (const Responder& responder : std::exchange(pending_deregistrations_, {})) {
    if (ended.error) {
      responder.fail(*ended.error);
    } else {
      responder.ok(R"({"v":1})");
    }
  }
}

void ApiRouter::web_ui_link(const Responder& responder) {
  const auto url = daemon_.web_ui_url();
  if (!url) return responder.fail(url.error());
  responder.ok(doc::encode(doc::WebUiLink{*url}));
}

// Turns the caller's connection into a TCP connection through the tunnel.
void ApiRouter::connect(const doc::ConnectRequest& request, const Responder& responder) {
  constexpr std::size_t kHostBytesMax = 255;
  if (request.host.empty() || request.host.size() > kHostBytesMax || request.port == 0)
    return responder.fail(local_api::malformed_request_error());
  const tcp_switch::Target target{request.host, request.port};
  responder.upgrade([&tunnel = tcp_switch_, target](io::Fd socket) {
    tunnel.connect(std::move(socket), target, connect_response);
  });
}

void ApiRouter::report_served(const doc::ServedRequest& request, const Responder& responder) {
  const bool is_served = broker_.streams().is_served(request.channel);
  responder.ok(doc::encode(doc::Served{is_served}));
}

}  // namespace ginnel::daemon

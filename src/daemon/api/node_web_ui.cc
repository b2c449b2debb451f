#include "daemon/api/node_web_ui.h"

#include <spdlog/spdlog.h>

#include "base/rfc3339.h"
#include "daemon/api/node_selection.h"
#include "daemon/web_ui/metrics.h"
#include "daemon/web_ui/tap.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "local_api/admin/calls.h"
#include "local_api/doc/cluster.h"
#include "local_api/status/health.h"
#include "local_api/status/peers.h"
#include "local_api/status/subjects.h"
#include "node/messaging/pings.h"
#include "node/node.h"
#include "node/reporting/sighting_service.h"
#include "node/reporting/status_view.h"

namespace ginnel::daemon {
namespace {

// Ports tried by `http.listen = "auto"`. If all are in use, the web UI is disabled.
constexpr std::uint16_t kFirstWebUiPort = 7780;
constexpr std::uint16_t kLastWebUiPort = 7879;
// Listening is retried, because a configured port or address may become available later.
constexpr Nanoseconds kListenRetryInterval = 3s;
// The ID of liveness pings. It cannot collide with `ginnel ping` IDs, which count up from 1.
constexpr std::uint64_t kLivenessPingId = std::uint64_t{1} << 62;

web_ui::Counters collect_counters(runtime::Engine& engine, DropCounts drops) {
  const node::Node& node = engine.node();
  web_ui::Counters out{.drops = std::move(drops),
                       .handshakes = node.status().counters().handshakes,
                       .handshakes_failed = node.status().counters().handshakes_failed};
  out.relayed_bytes = engine.forwarding()->counters().relayed_bytes;
  out.longest_turn = engine.loop().longest_turn();
  if (!node.authority().uses_shared_secret()) out.certificate_expiry = node.self().not_after;
  const auto add = [&](const node::PeerRecord& record) {
    if (record.is_ephemeral) out.ephemeral_ids.insert(record.id.text());
    const auto health = reported_health(node.sightings().find(io::now(), record.id), record.name);
    if (!node.is_hub() || !health) return;
    web_ui::ProblemCounts& counts = out.health[record.is_ephemeral ? "(ephemeral)" : record.name];
    for (const doc::ReportedProblem& problem : *health) {
      // Ephemeral nodes come and go, so their names must not become labels.
      const bool is_transient =
          record.is_ephemeral && problem.subject == node_subject(record.name, false);
      ++counts[{problem.code.name(), std::string(severity_name(problem.severity)),
                is_transient ? "ephemeral nodes" : problem.subject}];
    }
  };
  add(node.self());
  for (const auto& [id, peer] : node.directory().peers()) add(peer.record);
  return out;
}

// Shows 0.0.0.0 as is, so that an exposed web UI does not look private.
std::string web_ui_url(const Endpoint& endpoint) { return "http://" + endpoint.text(); }

// What a node without the registry knows from certificates.
std::vector<doc::NodeRow> known_nodes(const node::Node& node) {
  std::vector<doc::NodeRow> out;
  const auto add = [&](const node::PeerRecord& record, bool is_online) {
    out.push_back({.id = record.id.text(),
                   .name = record.name,
                   .address = record.addresses.front().text(),
                   .state = is_online ? "online" : "offline",
                   .role = record.id.is_hub() ? "hub" : "peer",
                   .tags = admin::tag_map(record.tags),
                   .until = rfc3339(record.not_after)});
  };
  add(node.self(), true);
  for (const PeerInfo& peer : node.status().snapshot(io::now()).peers) {
    if (const node::Peer* known = node.directory().find(peer.id))
      add(known->record, peer.state == PeerState::kOnline);
  }
  return out;
}

// Adds the paths and member tags of the listed nodes, which the feed may have omitted.
std::string table_document(const node::Node& node, const TrafficRates& rates,
                           const doc::Nodes& list) {
  std::vector<PeerInfo> peers;
  std::vector<doc::Member> members;
  for (const doc::NodeRow& row : list.nodes) {
    const Id id = Id::parse(row.id).value_or(Id());
    if (auto peer = node.status().peer_info(io::now(), id)) peers.push_back(*std::move(peer));
    if (const auto member = node.cluster().member(id))
      members.push_back({.name = member->name, .tags = {member->tags.begin(), member->tags.end()}});
  }
  return doc::encode(doc::Object{{"nodes", list.nodes},
                                 {"omitted", list.omitted},
                                 {"peers", peer_rows(std::move(peers), rates).peers},
                                 {"members", members}});
}

}  // namespace

NodeWebUi::NodeWebUi(runtime::Engine& engine, ControlSocket& control, const TrafficRates& rates,
                     std::function<DropCounts()> drops)
    : engine_(engine),
      control_(control),
      rates_(rates),
      drops_(std::move(drops)),
      retry_alarm_(engine.loop().add_alarm([this] { listen(); })),
      server_(engine.loop(), std::bind_front(&NodeWebUi::handle_request, this),
              [&engine] { return engine.node().directory().peers().size(); }) {
  configure();
}

NodeWebUi::~NodeWebUi() { engine_.loop().remove(retry_alarm_); }

void NodeWebUi::configure() {
  const config::Config::Http& http = engine_.config().http;
  web_ui::AccessPolicy policy = configured_policy();
  const auto current_endpoint =
      http.enable && configured_endpoint_ == http.listen ? endpoint_ : std::nullopt;
  if (current_endpoint && policy == policy_) return;
  configured_endpoint_ = http.listen;
  policy_ = std::move(policy);
  server_.close();
  endpoint_.reset();
  listen_error_.reset();
  engine_.loop().set(retry_alarm_, std::nullopt);
  if (current_endpoint && listen_at(*current_endpoint)) return;
  if (http.enable) listen();
}

web_ui::AccessPolicy NodeWebUi::configured_policy() const {
  const config::Config::Http& http = engine_.config().http;
  web_ui::AccessPolicy out{http.is_public, http.names, policy_.token, http.has_public_metrics};
  if (http.listen && !http.listen->address.is_loopback()) {
    const std::string& name = engine_.node().self().name;
    const std::string& network = engine_.startup_state().identity.enrollment.network_name;
    out.names.insert(out.names.end(), {name, name + "." + network + ".ginnel.internal"});
  }
  return out;
}

void NodeWebUi::listen() {
  // Another user may have taken over the previous port, and received the token from a browser.
  const auto entropy = io::entropy();
  policy_.token = entropy ? to_hex(bytes_of(*entropy).first(16)) : "";
  if (!configured_endpoint_) return listen_on_free_port();
  const auto done = listen_at(*configured_endpoint_);
  if (done) return listen_error_.reset();
  const Error error{done.error().code, "web UI and metrics unavailable: " + done.error().text,
                    "change http.listen, then run `ginnel config reload`"};
  if (!std::exchange(listen_error_, error))
    spdlog::warn("{} [{}]", error.text, code_name(error.code));
  engine_.loop().set(retry_alarm_, io::now() + kListenRetryInterval);
}

// The web UI was not explicitly configured, so a failure is not a health problem.
void NodeWebUi::listen_on_free_port() {
  for (std::uint16_t port = kFirstWebUiPort;; ++port) {
    const auto done = listen_at({Address::v4(127, 0, 0, 1), port});
    if (done) return;
    if (done.error().code == Errc::kPortBusy && port < kLastWebUiPort) continue;
    return spdlog::info("web UI and metrics unavailable: {}", done.error().text);
  }
}

Result<void, Error> NodeWebUi::listen_at(const Endpoint& endpoint) {
  if (auto done = server_.listen(endpoint, policy_); !done) return done;
  endpoint_ = endpoint;
  spdlog::info("web UI listening on {}", web_ui_url(endpoint));
  return {};
}

Result<std::string, Error> NodeWebUi::admin_url() const {
  if (!endpoint_)
    return Fail(listen_error_.value_or(
        Error{Errc::kUsage, "the web UI is off", "ginnel help http.listen"}));
  Endpoint at = *endpoint_;
  if (at.address.is_unspecified()) at.address = Address::v4(127, 0, 0, 1);
  return web_ui_url(at).append(web_ui::kTokenPrefix) + policy_.token + "/";
}

void NodeWebUi::describe(DaemonInfo& info) const {
  if (endpoint_) info.web_ui_url = web_ui_url(*endpoint_);
  if (listen_error_) info.conflicts.push_back(*listen_error_);
}

void NodeWebUi::handle_request(const local_api::Request& request,
                               const local_api::Responder& responder) {
  const std::string_view path = local_api::path_of(request.target);
  if (path == "/v1/rates") return responder.ok(rates_.history().document(io::now()));
  if (path == "/v1/silent") return responder.ok(probe_liveness());
  if (path == "/v1/nodes") return list_nodes(request.target, responder);
  if (path == "/v1/table") return serve_table(request.target, responder);
  if (web_ui::is_admin_path(path))  // AccessPolicy has checked the token
    return control_.handle_request(request, responder, ApiRole::kAdmin);
  if (path != "/metrics") return control_.handle_request(request, responder);
  const std::string page = "?sort=traffic&limit=" + std::to_string(local_api::kPageRows);
  const auto status = doc::decode<doc::Status>(fetch_document("/v1/status" + page));
  const auto members = doc::decode<doc::Members>(fetch_document("/v1/members?limit=0"));
  if (!status || !members) return responder.fail(status ? members.error() : status.error());
  web_ui::Counters counters = collect_counters(engine_, drops_());
  counters.health = problem_series_.admit(io::now(), counters.health);
  responder.metrics(web_ui::metrics_text(*status, *members, counters));
}

void NodeWebUi::list_nodes(const std::string& target, const local_api::Responder& responder) {
  const node::Node& node = engine_.node();
  if (admin::check_history(node, "")) return control_.handle_request({"GET", target}, responder);
  const auto list = select_nodes(known_nodes(node), target);
  if (!list) return responder.fail(list.error());
  responder.ok(doc::encode(*list));
}

// One page of the node table in a large network. The query is that of /v1/nodes.
void NodeWebUi::serve_table(const std::string& target, const local_api::Responder& responder) {
  const auto respond = [this, responder](const std::string& text) {
    const auto list = doc::decode<doc::Nodes>(text);
    if (!list || !list->hidden) return responder.respond(503, text);  // an error document
    responder.ok(table_document(engine_.node(), rates_, *list));
  };
  const std::string query = target.substr(local_api::path_of(target).size());
  list_nodes("/v1/nodes" + query, web_ui::tap(respond));
}

// Only for endpoints that respond synchronously.
std::string NodeWebUi::fetch_document(const std::string& path) {
  const auto out = std::make_shared<std::string>();
  control_.handle_request({"GET", path},
                          web_ui::tap([out](std::string text) { *out = std::move(text); }));
  return std::move(*out);
}

// In a large network, only the hubs and the peers with traffic.
std::vector<PeerInfo> NodeWebUi::probe_candidates() const {
  const node::Node& node = engine_.node();
  if (node.directory().peers().size() <= local_api::kPageRows)
    return node.status().snapshot(io::now()).peers;
  std::set<Id> ids = rates_.busy_peers();
  for (const node::HubStatus& hub : node.status().hubs()) ids.insert(hub.id);
  std::vector<PeerInfo> out;
  for (const Id& id : ids) out.push_back(lookup_peer(node, id));
  return out;
}

// Runs one probe round and returns the unresponsive peers. Used only by the feed.
std::string NodeWebUi::probe_liveness() {
  const Instant now = io::now();
  node::Node& node = engine_.node();
  if (liveness_probe_.needs_selection(now)) liveness_probe_.select_targets(now, probe_candidates());
  const auto round =
      liveness_probe_.round([&](const Id& id) { return node.status().peer_info(now, id); });
  for (const Id& id : round.to_ping) (void)node.pings().send(now, id.text(), kLivenessPingId, 0, 0);
  engine_.pump();
  return doc::encode(doc::Object{{"peers", round.unresponsive}});
}

}  // namespace ginnel::daemon

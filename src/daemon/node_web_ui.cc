#include "daemon/node_web_ui.h"

#include <spdlog/spdlog.h>

#include "base/rfc3339.h"
#include "daemon/web_ui/metrics.h"
#include "daemon/web_ui/tap.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/health.h"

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
  if (!node.hub().uses_shared_secret()) out.certificate_expiry = node.self().not_after;
  const auto add = [&](const node::PeerRecord& record) {
    if (record.is_ephemeral) out.ephemeral_ids.insert(record.id.text());
    const auto health = reported_health(node, record.id);
    if (!node.is_hub() || !health) return;
    web_ui::ProblemCounts& counts = out.health[record.is_ephemeral ? "(ephemeral)" : record.name];
    for (const doc::ReportedProblem& problem : *health) ++counts[{problem.code, problem.severity}];
  };
  add(node.self());
  for (const auto& [id, peer] : node.directory().peers()) add(peer.record);
  return out;
}

// Shows 0.0.0.0 as is, so that an exposed web UI does not look private.
std::string web_ui_url(const Endpoint& endpoint) { return "http://" + endpoint.text(); }

// Extends the response to /v1/nodes, which is an error on most peers, with the tags and expiry of
// the nodes that are known only by their certificates.
std::string with_known_nodes(const std::string& registry, node::Node& node) {
  nlohmann::json rows = child(nlohmann::json::parse(registry, nullptr, false), "nodes");
  std::set<std::string> listed;
  for (const nlohmann::json& row : rows) listed.insert(string_at(row, "id"));
  const auto add = [&](const node::PeerRecord& record) {
    if (listed.contains(record.id.text())) return;
    auto tags = nlohmann::json::object();
    for (const auto& [key, value] : record.tags) tags[key] = value;
    rows.push_back({{"id", record.id.text()},
                    {"tags", std::move(tags)},
                    {"until", rfc3339(record.not_after)}});
  };
  add(node.self());
  for (const auto& [id, peer] : node.directory().peers()) add(peer.record);
  return dump({{"v", 1}, {"nodes", std::move(rows)}});
}

}  // namespace

NodeWebUi::NodeWebUi(runtime::Engine& engine, ControlSocket& control, const TrafficRates& rates,
                     std::function<DropCounts()> drops)
    : engine_(engine),
      control_(control),
      rates_(rates),
      drops_(std::move(drops)),
      retry_alarm_(engine.loop().add_alarm([this] { listen(); })),
      server_(engine.loop(), std::bind_front(&NodeWebUi::handle_request, this)) {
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
  if (request.target == "/v1/rates") return responder.ok(rates_.history().document(io::now()));
  if (request.target == "/v1/silent") return responder.ok(probe_liveness());
  if (request.target == "/v1/nodes")
    return responder.ok(with_known_nodes(fetch_document("/v1/nodes"), engine_.node()));
  if (web_ui::is_admin_path(request.target))  // AccessPolicy has checked the token
    return control_.handle_request(request, responder, ApiRole::kAdmin);
  if (request.target != "/metrics") return control_.handle_request(request, responder);
  responder.metrics(web_ui::metrics_text(fetch_document("/v1/status"),
                                         fetch_document("/v1/members"),
                                         collect_counters(engine_, drops_())));
}

// Only for endpoints that respond synchronously.
std::string NodeWebUi::fetch_document(const std::string& path) {
  const auto out = std::make_shared<std::string>();
  control_.handle_request({"GET", path},
                          web_ui::tap([out](std::string text) { *out = std::move(text); }));
  return std::move(*out);
}

// Runs one probe round and returns the unresponsive peers. Used only by the feed.
std::string NodeWebUi::probe_liveness() {
  const Instant now = io::now();
  node::Node& node = engine_.node();
  if (liveness_probe_.needs_selection(now))
    liveness_probe_.select_targets(now, node.status().snapshot(now).peers);
  const auto round =
      liveness_probe_.round([&](const Id& id) { return node.status().peer_info(now, id); });
  for (const Id& id : round.to_ping) (void)node.pings().send(now, id.text(), kLivenessPingId, 0, 0);
  engine_.pump();
  return doc::encode(doc::Object{{"peers", round.unresponsive}});
}

}  // namespace ginnel::daemon

// Every endpoint of the daemon's local API, with the role that it requires.
#include "daemon/api/api_router.h"
#include "local_api/admin/calls.h"
#include "local_api/http/percent_encoding.h"
#include "node/node.h"

namespace ginnel::daemon {
namespace {

// The fields of a request that name nodes, as a string or a list. "" is the rest of the path.
constexpr auto kPeerFields = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"/v1/resolve/", ""},
    {"/v1/why/", ""},
    {"/v1/members/", ""},
    {"/v1/wait", "peer"},
    {"/v1/ping", "peer"},
    {"/v1/metadata/get", "node"},
    {"/v1/metadata/ls", "node"},
    {"/v1/route/accept", "via"},
    {"/v1/nodes/readmit", "peer"},
    {"/v1/nodes/tag", "peer"},
    {"/v1/nodes/rename", "peer"},
    {"/v1/nodes/rename", "name"},
    {"/v1/invite", "replace"},
    {"/v1/wg/export", "name"},
    {"/v1/wg/export", "via"},
    {"/v1/revoke", "peer"},
    // The plan must find the same nodes as the revocation.
    {"/v1/revoke/plan", "peers"},
    {"/v1/policy/test", "from"},
    {"/v1/policy/test", "to"},
});

}  // namespace

// Ignores what is malformed, since the handler reports that.
node::Lookup ApiRouter::lookup_for(const local_api::Request& request) const {
  const std::string_view target = local_api::path_of(request.target);
  std::optional<json> body;
  const json missing;
  const auto field = [&](std::string_view name) -> const json& {
    if (!body) body = json::parse(request.body, nullptr, false);
    return body->contains(name) ? body->at(name) : missing;
  };
  node::Lookup out;
  for (const auto& [path, name] : kPeerFields) {
    if (!local_api::path_matches(path, target)) continue;
    if (name.empty()) {
      out.peers.push_back(local_api::percent_decoded(target.substr(path.size())));
      continue;
    }
    for (const json& value : field(name)) {  // a string is its own only element
      if (value.is_string()) out.peers.push_back(value.get<std::string>());
    }
  }
  const auto add_routers = [&](const std::optional<Prefix>& range) {
    for (const Id& id : engine_.node().routes().unknown_routers(range))
      out.peers.push_back(id.text());
  };
  if (target == "/v1/routes") {
    add_routers(std::nullopt);
  } else if (target == "/v1/route/accept") {
    // A request that names no router needs all those of its range, to see if there is only one.
    if (out.peers.empty() && field("range").is_string())
      add_routers(Prefix::parse(field("range").get<std::string>()));
  } else if (target == "/v1/policy/test" || target.starts_with("/v1/why/")) {
    for (const std::string& text : std::vector(out.peers))
      std::ranges::move(policy_.names().members_behind(text), std::back_inserter(out.peers));
  } else if (target == "/v1/events") {
    out.wants_all = field("follow") == true && field("known_only") != true;
  } else if (target == "/v1/wait") {
    const json& condition = field("for");
    out.wants_all = condition.is_string() && condition.get<std::string>().starts_with("members=");
  } else if (target == "/v1/enroll/client") {
    if (!engine_.config().enroll.gateway.empty()) out.peers = {engine_.config().enroll.gateway};
  } else if (target == "/v1/wg/export") {
    // Without a registry, only the pins show which names and addresses are taken.
    out.wants_all = engine_.node().authority().uses_shared_secret();
  } else {
    out.wants_all = target == "/v1/members" || target == "/v1/query";
  }
  return out;
}

template <auto kHandler>
void ApiRouter::serve(ApiRouter& api, const RoutedRequest& call) {
  local_api::call_member(kHandler, call, api, api.attach_, api.cluster_, api.cluster_.metadata(),
                         api.map_, api.master_, api.pings_, api.policy_, api.routes_,
                         api.wg_clients_, api.enroll_);
}

template <admin::AdminApi::Handler kHandler>
void ApiRouter::administer(ApiRouter& api, const RoutedRequest& call) {
  (api.admin_.*kHandler)(call.body, admin::respond_to(call.responder));
}

std::span<const ApiRouter::Route> ApiRouter::table() {
  using admin::AdminApi;
  using gossip::ClusterApi;
  using gossip::MetadataApi;
  using enum ApiRole;
  using enum Audit;
  static constexpr Route kRoutes[] = {
      // Status and diagnostics
      {"GET", "/v1/kind", kReadOnly, serve<&ApiRouter::kind>},
      {"GET", "/v1/status", kReadOnly, serve<&ApiRouter::status>},
      {"GET", "/v1/peers", kReadOnly, serve<&ApiRouter::peers>},
      {"GET", "/v1/hubs", kReadOnly, serve<&ApiRouter::hubs>},
      {"GET", "/v1/map", kReadOnly, serve<&MapApi::query>},
      {"GET", "/v1/resolve/", kReadOnly, serve<&ApiRouter::resolve>},
      {"GET", "/v1/why/", kReadOnly, serve<&ApiRouter::explain_path>},
      {"POST", "/v1/wait", kReadOnly, serve<&ApiRouter::wait>},
      {"POST", "/v1/ping", kApplication, serve<&PingApi::start>},
      {"POST", "/v1/log", kAdmin, serve<&ApiRouter::log>, kUnlogged},
      {"POST", "/v1/ui", kAdmin, serve<&ApiRouter::web_ui_link>},

      // Applications. Events and metadata contain their data, so even reading needs their role.
      {"POST", "/v1/attach", kApplication, serve<&AttachApi::attach>},
      {"POST", "/v1/connect", kApplication, serve<&ApiRouter::connect>},
      {"POST", "/v1/served", kApplication, serve<&ApiRouter::report_served>},
      {"POST", "/v1/events", kApplication, serve<&ApiRouter::events>},
      {"POST", "/v1/metadata/get", kApplication, serve<&MetadataApi::get>},
      {"POST", "/v1/metadata/put", kApplication, serve<&MetadataApi::put>},
      {"POST", "/v1/metadata/del", kApplication, serve<&MetadataApi::del>},
      {"POST", "/v1/metadata/ls", kApplication, serve<&MetadataApi::list>},
      {"POST", "/v1/metadata/read", kApplication, serve<&MetadataApi::read>},
      {"POST", "/v1/metadata/publish", kApplication, serve<&MetadataApi::publish>},
      {"POST", "/v1/metadata/sync", kApplication, serve<&MetadataApi::sync>},

      // Gossip
      {"GET", "/v1/members", kReadOnly, serve<&ApiRouter::members>},
      {"GET", "/v1/members/", kReadOnly, serve<&ApiRouter::member>},
      {"POST", "/v1/tags", kApplication, serve<&ClusterApi::tags>},
      {"POST", "/v1/event", kApplication, serve<&ClusterApi::event>},
      {"POST", "/v1/query", kApplication, serve<&ClusterApi::query>},
      {"POST", "/v1/respond", kApplication, serve<&ClusterApi::respond>},

      // Election
      {"GET", "/v1/master", kReadOnly, serve<&MasterApi::show>},
      {"POST", "/v1/master/watch", kReadOnly, serve<&MasterApi::watch>},
      {"GET", "/v1/locks", kReadOnly, serve<&MasterApi::list_locks>},
      {"POST", "/v1/hub/promote", kAdmin, serve<&MasterApi::promote>},
      {"POST", "/v1/hub/demote", kAdmin, serve<&MasterApi::demote>},
      {"POST", "/v1/hub/recover", kAdmin, sign<admin::recover_election>},

      // This node
      {"POST", "/v1/config/reload", kAdmin, serve<&ApiRouter::reload>},
      {"POST", "/v1/key/rotate", kAdmin, serve<&ApiRouter::rotate_key>},
      {"POST", "/v1/hub/moved", kAdmin, serve<&ApiRouter::relocate_hubs>},
      {"POST", "/v1/down", kAdmin, serve<&ApiRouter::down>},
      {"POST", "/v1/leave", kAdmin, serve<&ApiRouter::leave>},
      {"POST", "/v1/forget", kAdmin, serve<&ApiRouter::forget>},
      {"GET", "/v1/routes", kReadOnly, serve<&RouteApi::list>},
      {"POST", "/v1/route/add", kAdmin, serve<&RouteApi::add_route>},
      {"POST", "/v1/route/accept", kAdmin, serve<&RouteApi::accept_route>},
      {"POST", "/v1/route/rm", kAdmin, serve<&RouteApi::remove_route>},

      // Membership
      {"GET", "/v1/nodes", kReadOnly, serve<&ApiRouter::nodes>},
      {"POST", "/v1/nodes/readmit", kAdmin, sign<admin::readmit>},
      {"POST", "/v1/nodes/tag", kAdmin, sign<admin::tag>},
      {"POST", "/v1/nodes/rename", kAdmin, sign<admin::rename>},
      {"GET", "/v1/invites", kAdmin, list<admin::list_invitations>, kUnlogged},
      {"POST", "/v1/invite", kAdmin, sign<admin::invite>},
      {"POST", "/v1/invite/cancel", kAdmin, sign<admin::cancel_invite>},
      {"POST", "/v1/wg/export", kAdmin, serve<&WgClientApi::add_client>},
      {"POST", "/v1/revoke", kAdmin, sign<admin::revoke>},
      {"POST", "/v1/revoke/plan", kAdmin, sign<admin::plan_revocation>, kUnlogged},
      {"POST", "/v1/retire", kAdmin, sign<admin::retire>},
      {"POST", "/v1/offboard", kAdmin, sign<admin::offboard>},
      {"GET", "/v1/level", kReadOnly, administer<&AdminApi::survey<admin::show_level>>},
      {"POST", "/v1/level/raise", kAdmin, sign<admin::raise_level>},

      // People's own devices
      {"POST", "/v1/enroll/devices", kEnroll, serve<&EnrollApi::list>, kUnlogged},
      {"POST", "/v1/enroll/token", kEnroll, serve<&EnrollApi::invite>},
      {"POST", "/v1/enroll/client", kEnroll, serve<&EnrollApi::add_client>},
      {"POST", "/v1/enroll/extend", kEnroll, serve<&EnrollApi::extend>},

      // Policy
      {"GET", "/v1/policy", kReadOnly, serve<&PolicyApi::show>},
      {"POST", "/v1/policy/diff", kReadOnly, serve<&PolicyApi::diff>},
      {"POST", "/v1/policy/test", kReadOnly, serve<&PolicyApi::test>},
      {"POST", "/v1/policy/apply", kAdmin, serve<&PolicyApi::apply>},
      {"POST", "/v1/policy/confirm", kAdmin, serve<&PolicyApi::confirm>},
      {"POST", "/v1/policy/rollback", kAdmin, serve<&PolicyApi::rollback>},

      // Admin keys
      {"GET", "/v1/admins", kAdmin, list<admin::list_admins>, kUnlogged},
      {"GET", "/v1/audit", kAdmin, list<admin::list_audit>, kUnlogged},
      {"GET", "/v1/audit/all", kAdmin, list<admin::list_full_audit>, kUnlogged},
      {"POST", "/v1/admin/add", kAdmin, administer<&AdminApi::create_key<admin::add_key>>},
      {"POST", "/v1/admin/rotate", kAdmin, administer<&AdminApi::create_key<admin::rotate_key>>},
      {"POST", "/v1/admin/remove", kAdmin, administer<&AdminApi::prepare<admin::remove_key>>},
      {"POST", "/v1/admin/publish", kAdmin, administer<&AdminApi::publish>},

      // A move of the key-value store is logged when it is planned, not for each page.
      {"POST", "/v1/kv/plan", kAdmin, sign<admin::plan_store_move>},
      {"POST", "/v1/kv/stop", kAdmin, sign<admin::stop_store>},
      {"POST", "/v1/kv/transfer", kAdmin, administer<&AdminApi::transfer>, kUnlogged},
      {"POST", "/v1/kv/start", kAdmin, sign<admin::start_store>},
      {"POST", "/v1/kv/abort", kAdmin, sign<admin::abort_store_move>},
      {"POST", "/v1/kv/reset-fence", kAdmin, sign<admin::sign_fence_reset>},
  };
  static_assert(local_api::are_disjoint(kRoutes));
  return kRoutes;
}

}  // namespace ginnel::daemon

#include "daemon/api_access.h"

#include <grp.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>

#include "base/printable.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::daemon {
namespace {

// A call that ends with a slash is a prefix. Calls in neither list require the admin role. Events
// and key-value entries contain application data, so reading them needs the application role.
constexpr std::string_view kReadOnlyCalls[] = {
    "GET /v1/policy",       "GET /v1/hubs",          "GET /v1/kind",    "GET /v1/locks",
    "GET /v1/map",          "GET /v1/master",        "GET /v1/members", "GET /v1/nodes",
    "GET /v1/peers",        "GET /v1/routes",        "GET /v1/status",  "GET /v1/why/",
    "POST /v1/policy/test", "POST /v1/master/watch", "POST /v1/wait",   "POST /v1/policy/diff",
    "GET /v1/resolve/"};
constexpr std::string_view kApplicationCalls[] = {
    "POST /v1/attach",    "POST /v1/connect", "POST /v1/event", "POST /v1/events",
    "POST /v1/metadata/", "POST /v1/ping",    "POST /v1/query", "POST /v1/respond",
    "POST /v1/served",    "POST /v1/tags"};

// These identify the object of an admin action. Other fields may hold secrets.
constexpr const char* kAuditedFields[] = {"peer", "name", "id", "range", "via", "owner"};
constexpr std::size_t kAuditTextBytesMax = 256;

ApiRole required_role(std::string_view call) {
  const auto matches = [&](std::string_view listed) {
    return listed.ends_with('/') ? call.starts_with(listed) : call == listed;
  };
  if (std::ranges::any_of(kReadOnlyCalls, matches)) return ApiRole::kReadOnly;
  return std::ranges::any_of(kApplicationCalls, matches) ? ApiRole::kApplication : ApiRole::kAdmin;
}

std::string group_key(ApiRole role) {
  if (role == ApiRole::kAdmin) return "control.admin_group";
  return role == ApiRole::kApplication ? "control.app_group" : "control.read_group";
}

void log_admin_action(uid_t uid, std::string text, const nlohmann::json& body) {
  for (const char* field : kAuditedFields) {
    const std::string value = string_at(body, field);
    if (!value.empty()) text.append(" ").append(field).append("=").append(value);
  }
  spdlog::info("admin action by uid {}: {}", uid, printable(text.substr(0, kAuditTextBytesMax)));
}

}  // namespace

ApiRoles::ApiRoles(const config::Config::Control& control) {
  grant(control.read_group, ApiRole::kReadOnly);
  grant(control.app_group, ApiRole::kApplication);
  grant(control.admin_group, ApiRole::kAdmin);
}

void ApiRoles::grant(const std::string& group_name, ApiRole role) {
  if (group_name.empty()) return;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): only the control thread looks up groups
  const group* entry = getgrnam(group_name.c_str());
  if (!entry)
    return spdlog::error("{}: no such group: {} [E_CONFIG_VALUE]", group_key(role), group_name);
  roles_[entry->gr_gid] = role;
}

ApiRole ApiRoles::role_of(const local_api::Request& request) const {
  if (request.uid == 0 || request.uid == geteuid()) return ApiRole::kAdmin;
  ApiRole out = ApiRole::kNone;
  for (const auto& [gid, role] : roles_) {
    if (std::ranges::count(request.groups, gid) > 0) out = std::max(out, role);
  }
  return out;
}

std::set<gid_t> ApiRoles::groups_with(ApiRole role) const {
  std::set<gid_t> out;
  for (const auto& [gid, granted] : roles_) {
    if (granted >= role) out.insert(gid);
  }
  return out;
}

Result<void, Error> authorize(ApiRole role, const local_api::Request& request,
                              const nlohmann::json& body) {
  const std::string call = request.method + " " + request.target;
  const ApiRole required = required_role(call);
  if (role < required) {
    return Fail(
        Error{Errc::kPermission,
              "uid " + std::to_string(request.uid) + " is not allowed to " + printable(call),
              "use sudo, or join the group named in " + group_key(required)});
  }
  // A move of the key-value store is logged when it is planned, not for each page.
  const bool is_unlogged =
      request.method == "GET" || request.target == "/v1/log" || request.target == "/v1/kv/transfer";
  if (required == ApiRole::kAdmin && !is_unlogged) log_admin_action(request.uid, call, body);
  return {};
}

}  // namespace ginnel::daemon

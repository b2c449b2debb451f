#include "daemon/api/api_access.h"

#include <grp.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>

#include "base/printable.h"
#include "io/blocking.h"
#include "local_api/doc/json_util.h"
#include "local_api/server/routing.h"

namespace ginnel::daemon {
namespace {

// These identify the object of an admin action. Other fields may hold secrets.
constexpr const char* kAuditedFields[] = {"peer", "name", "id", "range", "via", "owner"};
constexpr std::size_t kAuditTextBytesMax = 256;

std::string group_key(ApiRole role) {
  if (role == ApiRole::kAdmin) return "control.admin_group";
  if (role == ApiRole::kEnroll) return "control.enroll_group";
  return role == ApiRole::kApplication ? "control.app_group" : "control.read_group";
}

}  // namespace

void ApiGrant::add(ApiRole role) {
  if (role == ApiRole::kEnroll) {
    may_enroll_ = true;
  } else {
    ranked_ = std::max(ranked_, role);
  }
}

bool ApiGrant::allows(ApiRole required) const {
  if (required == ApiRole::kEnroll) return may_enroll_ || ranked_ == ApiRole::kAdmin;
  return ranked_ >= required;
}

ApiRoles::ApiRoles(const config::Config::Control& control) {
  grant(control.read_group, ApiRole::kReadOnly);
  grant(control.app_group, ApiRole::kApplication);
  grant(control.admin_group, ApiRole::kAdmin);
  grant(control.enroll_group, ApiRole::kEnroll);
}

void ApiRoles::grant(const std::string& group_name, ApiRole role) {
  if (group_name.empty()) return;
  io::assert_may_block("getgrnam");
  // NOLINTNEXTLINE(concurrency-mt-unsafe): groups are looked up only at startup
  const group* entry = getgrnam(group_name.c_str());
  if (!entry)
    return spdlog::error("{}: no such group: {} [E_CONFIG_VALUE]", group_key(role), group_name);
  roles_.emplace(entry->gr_gid, role);
}

ApiGrant ApiRoles::grant_of(const local_api::Request& request) const {
  if (request.uid == 0 || request.uid == geteuid()) return ApiGrant(ApiRole::kAdmin);
  ApiGrant out;
  for (const auto& [gid, role] : roles_) {
    if (std::ranges::count(request.groups, gid) > 0) out.add(role);
  }
  return out;
}

std::set<gid_t> ApiRoles::groups() const {
  std::set<gid_t> out;
  for (const auto& [gid, role] : roles_) out.insert(gid);
  return out;
}

Error missing_role_error(ApiRole required, const local_api::Request& request) {
  return {Errc::kPermission,
          "uid " + std::to_string(request.uid) + " is not allowed to " +
              local_api::request_line(request),
          "use sudo, or join the group named in " + group_key(required)};
}

void log_admin_action(const local_api::Request& request, const nlohmann::json& body) {
  std::string text = local_api::request_line(request);
  for (const char* field : kAuditedFields) {
    const std::string value = string_at(body, field);
    if (!value.empty()) text.append(" ").append(field).append("=").append(value);
  }
  spdlog::info("admin action by uid {}: {}", request.uid,
               printable(text.substr(0, kAuditTextBytesMax)));
}

}  // namespace ginnel::daemon

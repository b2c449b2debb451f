// Authorization for the local API. See "Access" in docs/reference/local-api.md.
#pragma once
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <set>

#include "config/config.h"
#include "local_api/server/message.h"

namespace ginnel::daemon {

// Each role includes those before it.
enum class ApiRole : std::uint8_t { kNone, kReadOnly, kApplication, kAdmin };

// Assigns roles to local users. Root and the daemon's user are always admins.
class ApiRoles {
 public:
  // Looks up the configured groups. An unknown group is logged and gets no role.
  explicit ApiRoles(const config::Config::Control& control);

  ApiRole role_of(const local_api::Request& request) const;
  // Returns the groups that have at least `role`.
  std::set<gid_t> groups_with(ApiRole role) const;

 private:
  void grant(const std::string& group_name, ApiRole role);

  std::map<gid_t, ApiRole> roles_;
};

// The kPermission error for a caller who lacks the role.
Error missing_role_error(ApiRole required, const local_api::Request& request);
void log_admin_action(const local_api::Request& request, const nlohmann::json& body);

}  // namespace ginnel::daemon

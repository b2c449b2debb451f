// Authorization for the local API. See "Access" in docs/reference/local-api.md.
#pragma once
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <set>

#include "config/config.h"
#include "local_api/server/message.h"

namespace ginnel::daemon {

// Each role up to kAdmin includes those before it. kEnroll includes no other, and only kAdmin
// includes it.
enum class ApiRole : std::uint8_t { kNone, kReadOnly, kApplication, kAdmin, kEnroll };

// The roles of one caller.
class ApiGrant {
 public:
  explicit ApiGrant(ApiRole role = ApiRole::kNone) { add(role); }

  void add(ApiRole role);
  bool allows(ApiRole required) const;

 private:
  ApiRole ranked_ = ApiRole::kNone;  // never kEnroll
  bool may_enroll_ = false;
};

// Assigns roles to local users. Root and the daemon's user are always admins.
class ApiRoles {
 public:
  // Looks up the configured groups. An unknown group is logged and gets no role.
  explicit ApiRoles(const config::Config::Control& control);

  ApiGrant grant_of(const local_api::Request& request) const;
  // Returns the groups that have any role.
  std::set<gid_t> groups() const;

 private:
  void grant(const std::string& group_name, ApiRole role);

  std::multimap<gid_t, ApiRole> roles_;
};

// The kPermission error for a caller who lacks the role.
Error missing_role_error(ApiRole required, const local_api::Request& request);
void log_admin_action(const local_api::Request& request, const nlohmann::json& body);

}  // namespace ginnel::daemon

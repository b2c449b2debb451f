#include "daemon/web_ui/access_policy.h"

#include <algorithm>

#include "base/host_port.h"

namespace ginnel::web_ui {
namespace {

std::string canonical(std::string name) {
  if (name.ends_with('.')) name.pop_back();
  for (char& c : name) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return name;
}

// Prevents DNS rebinding: an attacker can point a name at our address, but the browser still sends
// that name in Host.
bool is_allowed_host(const std::string& header, const std::vector<std::string>& names) {
  if (header.empty()) return true;  // not a browser
  const auto host = HostPort::parse(header);
  if (!host) return false;
  const std::string name = canonical(host->host);
  return host->address() || name == "localhost" || std::ranges::count(names, name, canonical) > 0;
}

std::string config_hint(const std::string& key, const std::string& value) {
  return "The node's administrator can add it to " + key + ":\n\n  ginnel config set " + key +
         " '[\"" + value + "\"]'\n  ginnel config reload\n";
}

std::string forbidden_text(uid_t user) {
  if (user == local_api::kUnknownUser) {
    return "Access denied: cannot determine your user ID. The value \"*\" allows all users.\n" +
           config_hint("http.users", "*");
  }
  const std::string uid = std::to_string(user);
  return "Access denied for user ID " + uid + ".\n" + config_hint("http.users", uid);
}

}  // namespace

bool is_admin_path(std::string_view path) { return path == "/v1/policy" || path == "/v1/audit"; }

std::optional<Rejection> AccessPolicy::check(const local_api::Request& request) const {
  if (!is_allowed_host(request.host, names)) {
    return Rejection{421, "This hostname is not allowed. An IP address always works.\n" +
                              config_hint("http.names", "NAME")};
  }
  if (users && !users->contains(request.uid)) return Rejection{403, forbidden_text(request.uid)};
  if (request.method != "GET" && request.method != "HEAD")
    return Rejection{405, "Only GET and HEAD are allowed here.\n"};
  // A name in Host suggests a reverse proxy, whose user says nothing about its clients.
  const bool is_admin = admins.contains(request.uid) && is_allowed_host(request.host, {});
  if (!is_admin && is_admin_path(request.target.substr(0, request.target.find('?'))))
    return Rejection{403, "Only local admins may read this; see control.admin_group.\n"};
  return std::nullopt;
}

}  // namespace ginnel::web_ui

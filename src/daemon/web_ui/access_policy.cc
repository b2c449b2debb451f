#include "daemon/web_ui/access_policy.h"

#include <algorithm>

#include "base/host_port.h"
#include "crypto/keys.h"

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

// Removes the token from `path` and returns it.
std::string take_token(std::string& path) {
  const std::size_t end = path.find('/', kTokenPrefix.size());
  if (!path.starts_with(kTokenPrefix) || end == path.npos) return "";
  std::string token = path.substr(kTokenPrefix.size(), end - kTokenPrefix.size());
  path.erase(0, end);
  return token;
}

}  // namespace

bool is_admin_path(std::string_view path) { return path == "/v1/policy" || path == "/v1/audit"; }

Result<std::string, Rejection> AccessPolicy::check(const local_api::Request& request) const {
  if (!is_allowed_host(request.host, names))
    return Fail(Rejection{421, "Use an IP address, or add this hostname to http.names.\n"});
  if (request.method != "GET" && request.method != "HEAD")
    return Fail(Rejection{405, "Only GET and HEAD are allowed here.\n"});
  std::string path = request.target.substr(0, request.target.find('?'));
  const std::string given = take_token(path);
  const bool is_admin =
      !token.empty() && crypto::equal_constant_time(bytes_of(given), bytes_of(token));
  if (is_admin || (is_public && !is_admin_path(path))) return path;
  if (has_public_metrics && path == "/metrics") return path;
  return Fail(
      Rejection{403,
                "Open the URL that `sudo ginnel status --ui` prints.\n"
                "To show the status and metrics to everyone, see `ginnel help http.public`.\n"});
}

}  // namespace ginnel::web_ui

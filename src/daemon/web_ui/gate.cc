#include "daemon/web_ui/gate.h"

#include <algorithm>

#include "base/host_port.h"

namespace ginnel::page {
namespace {

std::string canonical(std::string name) {
  if (name.ends_with('.')) name.pop_back();
  for (char& c : name) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return name;
}

// A foreign web site can point its name at our address (DNS rebinding), and then read our answers
// as its own. But the browser still sends that name.
bool is_our_host(const std::string& header, const std::vector<std::string>& names) {
  if (header.empty()) return true;  // no browser leaves it out
  const auto host = HostPort::parse(header);
  if (!host) return false;
  const std::string name = canonical(host->host);
  return host->address() || name == "localhost" || std::ranges::count(names, name, canonical) > 0;
}

std::string how_to_add(const std::string& key, const std::string& value) {
  return "The owner of the node can add it to " + key + ":\n\n  ginnel config set " + key +
         " '[\"" + value + "\"]'\n  ginnel config reload\n";
}

std::string not_for(uid_t user) {
  if (user == control_api::kUnknownUser) {
    return "This Ginnel node cannot tell which user you are. \"*\" stands for all users.\n" +
           how_to_add("http.users", "*");
  }
  const std::string number = std::to_string(user);
  return "This Ginnel node does not show itself to your user, number " + number + ".\n" +
         how_to_add("http.users", number);
}

}  // namespace

std::optional<Refusal> Gate::refusal(const control_api::Request& request) const {
  if (!is_our_host(request.host, names)) {
    return Refusal{421, "The host name in this URL is not known here; an address always works.\n" +
                            how_to_add("http.names", "NAME")};
  }
  if (users && !users->contains(request.uid)) return Refusal{403, not_for(request.uid)};
  if (request.method != "GET" && request.method != "HEAD")
    return Refusal{405, "Only GET and HEAD are allowed here.\n"};
  return std::nullopt;
}

}  // namespace ginnel::page

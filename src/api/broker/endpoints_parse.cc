// Does not depend on the node, so that a fuzz target can link it alone.
#include <sstream>

#include "api/broker/endpoints.h"
#include "base/address.h"

namespace ginnel::broker {

PeerEndpoints parse_endpoints(ConstBytes reply) {
  constexpr std::size_t kReplyBytesMax = std::size_t{64} << 10;
  PeerEndpoints out;
  std::istringstream lines{std::string(as_string_view(reply).substr(0, kReplyBytesMax))};
  for (std::string line; std::getline(lines, line) && !lines.eof();) {
    const auto endpoint = Endpoint::parse(line.substr(line.find(' ') + 1));
    if (!endpoint) continue;
    if (line.starts_with("public ")) out.public_addresses.push_back(endpoint->text());
    if (line.starts_with("lan ")) out.lan_addresses.push_back(endpoint->text());
  }
  return out;
}

}  // namespace ginnel::broker

#include "api/broker/endpoints.h"

#include <sstream>

#include "node/endpoints/local_endpoints.h"

namespace ginnel::broker {

std::string describe_endpoints(const node::LocalEndpoints& local) {
  std::string out;
  for (const path::Candidate& candidate : local.candidates()) {
    if (candidate.kind != path::CandidateKind::kHost)
      out += "public " + candidate.endpoint.text() + "\n";
  }
  for (const Address& address : local.addresses()) {
    if (!local.is_in_overlay(address))
      out += "lan " + Endpoint{address, local.port()}.text() + "\n";
  }
  return out;
}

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

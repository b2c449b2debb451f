#include "api/broker/endpoints.h"

#include "node/paths/endpoints/local_endpoints.h"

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

}  // namespace ginnel::broker

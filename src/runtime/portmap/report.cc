#include "runtime/portmap/report.h"

#include "proto/portmap/mapper.h"

namespace ginnel::portmap {
namespace {

std::string name_of(Protocol protocol) {
  constexpr std::array kNames = {"PCP", "NAT-PMP", "UPnP"};
  return kNames[static_cast<std::size_t>(protocol)];
}

Report lease_report(const std::string& router, const Lease& lease) {
  Report out{"mapped", "", lease.external.text(), name_of(lease.protocol)};
  out.text = router + " forwards " + out.external + " to this node, by " + out.protocol;
  if (lease.external.address.is_private()) {
    out.state = "double-nat";
    out.text += "; that is a private address, so it helps only behind the same outer NAT";
  }
  return out;
}

Report verdict(const std::string& router, const Status& status) {
  if (status.lease) return lease_report(router, *status.lease);
  if (!status.is_settled) return {"searching", router + " is being asked for a port"};
  if (!status.refusal.empty()) return {"refused", router + " forwards no port: " + status.refusal};
  if (status.offers.empty()) return {"silent", router + " does not answer PCP, NAT-PMP or UPnP"};
  return {"offered", router + " answers " + name_of(*status.offers.begin()) +
                         "; the node will ask it for a port when it runs"};
}

}  // namespace

Report report_of(const Mapper& mapper) {
  const std::string router = mapper.lan().router.text();
  Report out = verdict("the router " + router, mapper.status());
  out.router = router;
  for (const Protocol protocol : mapper.status().offers) out.offers.push_back(name_of(protocol));
  return out;
}

}  // namespace ginnel::portmap

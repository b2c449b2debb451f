#include "proto/stun/nat_classifier.h"

#include <algorithm>

namespace ginnel::stun {

void NatClassifier::reset() {
  responses_.clear();
  change_port_.reset();
}

void NatClassifier::set_local_addresses(std::vector<Address> addresses, std::uint16_t port) {
  local_addresses_ = std::move(addresses);
  local_port_ = port;
}

void NatClassifier::record_mapped(const Endpoint& server, const Endpoint& mapped) {
  if (responses_.size() >= kServersMax && !responses_.contains(server)) return;
  responses_[server] = mapped;
}

std::vector<Endpoint> NatClassifier::mapped() const {
  std::vector<Endpoint> out;
  for (const auto& [server, mapped] : responses_) {
    if (std::ranges::find(out, mapped) == out.end()) out.push_back(mapped);
  }
  return out;
}

// Two ports of one server reveal port dependence; two servers reveal address dependence. If only
// the latter is known, assume the stricter class. IPv4 and IPv6 are compared separately.
Mapping NatClassifier::mapping() const {
  bool compared = false;
  bool ports_differ = false;
  bool ports_same = false;
  bool addresses_differ = false;
  bool translated = false;
  // A server on this side of the NAT would make any mapping look address-dependent.
  auto responses = responses_;
  if (std::ranges::any_of(mapped(), is_public_v4, &Endpoint::address))
    std::erase_if(responses, [](const auto& entry) { return entry.second.address.is_private(); });
  for (auto a = responses.begin(); a != responses.end(); ++a) {
    const bool is_local =
        std::ranges::find(local_addresses_, a->second.address) != local_addresses_.end();
    translated = translated || !is_local || a->second.port != local_port_;
    for (auto b = std::next(a); b != responses.end(); ++b) {
      if (a->first.address.is_v4() != b->first.address.is_v4()) continue;
      compared = true;
      const bool differ = a->second != b->second;
      const bool same_server = a->first.address == b->first.address;
      ports_differ = ports_differ || (same_server && differ);
      ports_same = ports_same || (same_server && !differ);
      addresses_differ = addresses_differ || (!same_server && differ);
    }
  }
  if (!responses_.empty() && !translated) return Mapping::kNone;
  if (!compared) return Mapping::kUnknown;
  if (ports_differ) return Mapping::kApdm;
  if (addresses_differ) return ports_same ? Mapping::kAdm : Mapping::kApdm;
  return Mapping::kEim;
}

// A change-port response only rules out port dependence.
Filtering NatClassifier::filtering() const {
  return change_port_ == false ? Filtering::kApdf : Filtering::kUnknown;
}

}  // namespace ginnel::stun

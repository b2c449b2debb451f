// Classifies the NAT in front of one socket from STUN responses (RFC 5780 section 4, using an
// alternate port instead of an alternate address).
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "base/address.h"
#include "proto/stun/nat_class.h"

namespace ginnel::stun {

class NatClassifier {
 public:
  // Further servers are ignored; three suffice for classification.
  static constexpr std::size_t kServersMax = 16;

  // Discards all measurements. Call after a network change.
  void reset();
  void set_local_addresses(std::vector<Address> addresses, std::uint16_t port);
  // Records the reflexive endpoint reported by `server`, replacing any earlier one.
  void record_mapped(const Endpoint& server, const Endpoint& mapped);
  // Records the result of a change-port test. Run it before sending to the probe port, which would
  // open the NAT's filter. One response is conclusive, whereas a timeout may only mean that a
  // server is down.
  void record_change_port(bool received) { change_port_ = change_port_ == true || received; }

  NatClass classify() const { return {mapping(), filtering()}; }
  // Returns the distinct reflexive endpoints, ordered by server.
  std::vector<Endpoint> mapped() const;

 private:
  Mapping mapping() const;
  Filtering filtering() const;

  std::map<Endpoint, Endpoint> responses_;  // server -> reflexive endpoint
  std::vector<Address> local_addresses_;
  std::uint16_t local_port_ = 0;
  std::optional<bool> change_port_;
};

}  // namespace ginnel::stun

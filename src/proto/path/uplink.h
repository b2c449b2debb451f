// An uplink is an interface with a default route.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/instant.h"

namespace ginnel::path {

struct Uplink {
  std::string name;
  // The addresses of each family that has a default route here, preferred source first. The driver
  // sends a datagram through the uplink that has its source address.
  std::vector<Address> addresses;
  bool is_metered = false;

  // Returns nullopt if the uplink does not serve the family of `to`.
  std::optional<Address> source_for(const Address& to) const {
    for (const Address& address : addresses) {
      if (address.is_v4() == to.is_v4()) return address;
    }
    return std::nullopt;
  }
  friend bool operator==(const Uplink&, const Uplink&) = default;
};

struct UplinkStatus {
  Uplink uplink;
  bool is_selected = false;
  std::optional<bool> is_alive;  // nullopt if it has not been probed
  std::optional<Nanoseconds> rtt;
  std::optional<double> loss;  // per round trip, 0 to 1
  std::string reason;          // why it is or is not selected
};

}  // namespace ginnel::path

// Checks that the network survives the loss of any one machine: only the network key renews hubs,
// so it should be on two machines, or in a safe.
#pragma once
#include <string>
#include <vector>

#include "daemon/diagnostics/check.h"
#include "runtime/identity_store/places.h"

namespace ginnel::host {

struct KeyPlaces {
  bool concerns_us = false;         // this node is a hub of a network with tokens
  bool is_here = false;             // this machine holds the key
  bool is_copied = false;           // `key export` has written a copy here
  std::vector<std::string> others;  // the names of the other hubs that hold it
};

KeyPlaces read_key_places(const identity::Places& places);
Check check_network_key(const KeyPlaces& found);

}  // namespace ginnel::host

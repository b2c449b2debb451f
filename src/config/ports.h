// Listen port selection and related user hints.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>

#include "config/config.h"

namespace ginnel::config {

// Returns node.listen if set, otherwise the port of hub.public (default 7700) or node.public.
// Returns nullopt for a peer that uses the port saved in its state.
std::optional<Endpoint> listen_address(const Config& config);

// Describes the required port forwarding if hub.public differs from the listen port.
std::optional<std::string> port_forwarding_hint(const Config& config);

// Returns true for a hub without hub.public, which cannot issue usable tokens. Shared-secret
// networks are exempt, since peers configure their hubs.
bool is_missing_public_address(const Config& config);
Error missing_public_address_error();

// Describes any remaining setup before other nodes can use this hub.
std::optional<Error> hub_setup_hint(const Config& config);

// Add hub-specific advice to a kPortBusy error.
Error add_port_hint(Error error, const Config& config);
Error add_probe_port_hint(Error error, const Config& config);

}  // namespace ginnel::config

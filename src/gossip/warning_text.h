// Describes the events that point to a mistake in a cluster's configuration.
#pragma once
#include <optional>
#include <string>

#include "proto/swim/swim.h"

namespace ginnel::gossip {

// Returns a printable line, or nullopt for any other event.
std::optional<std::string> warning_text(const swim::Event& event, const swim::Swim& swim);

}  // namespace ginnel::gossip

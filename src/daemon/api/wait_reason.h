// Progress notes that explain why a command is blocked.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>

#include "base/instant.h"

namespace ginnel::node {
class Node;
}

namespace ginnel::daemon {

// How long a command may block before the reason is reported.
inline constexpr Nanoseconds kWaitNoticeDelay = 1s;

// Returns why a call to `peer` cannot succeed yet (for example "bob is down"), if known.
std::optional<std::string> wait_reason(const node::Node& node, Instant now, std::string_view peer);

// Formats a note such as "REASON; waiting 10 s".
std::string waiting_text(const std::string& reason, Nanoseconds remaining);

}  // namespace ginnel::daemon

// Looks up command-line arguments in the daemon's peer list.
#pragma once
#include <string_view>

#include "cli/command.h"
#include "local_api/doc/status.h"

namespace ginnel::cli {

// Returns null if no peer matches.
const doc::Peer* find_peer(const doc::Status& status, std::string_view name);
// Returns every match. Names can collide in a shared-secret network.
std::vector<const doc::Peer*> find_peers(const doc::Status& status, std::string_view name);

// Makes the daemon's status list `name`, which it may not in a large network.
void look_up_peer(const Context& context, const Arguments& arguments, std::string_view name);
// Returns false if the daemon does not respond.
bool is_known_peer(const Context& context, const Arguments& arguments, std::string_view name);
// Returns true if the policy has a service of this name.
bool is_service(const Context& context, const Arguments& arguments, std::string_view name);

// What the daemon knows about a PEER argument.
struct Resolution {
  Result<Id, Error> id;
  Nanoseconds timeout;      // how long an unknown name is worth waiting for
  std::string wait_reason;  // why a call cannot succeed yet, or empty
};
// Errors: those of call_daemon().
Result<Resolution, Error> resolve_peer(const Context& context, const Arguments& arguments,
                                       std::string_view name);
// Prints the reason, if there is one, why a call may take up to `timeout`.
void print_wait_reason(const Context& context, const Arguments& arguments,
                       const Resolution& resolution, Nanoseconds timeout);
std::string no_listener_note(const std::string& peer, const std::string& channel);

}  // namespace ginnel::cli

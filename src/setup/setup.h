// Node creation, as used by `ginnel init` and `ginnel join`. All functions block. Not thread-safe.
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "runtime/engine/startup_state.h"

namespace ginnel::setup {

// The identity that `init` and `join` print.
struct NodeSummary {
  Id id;
  std::string name;
  std::string network;
  std::vector<std::string> addresses;  // overlay addresses, IPv4 first, no prefix length
  std::optional<Error> setup_hint{};   // what the user still has to do
  bool changed = true;                 // false if the node already existed as requested
};

// The error for trying to turn a peer into a hub, prefixed with `context`.
Error not_a_hub_error(const std::string& context);

struct InitOptions {
  store::StatePaths paths;
  bool hub = false;
  std::string network;  // default: derived from the network ID
  std::string name;     // default: node.name, then the host name
  std::optional<Endpoint> listen;
  std::string public_address;  // comma-separated "HOST:PORT" list; optional
  std::optional<Prefix> cidr;
  // If set, this node is a peer that keeps the network's keys, and the file is created for the
  // first hub, which has `hub_name` and `public_address`.
  std::filesystem::path first_hub_file{};
  std::string hub_name{};
};
// Creates an identity and, if missing, ginnel.toml. Leaves an existing node unchanged. If
// network.secret_file is set, the node joins that secret's network. Errors: kUsage, kPermission,
// kExists, kFile, kKeyUnreadable, kKeyFileMode, kSecretWeak, kConfig*.
Result<NodeSummary, Error> init_node(const InitOptions& options);
// Whether `text` is from InitOptions::first_hub_file, as opposed to a backup.
bool is_first_hub_file(std::string_view text);
// Creates the hub of such a file. Fails like init_node().
Result<NodeSummary, Error> init_first_hub(const store::StatePaths& paths, std::string_view text);

struct JoinOptions {
  store::StatePaths paths;
  Result<std::string, Error> token = std::string();  // an error is ignored if already enrolled
  std::string name;                                  // default: the host name
  bool no_tun = false;
  Nanoseconds timeout = 15s;
  bool hub = false;
  std::optional<Endpoint> listen;
  std::string public_address;  // comma-separated "HOST:PORT" list; optional
  bool new_identity = false;   // replace a duplicated or revoked identity
  bool running = false;        // this node's daemon is running
  std::function<void(const std::string&)> on_progress{};  // user-facing messages
  bool only_if_needed = false;            // contact no hub while the certificate is valid
  std::stop_token stop{};                 // see RedeemRequest
  std::vector<config::HubAddress> via{};  // hubs to try besides the token's and network.hubs
};
// Converts addresses for JoinOptions::via. Errors: kUsage, whose text starts with `option`.
Result<std::vector<config::HubAddress>, Error> parse_via(const std::vector<std::string>& addresses,
                                                         const std::string& option);
// Redeems the token and writes the state directory. New keys are persisted before contacting a hub,
// and retained if none responds, since the token may already be bound to them. Other errors roll
// back. An enrolled node stays enrolled regardless of the token, unless it was revoked, and its
// ginnel.toml is updated to match the options.
//
// Errors: kToken*, kHubUnreachable, kCancelled, kNameTaken, kPermission, kFile, kUsage (joining as
// a peer with [hub] configured), kSharedSecret (secret_file is configured).
Result<NodeSummary, Error> join_node(const JoinOptions& options);

// Whether the token is from `invite --ephemeral`, and so needs join_ephemeral() instead.
bool is_ephemeral_token(std::string_view text);

// Enrolls a new identity with an ephemeral token, keeping it only in memory. Reads ginnel.toml if
// it exists, and writes nothing. Errors: those of join_node(), kConfig*.
Result<runtime::StartupState, Error> join_ephemeral(const JoinOptions& options,
                                                    const config::GetEnvironment& get_environment);
// Like join_ephemeral(), but first reserves `options.paths.socket` with a lock file next to it.
// Also fails with kAlreadyRunning.
Result<runtime::StartupState, Error> join_ephemeral_with_socket(
    const JoinOptions& options, const config::GetEnvironment& get_environment);

// Removes the hubs that join added to ginnel.toml, so the node can join another network.
// Hand-written entries (those without a key) are preserved. Errors: kFile, kPermission.
Result<void, Error> forget_network(const store::StatePaths& paths);

// Returns the name that would remain reserved if the state were erased without deregistering, or
// nullopt for the first hub and in shared-secret networks.
std::optional<std::string> reserved_name(const store::StatePaths& paths);

}  // namespace ginnel::setup

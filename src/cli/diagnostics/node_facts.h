// A node's configuration, identity and hubs, read from disk without contacting the daemon.
// Collecting them may block on DNS.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/config_file.h"
#include "runtime/tcp_transport/dial_planner.h"
#include "setup/keys.h"
#include "store/enrollment.h"
#include "store/state_paths.h"

namespace ginnel::diagnostics {

// Another hub and its resolved addresses.
struct KnownHub {
  std::string name;  // from its certificate, or the configured address
  std::vector<std::string> texts;
  std::vector<Endpoint> endpoints;  // empty if resolution failed
  bool is_online = false;           // known only for a daemon's hubs
};

struct InsecureFile {
  std::filesystem::path path;
  unsigned mode = 0;
  unsigned expected_mode = 0;
};

struct NodeFacts {
  std::vector<Endpoint> public_endpoints;  // the first entry of hub.public, resolved
  config::Config config;                   // defaults if the file is invalid or missing
  std::optional<Error> config_error;       // unset if valid or missing
  std::optional<Error> identity_error;     // unset if readable or missing
  bool joined = false;
  bool hub = false;
  setup::HeldKeys keys;
  std::string device = "ginnel0";          // the TUN device that the node last used
  bool opens_firewall_by_default = false;  // as for an ephemeral node
  std::string unblock_command;  // set if the internet is blocked while there is no tunnel
  std::optional<Error> foreign_kill_switch;
  std::optional<Prefix> cidr;               // overlay range; unset before joining
  std::vector<std::string> addresses;       // overlay addresses
  std::optional<std::uint16_t> saved_port;  // the port a peer last used
  std::vector<KnownHub> hubs;
  std::set<std::string> joined_at;  // stored addresses that the hubs' records have superseded
  tcp_transport::DialPlanner tcp;   // for dialing the hubs
  std::vector<InsecureFile> insecure_files;  // accessible to other users
};

NodeFacts read_node_facts(const store::StatePaths& paths,
                          const config::GetEnvironment& get_environment);

// Removes group and other permissions. Errors: kPermission, kFile.
Result<void, Error> restrict_permissions(const InsecureFile& file);

// Adds the hubs of a running daemon, each with the one endpoint that it uses.
void add_daemon_hubs(NodeFacts& facts, const std::vector<KnownHub>& of_daemon);

}  // namespace ginnel::diagnostics

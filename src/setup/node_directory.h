// Reads and writes a node's identity and ginnel.toml for `init` and `join`.
#pragma once
#include "config/config.h"
#include "node/core/identity/local_identity.h"
#include "proto/wire/identity.h"
#include "proto/wire/shared_secret.h"
#include "setup/setup.h"
#include "store/enrollment.h"

namespace ginnel::setup {

// The existing contents. Any part may be missing.
struct NodeDirectory {
  std::string text;  // of ginnel.toml
  config::Config config;
  std::optional<wire::SharedSecretKeys> secret_network;  // from network.secret_file
  std::optional<store::Identity> identity;
};
// Errors: kConfig*, kFile, kPermission, kKeyUnreadable, kKeyFileMode, kSecretWeak.
Result<NodeDirectory, Error> read_node_directory(const store::StatePaths& paths);

// A key of ginnel.toml, with its value as TOML.
struct ConfigEntry {
  std::string path;
  std::string literal;
};
ConfigEntry string_entry(std::string path, const std::string& text);
// Formats a TOML array.
std::string list_literal(const std::vector<std::string>& items);
// Returns the entries for the flags shared by init and join.
std::vector<ConfigEntry> common_entries(const NodeDirectory& existing, const std::string& name,
                                        const std::optional<Endpoint>& listen,
                                        const std::string& public_address);
// Errors: kConfigSyntax.
Result<std::string, Error> with_entries(std::string text, const std::vector<ConfigEntry>& entries,
                                        const store::StatePaths& paths);
std::string with_hub_section(std::string text, bool hub);

// `founder` is set for the first hub of a new network, and for the node that has its keys. Errors:
// kFile, kPermission.
Result<NodeSummary, Error> write_node_directory(const store::StatePaths& paths,
                                                const store::Identity& identity,
                                                const std::string& config_text,
                                                const node::LocalIdentity* founder = nullptr);

// Returns `name` if set, else node.name, else default_node_name().
Result<std::string, Error> choose_node_name(std::string name, const config::Config& config);
NodeSummary summarize_identity(const store::Identity& identity);
// Errors: kInternal.
Result<Rng, Error> kernel_rng();

}  // namespace ginnel::setup

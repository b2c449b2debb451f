// `ginnel init`: creates a network, or a node in a shared-secret network.
#include "crypto/sign.h"
#include "io/clock.h"
#include "node/identity/bootstrap.h"
#include "proto/wire/network_defaults.h"
#include "runtime/config/ports.h"
#include "runtime/config/values.h"
#include "runtime/engine/host_network.h"
#include "runtime/setup/node_directory.h"

namespace ginnel::runtime {
namespace {

using store::Identity;

// If all ranges conflict, the first is used and this host gets only IPv6.
constexpr std::uint32_t kRangesTried = 16;

// Nodes that share a secret must agree on the range, so they ignore local conflicts.
Prefix pick_free_range(const store::Enrollment& enrollment) {
  const auto host = read_host_network();
  for (std::uint32_t n = 0; host && !enrollment.uses_shared_secret && n < kRangesTried; ++n) {
    const Prefix range = wire::default_range(enrollment.network, n);
    if (!io::find_range_conflict(range, host->interfaces, host->addresses, host->routes))
      return range;
  }
  return wire::default_range(enrollment.network, 0);
}

node::LocalIdentity generate_keys(Role role, const NodeDirectory& existing, Rng& rng) {
  const auto& shared = existing.secret_network;
  auto root_key = shared ? shared->key.clone() : crypto::NetworkSecret::generate(rng);
  node::LocalIdentity out = node::make_identity(role, crypto::derive_public_key(root_key), rng);
  out.root_key = std::move(root_key);
  if (!shared) out.admin_key = records::SigningKey::generate(rng);
  return out;
}

Result<Identity, Error> create_identity(const InitOptions& options, const NodeDirectory& existing,
                                        const node::LocalIdentity& keys) {
  Identity out{keys.identity.clone(), keys.session.clone(), {}};
  auto& enrollment = out.enrollment;
  enrollment.role = keys.role;
  enrollment.uses_shared_secret = existing.secret_network.has_value();
  enrollment.network = keys.network;
  enrollment.network_name =
      options.network.empty() ? wire::default_name(enrollment.network) : options.network;
  auto name = choose_node_name(options.name, existing.config);
  if (!name) return Fail(name.error());
  enrollment.name = *std::move(name);
  enrollment.cidr = options.cidr                   ? *options.cidr
                    : existing.config.network.cidr ? *existing.config.network.cidr
                                                   : pick_free_range(enrollment);
  auto chain = node::certify_directly(
      keys, {enrollment.name, enrollment.cidr, enrollment.network_name}, io::wall());
  if (!chain)
    return Fail(Error{Errc::kUsage, "init: the name or the address range is invalid",
                      "ginnel init --help"});
  enrollment.chain = *std::move(chain);
  return out;
}

// Rejects flags that contradict the existing node instead of silently ignoring them.
Result<void, Error> check_flags_match(const InitOptions& options, const NodeDirectory& existing) {
  const config::Config& config = existing.config;
  const auto conflict = [](const char* flag, const char* key, const std::string& value) {
    return Fail(
        Error{Errc::kExists,
              std::string("init: this node already exists, and ") + flag + " would change it",
              std::string("ginnel config set ") + key + " " + value});
  };
  if (existing.identity->enrollment.role == Role::kPeer &&
      (options.hub || !options.public_address.empty()))
    return Fail(not_a_hub_error("init"));
  const store::Enrollment& enrollment = existing.identity->enrollment;
  if ((!options.network.empty() && options.network != enrollment.network_name) ||
      (options.cidr && *options.cidr != enrollment.cidr)) {
    return Fail(Error{Errc::kExists,
                      "init: this node already belongs to the network " + enrollment.network_name +
                          " (" + enrollment.cidr.text() + ")",
                      "omit --network and --cidr, or choose another directory with --dir"});
  }
  const bool same_address =
      config.hub &&
      options.public_address == config::format_hub_addresses(config.hub->public_addresses);
  if (!options.public_address.empty() && !same_address)
    return conflict("--public", "hub.public", options.public_address);
  if (options.listen && options.listen != config.node.listen)
    return conflict("--listen", "node.listen", options.listen->text());
  return {};
}

}  // namespace

Result<NodeSummary, Error> init_node(const InitOptions& options) {
  const auto existing = read_node_directory(options.paths);
  if (!existing) return Fail(existing.error());
  if (existing->identity) {
    if (auto same = check_flags_match(options, *existing); !same) return Fail(same.error());
    NodeSummary summary = summarize_identity(*existing->identity);
    summary.setup_hint = config::hub_setup_hint(existing->config);
    summary.changed = false;
    return summary;
  }
  if (!options.hub && !existing->config.hub && !existing->secret_network) {
    return Fail(Error{
        Errc::kUsage, "init: --hub is required to create a network",
        "ginnel init --hub to create a network, or ginnel join --token-file FILE to join one"});
  }
  auto rng = kernel_rng();
  if (!rng) return Fail(rng.error());
  const bool hub = options.hub || existing->config.hub;
  const node::LocalIdentity keys = generate_keys(hub ? Role::kHub : Role::kPeer, *existing, *rng);
  const auto identity = create_identity(options, *existing, keys);
  if (!identity) return Fail(identity.error());
  auto entries =
      common_entries(*existing, identity->enrollment.name, options.listen, options.public_address);
  if (options.cidr) entries.push_back(string_entry("network.cidr", options.cidr->text()));
  const auto text = with_entries(existing->text, entries, options.paths);
  if (!text) return Fail(text.error());
  return write_node_directory(options.paths, *identity, with_hub_section(*text, hub),
                              keys.admin_key ? &keys : nullptr);
}

}  // namespace ginnel::runtime

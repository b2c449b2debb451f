// `ginnel init`: creates a network, or a node in a shared-secret network.
#include <ginnel/remedy.h>

#include "base/host_port.h"
#include "base/problem_ids.h"
#include "config/ports.h"
#include "config/values.h"
#include "crypto/base64.h"
#include "crypto/sign.h"
#include "io/as_invoker.h"
#include "io/clock.h"
#include "node/core/identity/bootstrap.h"
#include "proto/records/codec.h"
#include "proto/wire/network_defaults.h"
#include "runtime/engine/host_network.h"
#include "runtime/engine/hub_sources.h"
#include "setup/keys.h"
#include "setup/node_directory.h"

namespace ginnel::setup {
namespace {

using store::Identity;

// If all ranges conflict, the first is used and this host gets only IPv6.
constexpr std::uint32_t kRangesTried = 16;

constexpr std::string_view kFirstHubPrefix = "ginnel-first-hub-";

// In base64, after kFirstHubPrefix.
struct FirstHubFile {
  ByteVector identity;
  ByteVector session;
  ByteVector certificate;
  std::string public_address;
  static auto fields(auto& x) {
    return std::tie(x.identity, x.session, x.certificate, x.public_address);
  }
};

// Nodes that share a secret must agree on the range, so they ignore local conflicts.
Prefix pick_free_range(const crypto::NetworkPublic& network, bool uses_shared_secret) {
  const auto host = runtime::read_host_network();
  for (std::uint32_t n = 0; host && !uses_shared_secret && n < kRangesTried; ++n) {
    const Prefix range = wire::default_range(network, n);
    if (!io::find_range_conflict(range, host->interfaces, host->addresses, host->routes))
      return range;
  }
  return wire::default_range(network, 0);
}

node::LocalIdentity generate_keys(Role role, const NodeDirectory& existing, Rng& rng) {
  const auto& shared = existing.secret_network;
  auto root_key = shared ? shared->key.clone() : crypto::NetworkSecret::generate(rng);
  node::LocalIdentity out = node::make_identity(role, crypto::derive_public_key(root_key), rng);
  out.root_key = std::move(root_key);
  if (!shared) out.admin_key = records::SigningKey::generate(rng);
  return out;
}

Result<node::CreateNetworkOptions, Error> choose_settings(const InitOptions& options,
                                                          const NodeDirectory& existing,
                                                          const crypto::NetworkPublic& network) {
  auto name = choose_node_name(options.name, existing.config);
  if (!name) return Fail(name.error());
  const auto range = options.cidr ? options.cidr : existing.config.network.cidr;
  return node::CreateNetworkOptions{
      *std::move(name),
      range ? *range : pick_free_range(network, existing.secret_network.has_value()),
      options.network.empty() ? wire::default_name(network) : options.network};
}

Error invalid_settings_error() {
  return {Errc::kUsage, "init: the name or the address range is invalid",
          hints::kCheckNetworkSettings};
}

// Requires a certificate in `keys`.
Identity to_identity(const node::LocalIdentity& keys) {
  const records::Certificate certificate = records::parse_certificate(keys.chain).value();
  return {keys.identity.clone(),
          keys.session.clone(),
          {.role = keys.role,
           .name = certificate.name,
           .network_name = certificate.settings().name,
           .network = keys.network,
           .cidr = certificate.settings().overlay_v4,
           .chain = keys.chain,
           .hubs = {}}};
}

Result<NodeSummary, Error> write_new_node(const InitOptions& options, const NodeDirectory& existing,
                                          const Identity& identity,
                                          const node::LocalIdentity* founder) {
  const store::Enrollment& enrollment = identity.enrollment;
  const std::string own_address = options.first_hub_file.empty() ? options.public_address : "";
  auto entries = common_entries(existing, enrollment.name, options.listen, own_address);
  if (options.cidr) entries.push_back(string_entry("network.cidr", options.cidr->text()));
  if (const auto hubs = runtime::hubs_after_join(existing.config.network.hubs, enrollment.hubs))
    entries.push_back({"network.hubs", list_literal(*hubs)});
  const auto text = with_entries(existing.text, entries, options.paths);
  if (!text) return Fail(text.error());
  return write_node_directory(options.paths, identity,
                              with_hub_section(*text, enrollment.role == Role::kHub), founder);
}

// This node signs its own first lease with the hub's key, and then keeps no copy of that key.
Result<NodeSummary, Error> init_with_remote_hub(const InitOptions& options,
                                                const NodeDirectory& existing, Rng& rng) {
  if (existing.config.hub || existing.secret_network)
    return Fail(Error{Errc::kUsage,
                      "init: a hub or a shared-secret network cannot have a separate first hub",
                      Remedy::kChangeDirectory});
  node::LocalIdentity keys = generate_keys(Role::kPeer, existing, rng);
  const auto settings = choose_settings(options, existing, keys.network);
  if (!settings) return Fail(settings.error());
  if (settings->name == options.hub_name)
    return Fail(Error{Errc::kUsage, "init: this node and the hub need different names",
                      hints::kUseDistinctNames});
  const auto hub = node::certify_with_hub(keys, *settings, options.hub_name, rng, io::wall());
  if (!hub) return Fail(invalid_settings_error());

  const FirstHubFile file{to_vector(hub->identity.bytes()), to_vector(hub->session.bytes()),
                          hub->chain, options.public_address};
  const std::string text =
      std::string(kFirstHubPrefix) + crypto::to_base64(records::encode(file)) + "\n";
  if (auto written = write_private_file(options.first_hub_file, text); !written)
    return Fail(written.error());
  Identity identity = to_identity(keys);
  identity.enrollment.hubs = {{crypto::derive_public_key(hub->session), options.hub_name,
                               split_commas(options.public_address)}};
  auto out = write_new_node(options, existing, identity, &keys);
  const io::AsInvoker invoker(options.first_hub_file);
  if (std::error_code ignored; !out) std::filesystem::remove(options.first_hub_file, ignored);
  return out;
}

// Returns nullopt unless the keys are those of a hub's certificate.
std::optional<node::LocalIdentity> keys_of(const FirstHubFile& file) {
  auto identity = crypto::IdentitySecret::from(file.identity);
  auto session = crypto::SessionSecret::from(file.session);
  const auto certificate = records::parse_certificate(file.certificate);
  if (!identity || !session || !certificate) return std::nullopt;
  node::LocalIdentity out{Role::kHub,          *std::move(identity),
                          *std::move(session), certificate->network(),
                          file.certificate,    {}};
  if (certificate->id() != out.id() ||
      certificate->session != crypto::derive_public_key(out.session) ||
      !records::is_signed_by_holder(*certificate, file.certificate))
    return std::nullopt;
  return out;
}

// Rejects flags that contradict the existing node instead of silently ignoring them.
Result<void, Error> check_flags_match(const InitOptions& options, const NodeDirectory& existing) {
  const config::Config& config = existing.config;
  const auto conflict = [](const std::string& key, const std::string& value) {
    return Fail(Error{Errc::kExists,
                      "init: this node already exists, with another " + key,
                      hints::kChangeSetting,
                      {key, value}});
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
                      hints::kOmitNetworkSettings});
  }
  const bool same_address =
      config.hub &&
      options.public_address == config::format_hub_addresses(config.hub->public_addresses);
  if (!options.public_address.empty() && !same_address)
    return conflict("hub.public", options.public_address);
  if (options.listen && options.listen != config.node.listen)
    return conflict("node.listen", options.listen->text());
  return {};
}

}  // namespace

Result<NodeSummary, Error> init_node(const InitOptions& options) {
  const auto existing = read_node_directory(options.paths);
  if (!existing) return Fail(existing.error());
  const bool has_remote_hub = !options.first_hub_file.empty();
  if (existing->identity && has_remote_hub) return Fail(existing_node_error(options.paths));
  if (existing->identity) {
    if (auto same = check_flags_match(options, *existing); !same) return Fail(same.error());
    NodeSummary summary = summarize_identity(*existing->identity);
    summary.setup_hint = config::hub_setup_hint(existing->config);
    summary.changed = false;
    return summary;
  }
  const bool hub = options.hub || existing->config.hub;
  if (!hub && !has_remote_hub && !existing->secret_network) {
    return Fail(
        Error{Errc::kUsage, "init: only a hub can create a network", hints::kCreateAsHubOrJoin});
  }
  auto rng = kernel_rng();
  if (!rng) return Fail(rng.error());
  if (has_remote_hub) return init_with_remote_hub(options, *existing, *rng);
  node::LocalIdentity keys = generate_keys(hub ? Role::kHub : Role::kPeer, *existing, *rng);
  const auto settings = choose_settings(options, *existing, keys.network);
  if (!settings) return Fail(settings.error());
  auto chain = node::certify_directly(keys, *settings, io::wall());
  if (!chain) return Fail(invalid_settings_error());
  keys.chain = *std::move(chain);
  Identity identity = to_identity(keys);
  identity.enrollment.uses_shared_secret = existing->secret_network.has_value();
  return write_new_node(options, *existing, identity, keys.admin_key ? &keys : nullptr);
}

bool is_first_hub_file(std::string_view text) { return text.starts_with(kFirstHubPrefix); }

Result<NodeSummary, Error> init_first_hub(const store::StatePaths& paths, std::string_view text) {
  const auto existing = read_node_directory(paths);
  if (!existing) return Fail(existing.error());
  if (existing->identity) return Fail(existing_node_error(paths));
  text = text.substr(0, text.find_first_of(" \r\n")).substr(kFirstHubPrefix.size());
  const auto file = records::decode<FirstHubFile>(crypto::from_base64(text).value_or(ByteVector()));
  const auto keys = file ? keys_of(*file) : std::nullopt;
  if (!keys)
    return Fail(Error{Errc::kKeyUnreadable,
                      "init: the file is damaged, or from another version of ginnel",
                      "copy it again from the node that has created the network"});
  InitOptions options;
  options.paths = paths;
  options.public_address = file->public_address;
  return write_new_node(options, *existing, to_identity(*keys), &*keys);
}

}  // namespace ginnel::setup

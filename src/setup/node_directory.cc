#include "setup/node_directory.h"

#include "base/host_port.h"
#include "base/problem_ids.h"
#include "config/config_file.h"
#include "config/edit.h"
#include "config/load.h"
#include "config/ports.h"
#include "config/values.h"
#include "io/entropy.h"
#include "io/file.h"
#include "node/core/identity/bootstrap.h"
#include "node/core/persistent_state.h"
#include "proto/kv/store.h"
#include "runtime/kv/sqlite_storage.h"
#include "setup/firewall_default.h"
#include "setup/host_name.h"
#include "setup/keys.h"
#include "store/signing_key_file.h"

namespace ginnel::setup {

using store::Identity;
using store::StatePaths;

namespace {

std::string listen_literal(const Endpoint& endpoint) {
  return "[\"udp://" + endpoint.text() + "\"]";
}

Result<void, Error> save_network_keys(const store::StateStore& store,
                                      const node::LocalIdentity& founder, const std::string& name) {
  using store::SigningKeyFile;
  const std::string comment =
      "# The root key of the Ginnel network " + name +
      ".\n# It appoints and removes admin keys, and cannot be replaced. Keep it offline.\n";
  auto saved = SigningKeyFile::write(store.directory() / store::kRootKeyFile,
                                     records::root_key(*founder.root_key), "", comment);
  if (!saved) return saved;
  return SigningKeyFile::write(store.directory() / store::kAdminKeyFile, *founder.admin_key);
}

Result<void, Error> save_first_hub(const store::StateStore& store, const node::LocalIdentity& hub) {
  auto saved = kv::set_store_files_aside(store.directory());
  if (!saved) return saved;
  const kv::StoreAddress first;
  kv::SqliteStorage storage(store.directory(), first);
  if (const kv::Response created = kv::Store(storage, first.generation).execute(kv::Load());
      !created.ok())
    return Fail(Error{Errc::kFile, created.detail, "check the state directory"});
  return store.put("election", node::bootstrap_election(hub));
}

}  // namespace

Result<std::string, Error> choose_node_name(std::string name, const config::Config& config) {
  if (name.empty()) name = config.node.name;
  if (name.empty()) return default_node_name();
  return name;
}

NodeSummary summarize_identity(const Identity& identity) {
  return {identity.id(), identity.enrollment.current_name(), identity.enrollment.network_name,
          identity.addresses()};
}

Error not_a_hub_error(const std::string& context) {
  return {Errc::kExists, context + ": this node is enrolled as a peer and cannot become a hub",
          hints::kReenrollAsHub};
}

Result<Rng, Error> kernel_rng() {
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  return Rng(*key);
}

Result<NodeDirectory, Error> read_node_directory(const StatePaths& paths) {
  NodeDirectory out;
  std::optional<config::ConfigFile> loaded;
  std::error_code ignored;
  if (std::filesystem::exists(paths.config_file, ignored)) {
    const auto file =
        config::load_valid_config(paths.config_file, [](const char*) { return nullptr; });
    if (!file) return Fail(file.error());
    const auto text = config::read_config_text(paths.config_file);
    if (!text) return Fail(text.error());
    out.text = *text;
    out.config = file->loaded.config;
    auto secret_network = config::read_secret_network(*file);
    if (!secret_network) return Fail(secret_network.error());
    out.secret_network = *std::move(secret_network);
    loaded = *file;
  }
  if (std::filesystem::exists(paths.state, ignored)) {
    const auto store = store::StateStore::open(paths.state);
    if (!store) return Fail(store.error());
    auto identity = store::load_identity(*store);
    if (!identity) return Fail(identity.error());
    out.identity = std::move(*identity);
  }
  if (out.identity || !loaded) return out;
  if (const auto checked = config::check_new_secret(*loaded); !checked)
    return Fail(checked.error());
  return out;
}

Result<std::string, Error> with_entries(std::string text, const std::vector<ConfigEntry>& entries,
                                        const StatePaths& paths) {
  for (const ConfigEntry& entry : entries) {
    auto edited = config::set_key(text, entry.path, entry.literal);
    if (!edited) {
      return Fail(
          Error{Errc::kConfigSyntax,
                paths.config_file.string() + ": " + entry.path + " cannot be set automatically",
                "set it in the file and omit the flag"});
    }
    text = std::move(*edited);
  }
  return text;
}

Result<NodeSummary, Error> write_node_directory(const StatePaths& paths, const Identity& identity,
                                                const std::string& config_text,
                                                const node::LocalIdentity* founder) {
  const auto created = io::make_directory(paths.config_file.parent_path(), 0700);
  if (!created) return Fail(created.error());
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  // Write the configuration first, so that an identity never exists without one. Skip an unchanged
  // file, which may be read-only.
  const auto current = config::read_config_text(paths.config_file);
  if (!current || *current != config_text) {
    if (auto written = config::write_config_text(paths.config_file, config_text); !written)
      return Fail(written.error());
  }
  if (!has_identity(paths)) {
    const ByteVector no_loss = node::write_policy_loss(node::PolicyLoss::kNone);
    if (auto put = store->put(node::kPolicyLossRecord, no_loss); !put) return Fail(put.error());
    if (auto put = store_firewall_default(*store, true); !put) return Fail(put.error());
  }
  if (founder && founder->admin_key) {
    const records::RecordPtr level = node::bootstrap_level(*founder);
    if (auto put = store->put(node::row_name(*level), level->bytes()); !put)
      return Fail(put.error());
    if (auto saved = save_network_keys(*store, *founder, identity.enrollment.network_name); !saved)
      return Fail(saved.error());
  }
  if (founder && founder->role == Role::kHub) {
    if (auto saved = save_first_hub(*store, *founder); !saved) return Fail(saved.error());
  }
  if (auto saved = store::save_identity(*store, identity); !saved) return Fail(saved.error());
  NodeSummary summary = summarize_identity(identity);
  summary.setup_hint = config::hub_setup_hint(config::load(config_text).config);
  return summary;
}

ConfigEntry string_entry(std::string path, const std::string& text) {
  return {std::move(path), config::toml_string(text)};
}

std::string list_literal(const std::vector<std::string>& items) {
  std::string out;
  for (const std::string& text : items)
    out += (out.empty() ? "" : ", ") + config::toml_string(text);
  return "[" + out + "]";
}

// Existing keys are preserved unless a flag overrides them.
std::vector<ConfigEntry> common_entries(const NodeDirectory& existing, const std::string& name,
                                        const std::optional<Endpoint>& listen,
                                        const std::string& public_address) {
  std::vector<ConfigEntry> out;
  if (existing.config.node.name != name) out.push_back(string_entry("node.name", name));
  if (listen) out.push_back({"node.listen", listen_literal(*listen)});
  const std::vector<std::string> addresses = split_commas(public_address);
  if (addresses.size() == 1) out.push_back(string_entry("hub.public", addresses.front()));
  if (addresses.size() > 1) out.push_back({"hub.public", list_literal(addresses)});
  return out;
}

std::string with_hub_section(std::string text, bool hub) {
  if (!hub || config::load(text).config.hub) return text;
  return text + (text.empty() ? "" : "\n") + "[hub]\n";
}

}  // namespace ginnel::setup

#include "runtime/setup/node_folder.h"

#include "io/entropy.h"
#include "io/file.h"
#include "runtime/config/edit.h"
#include "runtime/config/load.h"
#include "runtime/config/ports.h"
#include "runtime/config/values.h"
#include "runtime/config_file.h"
#include "runtime/host_name.h"

namespace ginnel::runtime {

using identity::Identity;
using identity::Places;

namespace {

std::string listen_literal(const Endpoint& endpoint) {
  return "[\"udp://" + endpoint.text() + "\"]";
}

}  // namespace

Result<std::string, Error> name_for(std::string given, const config::Config& config) {
  if (given.empty()) given = config.node.name;
  if (given.empty()) return node_name_of_host();
  return given;
}

NodeSummary summary_of(const Identity& identity) {
  return {identity.id(), identity.enrolment.present_name(), identity.enrolment.network_name,
          identity.addresses()};
}

Error not_a_hub(const std::string& what) {
  return {Errc::kExists, what + ": this node is a peer, and its certificate makes no hub of it",
          "a host becomes a hub by another token: on the first hub `ginnel invite --hub`, here "
          "`ginnel leave --forget` and `ginnel join --hub --token-file F --public ADDR:PORT`"};
}

Result<Rng, Error> kernel_rng() {
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  return Rng(*key);
}

Result<NodeFolder, Error> read_folder(const Places& places) {
  NodeFolder out;
  std::error_code ignored;
  if (std::filesystem::exists(places.config_file, ignored)) {
    const auto file = load_valid_config(places.config_file, [](const char*) { return nullptr; });
    if (!file) return Fail(file.error());
    const auto text = read_config_text(places.config_file);
    if (!text) return Fail(text.error());
    out.text = *text;
    out.config = file->loaded.config;
    auto secret_network = read_secret_network(*file);
    if (!secret_network) return Fail(secret_network.error());
    out.secret_network = *std::move(secret_network);
  }
  if (!std::filesystem::exists(places.state, ignored)) return out;
  const auto store = identity::StateStore::open(places.state);
  if (!store) return Fail(store.error());
  auto identity = identity::load_identity(*store);
  if (!identity) return Fail(identity.error());
  out.identity = std::move(*identity);
  return out;
}

Result<std::string, Error> with_entries(std::string text, const std::vector<Entry>& entries,
                                        const Places& places) {
  for (const Entry& entry : entries) {
    auto edited = config::set_key(text, entry.path, entry.literal);
    if (!edited) {
      return Fail(Error{Errc::kConfigSyntax,
                        places.config_file.string() + ": " + entry.path + " cannot be set in it",
                        "set it by hand, without the flag"});
    }
    text = std::move(*edited);
  }
  return text;
}

Result<NodeSummary, Error> write_folder(const Places& places, const Identity& identity,
                                        const std::string& config_text) {
  const auto made = io::make_folder(places.config_file.parent_path(), 0700);
  if (!made) return Fail(made.error());
  const auto store = identity::StateStore::open(places.state);
  if (!store) return Fail(store.error());
  // The file is written before the identity. So a folder with an identity always has its
  // configuration. A file that needs no change may be read-only.
  const auto present = read_config_text(places.config_file);
  if (!present || *present != config_text) {
    if (auto written = write_config_text(places.config_file, config_text); !written)
      return Fail(written.error());
  }
  if (auto saved = identity::save_identity(*store, identity); !saved) return Fail(saved.error());
  NodeSummary summary = summary_of(identity);
  summary.left_to_do = config::left_to_do(config::load(config_text).config);
  return summary;
}

Entry text_entry(std::string path, const std::string& text) {
  return {std::move(path), config::toml_string(text)};
}

// Entries for the flags, and for keys without a built-in value. A key in the file stays if no flag
// replaces it.
std::vector<Entry> common_entries(const NodeFolder& before, const std::string& name,
                                  const std::optional<Endpoint>& listen,
                                  const std::string& public_at) {
  std::vector<Entry> out;
  if (before.config.node.name != name) out.push_back(text_entry("node.name", name));
  if (listen) out.push_back({"node.listen", listen_literal(*listen)});
  if (!public_at.empty()) out.push_back(text_entry("hub.public", public_at));
  return out;
}

std::string with_hub_section(std::string text, bool hub) {
  if (!hub || config::load(text).config.hub) return text;
  return text + (text.empty() ? "" : "\n") + "[hub]\n";
}

}  // namespace ginnel::runtime

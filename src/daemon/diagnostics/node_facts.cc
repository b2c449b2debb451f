#include "daemon/diagnostics/node_facts.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

#include "base/reader.h"
#include "crypto/dh.h"
#include "io/resolve.h"
#include "io/system_error.h"
#include "node/attachment/learned_hubs.h"
#include "runtime/hub_sources.h"

namespace ginnel::host {
namespace {

namespace fs = std::filesystem;

void look_at_mode(NodeFacts& facts, const fs::path& path) {
  struct stat status{};
  if (::lstat(path.c_str(), &status) != 0 || S_ISLNK(status.st_mode)) return;
  const unsigned mode = status.st_mode & 07777u;
  if ((mode & 077u) != 0) facts.loose.push_back({path, mode, mode & ~077u});
}

// identity_store/README.md: state/ is 0700 and its files are 0600.
void look_at_modes(NodeFacts& facts, const fs::path& state) {
  std::error_code bad;
  if (!fs::exists(state, bad)) return;
  look_at_mode(facts, state);
  for (fs::directory_iterator it(state, bad), end; !bad && it != end; it.increment(bad)) {
    // The lock file contains only a process id, which is not secret.
    if (it->path().filename() != "lock") look_at_mode(facts, it->path());
  }
}

void read_config(NodeFacts& facts, const identity::Places& places,
                 const runtime::GetEnvironment& get_environment) {
  std::error_code bad;
  if (!fs::exists(places.config_file, bad) && !bad) return;  // bad: we may not look into the folder
  auto file = runtime::load_valid_config(places.config_file, get_environment);
  if (file) {
    facts.config = file->loaded.config;
    const auto& hub = facts.config.hub;
    if (hub && hub->public_at)
      facts.public_at = io::resolve(hub->public_at->host, hub->public_at->port);
  } else {
    facts.config_error = file.error();
  }
}

void take_hubs(NodeFacts& facts, const identity::Identity& own, const identity::StateStore& store) {
  const crypto::SessionPublic self = crypto::public_of(own.session);
  const auto stored = store.get("hubs");
  const auto revoked =
      node::LearnedHubs::parse_gone(stored && *stored ? ConstBytes(**stored) : ConstBytes());
  for (const runtime::HubSource& source : runtime::hub_sources(facts.config, own.enrolment)) {
    if (source.key == self || source.texts.empty()) continue;
    if (source.key && revoked.contains(*source.key)) continue;
    KnownHub& hub = facts.hubs.emplace_back();
    hub.name = source.name.empty() ? source.texts.front() : source.name;
    hub.texts = source.texts;
    for (const std::string& text : source.texts) {
      const auto found = facts.tcp.resolve(text);
      hub.endpoints.insert(hub.endpoints.end(), found.begin(), found.end());
    }
  }
}

// The hubs that this node learned of while it ran, with their public addresses.
void take_learned_hubs(NodeFacts& facts, const identity::StateStore& store) {
  const auto stored = store.get("hubs");
  if (!stored || !*stored) return;
  for (const node::LearnedHubs::Record& record : node::LearnedHubs::parse(**stored)) {
    const auto chain = control::parse_chain(record.chain);
    const auto info = control::parse_network_info(record.network_info);
    if (!chain || !info) continue;
    const auto endpoints = node::public_endpoints(*info);
    const bool is_known = std::ranges::any_of(facts.hubs, [&](const KnownHub& hub) {
      return hub.name == chain->leaf.name || hub.endpoints == endpoints;
    });
    if (is_known) continue;  // from the configuration
    KnownHub& hub = facts.hubs.emplace_back();
    hub.name = chain->leaf.name;
    hub.endpoints = endpoints;
    for (const Endpoint& endpoint : hub.endpoints) hub.texts.push_back(endpoint.text());
  }
}

void read_port(NodeFacts& facts, const identity::StateStore& store) {
  const auto bytes = store.get("port");
  if (!bytes || !*bytes) return;
  Reader r(**bytes);
  const std::uint64_t port = r.u64le();
  if (r.finished() && port > 0 && port <= 65535) facts.kept_port = static_cast<std::uint16_t>(port);
}

void read_identity(NodeFacts& facts, const identity::Places& places) {
  std::error_code bad;
  if (!fs::exists(places.state, bad) && !bad) return;
  const auto store = identity::StateStore::open(places.state);
  if (!store) {
    facts.identity_error = store.error();
    return;
  }
  auto own = identity::load_identity(*store);
  if (!own) {
    facts.identity_error = own.error();
    return;
  }
  if (!*own) return;
  facts.joined = true;
  facts.hub = (*own)->enrolment.role == Role::kHub;
  facts.cidr = (*own)->enrolment.cidr;
  facts.addresses = (*own)->addresses();
  read_port(facts, *store);
  take_hubs(facts, **own, *store);
  take_learned_hubs(facts, *store);
}

}  // namespace

NodeFacts read_node_facts(const identity::Places& places,
                          const runtime::GetEnvironment& get_environment) {
  NodeFacts out;
  read_config(out, places, get_environment);
  out.cidr = out.config.network.cidr;
  out.tcp = carrier::Ways(out.config.network.proxy, get_environment);
  look_at_modes(out, places.state);
  read_identity(out, places);
  return out;
}

Result<void, Error> tighten(const LooseFile& file) {
  if (::chmod(file.path.c_str(), file.wanted) == 0) return {};
  return Fail(io::system_error(errno, Errc::kFile, "chmod " + file.path.string()));
}

}  // namespace ginnel::host

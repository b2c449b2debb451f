#include "cli/diagnostics/node_facts.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

#include "base/reader.h"
#include "crypto/dh.h"
#include "io/resolve.h"
#include "io/system_error.h"
#include "runtime/engine/hub_sources.h"
#include "setup/firewall_default.h"

namespace ginnel::diagnostics {
namespace {

namespace fs = std::filesystem;

void inspect_mode(NodeFacts& facts, const fs::path& path) {
  struct stat status{};
  if (::lstat(path.c_str(), &status) != 0 || S_ISLNK(status.st_mode)) return;
  const unsigned mode = status.st_mode & 07777u;
  if ((mode & 077u) != 0) facts.insecure_files.push_back({path, mode, mode & ~077u});
}

// The state directory should be 0700 and its files 0600.
void inspect_modes(NodeFacts& facts, const fs::path& state) {
  std::error_code ec;
  if (!fs::exists(state, ec)) return;
  inspect_mode(facts, state);
  for (fs::directory_iterator it(state, ec), end; !ec && it != end; it.increment(ec)) {
    // The lock file contains only a process id, which is not secret.
    if (it->path().filename() != "lock") inspect_mode(facts, it->path());
  }
}

void read_config(NodeFacts& facts, const store::StatePaths& paths,
                 const config::GetEnvironment& get_environment) {
  std::error_code ec;
  if (!fs::exists(paths.config_file, ec) && !ec) return;  // access errors are reported below
  auto file = config::load_valid_config(paths.config_file, get_environment);
  if (file) {
    facts.config = file->loaded.config;
    const auto& hub = facts.config.hub;
    if (hub && !hub->public_addresses.empty()) {
      const config::HubAddress& primary = hub->public_addresses.front();
      facts.public_endpoints = io::resolve(primary.host, primary.port);
    }
  } else {
    facts.config_error = file.error();
  }
}

void add_hub(NodeFacts& facts, KnownHub hub) {
  for (const std::string& text : hub.texts)
    std::ranges::copy(facts.tcp.resolve(text), std::back_inserter(hub.endpoints));
  facts.hubs.push_back(std::move(hub));
}

// Joining copies a hub's addresses from its record, so a hub that has moved since is at the ones in
// its current record.
bool has_current_record(const runtime::HubSource& source, const records::Authority& authority) {
  return source.key && std::ranges::any_of(authority.hubs(), [&](const auto& hub) {
           const records::RecordPtr record = authority.current<records::HubInfo>(hub.first);
           if (!record || record->as<records::HubInfo>().hosts.empty()) return false;
           return record->as<records::HubInfo>().session == *source.key ||
                  authority.name_of(hub.second) == source.name;
         });
}

void add_configured_hubs(NodeFacts& facts, const store::Identity& own,
                         const records::Authority& authority) {
  std::set<crypto::SessionPublic> skipped{crypto::derive_public_key(own.session)};
  for (const auto& record : authority.set().select(records::kind_of<records::HubInfo>())) {
    if (!authority.is_hub(authority.hub_id(record->signer)))
      skipped.insert(record->as<records::HubInfo>().session);
  }
  for (runtime::HubSource& source : runtime::hub_sources(facts.config, own.enrollment)) {
    if (source.key && skipped.contains(*source.key)) continue;
    // An address that the operator has entered since is still probed.
    if (has_current_record(source, authority)) {
      for (const wire::HubEntry& hub : own.enrollment.hubs) {
        for (const std::string& address : hub.endpoints) {
          if (std::erase(source.addresses, address) > 0) facts.joined_at.insert(address);
        }
      }
    }
    if (source.addresses.empty()) continue;
    add_hub(facts,
            {source.name.empty() ? source.addresses.front() : source.name, source.addresses, {}});
  }
}

void add_learned_hubs(NodeFacts& facts, const Id& self, const records::Authority& authority) {
  for (const auto& [id, membership] : authority.hubs()) {
    const records::RecordPtr record = authority.current<records::HubInfo>(id);
    if (!record || id == self) continue;
    const auto& info = record->as<records::HubInfo>();
    const std::string name = authority.name_of(membership);
    const bool is_configured = std::ranges::any_of(facts.hubs, [&](const KnownHub& hub) {
      return hub.name == name || hub.endpoints == info.endpoints;
    });
    if (!is_configured && !info.hosts.empty()) add_hub(facts, {name, info.hosts, {}});
  }
}

void read_port(NodeFacts& facts, const store::StateStore& store) {
  const auto bytes = store.get("port");
  if (!bytes || !*bytes) return;
  Reader r(**bytes);
  const std::uint64_t port = r.u64le();
  if (r.finished() && port > 0 && port <= 65535)
    facts.saved_port = static_cast<std::uint16_t>(port);
}

void read_identity(NodeFacts& facts, const store::StatePaths& paths) {
  std::error_code ec;
  if (!fs::exists(paths.state, ec) && !ec) return;
  const auto store = store::StateStore::open(paths.state);
  if (!store) {
    facts.identity_error = store.error();
    return;
  }
  auto own = store::load_identity(*store);
  if (!own) {
    facts.identity_error = own.error();
    return;
  }
  if (!*own) return;
  facts.joined = true;
  facts.hub = (*own)->enrollment.role == Role::kHub;
  facts.cidr = (*own)->enrollment.cidr;
  facts.addresses = (*own)->addresses();
  read_port(facts, *store);
  if (const auto name = store->get("device"); name && *name) facts.device = as_string_view(**name);
  facts.opens_firewall_by_default = setup::opens_firewall_by_default(*store);
  facts.keys = setup::held_keys(paths);
  const records::Authority authority = setup::read_authority(*store, **own);
  add_configured_hubs(facts, **own, authority);
  add_learned_hubs(facts, (*own)->id(), authority);
}

}  // namespace

NodeFacts read_node_facts(const store::StatePaths& paths,
                          const config::GetEnvironment& get_environment) {
  NodeFacts out;
  read_config(out, paths, get_environment);
  out.cidr = out.config.network.cidr;
  out.tcp = tcp_transport::DialPlanner(out.config.network.proxy, get_environment);
  inspect_modes(out, paths.state);
  read_identity(out, paths);
  return out;
}

// A node may still reach a hub at an address that the hub does not advertise, such as on a LAN.
void add_daemon_hubs(NodeFacts& facts, const std::vector<KnownHub>& of_daemon) {
  if (!facts.joined) facts.hubs = of_daemon;
  for (const KnownHub& hub : of_daemon) {
    const auto known = std::ranges::find(facts.hubs, hub.name, &KnownHub::name);
    if (!hub.is_online || known == facts.hubs.end() || !facts.joined_at.contains(hub.texts.front()))
      continue;
    if (std::ranges::count(known->endpoints, hub.endpoints.front()) == 0)
      known->endpoints.push_back(hub.endpoints.front());
  }
}

Result<void, Error> restrict_permissions(const InsecureFile& file) {
  if (::chmod(file.path.c_str(), file.expected_mode) == 0) return {};
  return Fail(io::system_error(errno, Errc::kFile, "chmod " + file.path.string()));
}

}  // namespace ginnel::diagnostics

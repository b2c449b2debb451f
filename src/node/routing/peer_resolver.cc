#include "node/routing/peer_resolver.h"

#include <algorithm>

#include "base/peer_spec.h"
#include "base/problem_ids.h"
#include "base/route_rule.h"
#include "proto/acl/policy.h"
#include "proto/wire/fields.h"

namespace ginnel::node {
namespace {

// With two addresses each, they make a DNS answer as large as that of a DNS record.
constexpr std::size_t kServiceMembersMax = wire::DnsSettings::kAddressesMax / 2;

// No node can have such a name, so a call need not wait for one to appear.
bool is_mistaken_selector(std::string_view peer) {
  return !is_any_target(peer) && (peer.starts_with('@') || peer.find('=') != peer.npos);
}

}  // namespace

// The claims in order of authority: this host's configuration, an admin's record, and the first
// certificate. A node chooses its name and a hub grants it, so that alone is not enough for a name
// that the policy relies on.
std::optional<NameHolder> PeerResolver::holder_of(std::string_view name) const {
  if (const WgClientConfig* configured = wg_clients_.find_configured(name)) {
    NameHolder out;
    for (const Prefix& prefix : configured->allowed) {
      if (prefix.is_host()) out.addresses.push_back(prefix.address);
    }
    return out;
  }
  if (const WgClientList::Client* client = clients().find(name))
    return NameHolder{Id(), client->addresses};
  if (clients().holder_of_name(name)) return NameHolder();  // it has ended

  const Pins::Entry* pin = trust_.pins().find(trust_.pins().holder_of_name(name).value_or(Id()));
  if (!pin || !rules_.permits_name(name, trust_.authority().is_name_approved(pin->provenance)))
    return std::nullopt;
  return NameHolder{pin->provenance.id, pin->addresses};
}

std::string_view PeerResolver::service_tag(std::string_view peer) const {
  const wire::DnsSettings& dns = rules_.policy().dns;
  if (dns.aliases.empty() || peer.starts_with('@')) return "";
  const std::string name =
      wire::canonical_dns_name(PeerSpec::parse(peer, config_.network_name).name);
  return dns.service_tag(dns.aliases.contains(name) ? name : dns.wildcard_for(name));
}

// Each node starts after its own Id, so that the clients of a service spread over its members.
std::vector<Id> PeerResolver::find_tagged(std::string_view tag, bool is_online) const {
  std::vector<Id> out;
  if (is_online && has_tag(self_.tags, tag)) out.push_back(self_.id);
  const auto& peers = directory_.peers();
  auto next = peers.upper_bound(self_.id);
  for (std::size_t left = peers.size(); left > 0 && out.size() < kServiceMembersMax; --left) {
    if (next == peers.end()) next = peers.begin();
    const auto& [id, peer] = *next++;
    if (peer.is_online() == is_online && has_tag(peer.record.tags, tag) &&
        admission_.is_allowed(id))
      out.push_back(id);
  }
  return out;
}

// While the hubs are down, no member is listed as online, but direct paths still work. This node
// always counts as online, so its own tag says nothing about that.
std::vector<const PeerRecord*> PeerResolver::service_members(std::string_view tag) const {
  std::vector<const PeerRecord*> out;
  for (const bool is_online : {true, false}) {
    for (const Id& id : find_tagged(tag, is_online)) {
      if (id == self_.id) {
        out.push_back(&self_);
      } else if (admission_.verify(id)) {
        out.push_back(&directory_.find(id)->record);
      }
    }
    if (!out.empty() && (config_.hub || !hub_client_.is_lost())) break;
  }
  out.resize(std::min(out.size(), kServiceMembersMax));
  return out;
}

bool PeerResolver::is_unresolvable(std::string_view peer) const {
  if (peer == kMasterAlias) return identity_.uses_shared_secret();
  if (is_mistaken_selector(peer) || !service_tag(peer).empty()) return true;
  const PeerSpec spec = PeerSpec::parse(peer, config_.network_name);
  const auto holder = holder_of(spec.name);
  return (holder && holder->id.is_nil()) || spec.has_foreign_domain();
}

bool PeerResolver::look_up(const Address& address) const {
  const Prefix overlay =
      address.is_v4() ? config_.overlay_v4 : Prefix::make(self_.addresses.back(), 48);
  return overlay.contains(address) && !directory_.find_address(address) &&
         std::ranges::count(self_.addresses, address) == 0 && !clients().holds(address) &&
         directory_service_->look_up(directory::address_key(address));
}

bool PeerResolver::look_up(std::string_view peer) const {
  if (const std::string_view tag = service_tag(peer); !tag.empty()) {
    // A hub that hangs never answers, and any live member will do until it has.
    const auto is_valid = [&](const Id& id) { return id == self_.id || admission_.verify(id); };
    return directory_service_->look_up(directory::tag_key(std::string(tag))) &&
           std::ranges::none_of(find_tagged(tag, /*is_online=*/true), is_valid);
  }
  if (peer.starts_with('@') || is_unresolvable(peer)) return false;
  const PeerSpec spec = PeerSpec::parse(peer, config_.network_name);
  if (spec.address) return look_up(*spec.address);
  if (!spec.id && !wire::is_valid_name(spec.name)) return false;
  const Id id = spec.id.value_or(trust_.pins().holder_of_name(spec.name).value_or(Id()));
  if (id == self_.id || directory_.find(id)) return false;
  return directory_service_->look_up(spec.id ? directory::id_key(id)
                                             : directory::name_key(spec.name));
}

Result<Id, Error> PeerResolver::resolve(std::string_view peer) const {
  if (peer == kMasterAlias) {
    election_manager_.record_use();
    return election_manager_.current_master();
  }
  if (is_mistaken_selector(peer)) {
    return Fail(Error{Errc::kUnknownPeer, "no peer named " + std::string(peer),
                      "to select a node by its ACL tag, use @any:KEY=VALUE"});
  }
  if (!service_tag(peer).empty()) {
    return Fail(Error{Errc::kUnknownPeer, std::string(peer) + " is a service, not a single node",
                      "a service takes only connections, requests and acknowledged messages"});
  }
  const PeerSpec spec = PeerSpec::parse(peer, config_.network_name);
  const auto holder = holder_of(spec.name);
  const Id id = holder ? holder->id : spec.id.value_or(Id());
  const Peer* found = spec.address ? directory_.find_address(*spec.address) : directory_.find(id);
  // A new node's first messages wait for the access rules, instead of being denied.
  const bool is_starting = records_.is_new() && records_.is_incomplete();
  if (found && !is_starting && admission_.verify(found->record.id)) {
    if (admission_.is_allowed(found->record.id)) return found->record.id;
    return Fail(Error{Errc::kDenied,
                      std::string(peer) + " is not in this node's network.allow",
                      hints::kAllowPeer,
                      {found->record.id.text()}});
  }
  const bool by_address = spec.address && std::ranges::count(self_.addresses, *spec.address) > 0;
  if (by_address || id == self_.id) return self_.id;
  look_up(peer);
  const std::string name(peer);
  if (holder && holder->id.is_nil()) {
    return Fail(Error{Errc::kUnknownPeer,
                      name + " is a WireGuard client: it has no Id and supports only IP traffic",
                      hints::kUseSystemPing});
  }
  if (const auto claimant = trust_.pins().holder_of_name(spec.name); claimant && !holder) {
    return Fail(Error{Errc::kDenied,
                      acl::unapproved_name_text({.id = *claimant, .name = spec.name}),
                      hints::kApproveName,
                      {claimant->text(), spec.name}});
  }
  if (spec.has_foreign_domain()) return Fail(foreign_domain_error(peer, config_.network_name));
  const std::string prefix = spec.id        ? "no peer with Id "
                             : spec.address ? "no peer with address "
                                            : "no peer named ";
  const Remedy remedy =
      hub_client_.is_lost() && !config_.hub ? hints::kListPeersWithoutHub : hints::kListPeers;
  return Fail(Error{Errc::kUnknownPeer, prefix + name, remedy});
}

}  // namespace ginnel::node

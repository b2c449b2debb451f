#include "node/peer_resolver.h"

#include <algorithm>

#include "base/peer_spec.h"

namespace ginnel::node {

bool PeerResolver::is_unresolvable(std::string_view peer) const {
  if (peer == kMasterAlias) return identity_.uses_shared_secret();
  const PeerSpec spec = PeerSpec::parse(peer, config_.network_name);
  return directory_.is_ambiguous(peer) || wg_clients_.has(peer) || clients().find(spec.name) ||
         spec.has_foreign_domain();
}

Result<Id, Error> PeerResolver::resolve(std::string_view peer) const {
  if (peer == kMasterAlias) return election_manager_.current_master();
  const Peer* found = directory_.find_name(peer);
  // A new node's first messages wait for the access rules, instead of being denied.
  const bool is_starting = records_.is_new() && records_.is_incomplete();
  if (found && !is_starting && admission_.verify(found->record.id)) {
    if (admission_.is_allowed(found->record.id)) return found->record.id;
    return Fail(
        Error{Errc::kDenied, std::string(peer) + " is not in this node's network.allow",
              "add " + found->record.id.text() + " to it, then run `ginnel config reload`"});
  }
  const PeerSpec spec = PeerSpec::parse(peer, config_.network_name);
  const bool by_address = spec.address && std::ranges::count(self_.addresses, *spec.address) > 0;
  const bool by_name = !spec.name.empty() && spec.name == self_.name;
  if (by_name || by_address || spec.id == self_.id) return self_.id;
  const std::string name(peer);
  if (wg_clients_.has(peer) || clients().find(spec.name)) {
    return Fail(Error{Errc::kUnknownPeer,
                      name + " is a WireGuard client: it has no Id and supports only IP traffic",
                      "use the system ping with the address from `ginnel peers`; to change its "
                      "name, revoke it and export it again"});
  }
  if (directory_.is_ambiguous(peer)) {
    return Fail(Error{Errc::kUnknownPeer, "multiple peers are named " + name,
                      "use an Id instead; see `ginnel peers`"});
  }
  if (spec.has_foreign_domain()) return Fail(foreign_domain_error(peer, config_.network_name));
  const std::string prefix = spec.id        ? "no peer with Id "
                             : spec.address ? "no peer with address "
                                            : "no peer named ";
  const char* hint =
      hub_client_.is_lost() && !config_.hub
          ? "no hub is reachable, so the peer list may be incomplete; see `ginnel status`"
          : "run `ginnel peers` to list known peers";
  return Fail(Error{Errc::kUnknownPeer, prefix + name, hint});
}

}  // namespace ginnel::node

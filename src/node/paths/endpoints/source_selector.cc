#include "node/paths/endpoints/source_selector.h"

#include <algorithm>

#include "base/reader.h"

namespace ginnel::node {
namespace {

bool has_message_type(ConstBytes datagram, wireguard::MessageType type) {
  return Reader(datagram).u32le() == static_cast<std::uint32_t>(type);
}

bool is_global_address(const Address& address) {
  return !address.is_private() && !address.is_loopback() && !address.is_link_local();
}

}  // namespace

void SourceSelector::handle_unauthenticated(const wireguard::Route& from, const Address& local,
                                            ConstBytes message) {
  const bool elicits_reply = has_message_type(message, wireguard::MessageType::kInitiation) ||
                             has_message_type(message, wireguard::MessageType::kResponse);
  if (!elicits_reply || from.path != kSocket || local.is_unspecified()) return;
  if (handshakes_[0].size() == kHandshakesMax) handshakes_[1] = std::exchange(handshakes_[0], {});
  handshakes_[0][from.endpoint] = local;
}

void SourceSelector::handle_authenticated(Instant now, const Session& session,
                                          const wireguard::Route& from, const Address& local) {
  if (from.path != kSocket || local.is_unspecified()) return;
  // A hub only answers its peers, so a peer can follow its own routing table when that changes.
  if (session.is_to_hub() && !config_.hub) return;
  prune();
  const Contact before = std::exchange(contacts_[from.endpoint], {session.handle, local, now});
  const bool changed = before.local != local || before.session != session.handle;
  if (!changed) return;
  out_.forwarding_changed(from.endpoint);
  if (session.default_route() == from) path_changed(session);
}

void SourceSelector::prune() {
  if (contacts_.size() < 2 * sessions_.all().size() + kSpareContacts) return;
  std::erase_if(contacts_,
                [&](const auto& entry) { return !is_on_route(entry.first, entry.second); });
  out_.paths_changed();
}

void SourceSelector::handle_addresses_changed(const std::vector<Address>& before) {
  for (const Address& address : before) {
    if (local_endpoints_.has_address(address)) continue;
    std::erase_if(contacts_, [&](const auto& entry) { return entry.second.local == address; });
  }
  out_.paths_changed();
}

bool SourceSelector::is_on_route(const Endpoint& remote, const Contact& contact) const {
  const Session* session = find(contact.session);
  return session && session->udp_endpoint() == remote;
}

// Setting a source costs a control message per send, so omit it if the kernel has no other choice.
Address SourceSelector::for_reply(const Address& local) const {
  if (local.is_link_local() || local.is_multicast_or_broadcast()) return {};
  const auto is_alternative = [&](const Address& other) {
    return other != local && other.is_v4() == local.is_v4();
  };
  const bool is_only = local_endpoints_.has_address(local) &&
                       std::ranges::none_of(local_endpoints_.addresses(), is_alternative);
  return is_only || local == Address::v4(127, 0, 0, 1) ? Address{} : local;
}

// After a hub restarts, its peers' NATs still expect packets from the address that it advertises.
Address SourceSelector::for_first_contact(const Address& to) const {
  if (!config_.hub) return local_endpoints_.uplink_source(to);
  if (!is_global_address(to)) return {};
  for (const Endpoint& advertised : config_.hub->endpoints()) {
    const Address& address = advertised.address;
    if (address.is_v4() == to.is_v4() && is_global_address(address) &&
        local_endpoints_.has_address(address))
      return for_reply(address);
  }
  return {};
}

// Replying on a standby uplink would keep the peer there. Hubs and the servers of WireGuard clients
// have no choice, because the other end does not look for another path.
Address SourceSelector::for_contact(const Endpoint& remote, const Contact& contact) const {
  if (!config_.hub && local_endpoints_.is_standby(contact.local) &&
      local_endpoints_.is_beyond_uplink(remote.address)) {
    const Session* session = find(contact.session);
    if (!session || !session->wg_client) return local_endpoints_.uplink_source(remote.address);
  }
  return for_reply(contact.local);
}

Address SourceSelector::select(Instant now, const Endpoint& to, ConstBytes datagram) const {
  using Type = wireguard::MessageType;
  if (has_message_type(datagram, Type::kResponse) ||
      has_message_type(datagram, Type::kCookieReply)) {
    for (const auto& generation : handshakes_) {
      if (const auto it = generation.find(to); it != generation.end()) return for_reply(it->second);
    }
  }
  const auto found = contacts_.find(to);
  if (found == contacts_.end()) return for_first_contact(to.address);
  const Contact& contact = found->second;
  if (now - contact.at < kOffRouteLifetime) return for_contact(to, contact);
  if (!is_on_route(to, contact)) return for_first_contact(to.address);
  const Nanoseconds silence = now - find(contact.session)->last_received.value_or(contact.at);
  const bool is_stale = silence > kSilenceMax && has_message_type(datagram, Type::kInitiation);
  return is_stale ? for_first_contact(to.address) : for_contact(to, contact);
}

Address SourceSelector::for_data(const Endpoint& to) const {
  const auto found = contacts_.find(to);
  if (found == contacts_.end()) return local_endpoints_.uplink_source(to.address);
  return for_contact(to, found->second);
}

Address SourceSelector::for_relayed(const Endpoint& to) const {
  const auto is_at = [&](const auto& hub) { return hub.second->udp_endpoint() == to; };
  const bool is_known = contacts_.contains(to) || std::ranges::any_of(sessions_.hubs(), is_at);
  return is_known ? for_data(to) : Address{};
}

std::vector<Endpoint> SourceSelector::contacts() const {
  std::vector<Endpoint> out;
  for (const auto& [remote, contact] : contacts_) out.push_back(remote);
  return out;
}

}  // namespace ginnel::node

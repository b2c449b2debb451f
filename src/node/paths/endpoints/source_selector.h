// Selects the source address of outgoing UDP datagrams.
//
// On a host with several addresses, the kernel's choice may differ from the address that a peer
// contacted, and the peer's NAT or firewall then drops the reply. Like WireGuard, a node therefore
// sends from the address at which it last received an authenticated packet from the destination
// (see also RFC 1122 section 4.1.3.5), unless that is on a standby uplink. An unspecified address
// leaves the choice to the kernel.
#pragma once
#include <map>

#include "node/paths/endpoints/local_endpoints.h"

namespace ginnel::node {

class SourceSelector : Component {
 public:
  // Beyond this, the oldest handshakes are forgotten. Drivers send replies after far fewer.
  static constexpr std::size_t kHandshakesMax = 1024;
  // How long a contact applies to an endpoint that is not the session's route.
  static constexpr Nanoseconds kOffRouteLifetime = 2s;
  // After this much silence, handshake initiations ignore the contact, which may be the cause.
  static constexpr Nanoseconds kSilenceMax = 30s;

  SourceSelector(const NodeContext& context, const LocalEndpoints& local_endpoints)
      : Component(context), local_endpoints_(local_endpoints) {}

  // Call for each WireGuard message. Affects only handshake responses and cookie replies.
  void handle_unauthenticated(const wireguard::Route& from, const Address& local,
                              ConstBytes message);
  void handle_authenticated(Instant now, const Session& session, const wireguard::Route& from,
                            const Address& local);
  // Call after the host's addresses have changed. Forgets contacts at addresses that are gone.
  void handle_addresses_changed(const std::vector<Address>& before);

  // Returns the source for a reply to a datagram that arrived at `local`.
  Address for_reply(const Address& local) const;
  // Returns the source for any other datagram. `datagram` may be empty for session data.
  Address select(Instant now, const Endpoint& to, ConstBytes datagram = {}) const;
  // Returns the source that the forwarding threads use for a session's data.
  Address for_data(const Endpoint& to) const;
  // Likewise for the packets that they relay, which go to contacts and hubs only.
  Address for_relayed(const Endpoint& to) const;
  std::vector<Endpoint> contacts() const;

 private:
  struct Contact {
    wireguard::PeerHandle session;
    Address local;
    Instant at;
  };
  static constexpr std::size_t kSpareContacts = 64;

  bool is_on_route(const Endpoint& remote, const Contact& contact) const;
  Address for_contact(const Endpoint& remote, const Contact& contact) const;
  Address for_first_contact(const Address& to) const;
  void prune();

  const LocalEndpoints& local_endpoints_;
  std::map<Endpoint, Contact> contacts_;  // at most two per session plus kSpareContacts
  std::array<std::map<Endpoint, Address>, 2> handshakes_;  // the current and previous generation
};

}  // namespace ginnel::node

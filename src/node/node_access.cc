// The functions of Node that only return a component or pass a call on to one.
#include "node/admin/admin.h"
#include "node/coordination/coordination.h"
#include "node/hub/hub.h"
#include "node/members/members.h"
#include "node/node.h"
#include "node/paths/paths.h"
#include "node/reporting/reporting.h"
#include "node/routing/routing.h"
#include "node/sessions/sessions.h"
#include "node/trust/trust.h"

namespace ginnel::node {

MessageSender& Node::messages() { return messaging_->sender(); }

const MessageSender& Node::messages() const { return messaging_->sender(); }

MessageReceiver& Node::receiver() { return messaging_->receiver(); }

const Subscriptions& Node::subscriptions() const { return messaging_->subscriptions(); }

Streams& Node::streams() { return messaging_->streams(); }

const Streams& Node::streams() const { return messaging_->streams(); }

Pings& Node::pings() { return messaging_->pings(); }

GossipCluster& Node::cluster() { return members_->cluster; }

const GossipCluster& Node::cluster() const { return members_->cluster; }

DirectoryClient& Node::directory_client() { return members_->directory; }

const DirectoryClient& Node::directory_client() const { return members_->directory; }

Registrar* Node::registrar() { return registrar_of(hub_.get()); }

const Registrar* Node::registrar() const { return registrar_of(hub_.get()); }

ElectionManager& Node::election_manager() { return coordination_->election; }

const ElectionManager& Node::election_manager() const { return coordination_->election; }

AclEnforcer& Node::access() { return routing_->access; }

const AclEnforcer& Node::access() const { return routing_->access; }

const wire::DnsSettings& Node::dns() const { return routing_->access.network().policy().dns; }

Administration& Node::admin() { return admin_->commands; }

AdminKeys& Node::admin_keys() { return admin_->keys; }

AdminSigner& Node::admin_signer() { return admin_->signer; }

RecordService& Node::replication() { return trust_->replication; }

const RecordService& Node::replication() const { return trust_->replication; }

const records::Authority& Node::authority() const { return state_->trust.authority(); }

const records::Registry& Node::registry() const { return trust_->registry; }

bool Node::has_history() const {
  return authority().scope_of(self().id) == records::Audience::kHistory;
}

LockService& Node::locks() { return coordination_->locks; }

KvService& Node::kv() { return coordination_->kv; }

const KvService& Node::kv() const { return coordination_->kv; }

WgClientManager& Node::wg_clients() { return routing_->wg_clients; }

const WgClientManager& Node::wg_clients() const { return routing_->wg_clients; }

RouteSelector& Node::routes() { return routing_->routes; }

const RouteSelector& Node::routes() const { return routing_->routes; }

const WgClientList& Node::clients() const { return routing_->wg_clients.clients(); }

CertificateManager& Node::certificate() { return trust_->certificate; }

const HubClient& Node::hub_client() const { return paths_->hub_client; }

const StatusView& Node::status() const { return reporting_->status; }

void Node::count_drop(DropReason reason) { state_->out.count_drop(reason); }

const IdleTracker& Node::idle() const { return state_->idle; }

HealthReports& Node::health() { return members_->health; }

const HealthReports& Node::health() const { return members_->health; }

LinkMap& Node::link_map() { return reporting_->link_map; }

SightingService& Node::sightings() { return reporting_->sightings; }

const SightingService& Node::sightings() const { return reporting_->sightings; }

LinkRepairManager& Node::link_repair() { return paths_->link_repair; }

RelayServer& Node::relay_server() { return paths_->relay_server; }

const RelayServer& Node::relay_server() const { return paths_->relay_server; }

const RelayShaper& Node::relay_shaper() const { return paths_->relay_shaper; }
const CopyManager& Node::copies() const { return paths_->copies; }

TransportManager& Node::transports() { return paths_->transports; }

PortSearchManager& Node::port_searches() { return paths_->port_searches; }

LanDiscovery& Node::lan_discovery() { return paths_->lan_discovery; }

const PeerRecord& Node::self() const { return state_->self; }

Result<Id, Error> Node::resolve(std::string_view peer) const {
  return routing_->resolver.resolve(peer);
}

std::optional<NameHolder> Node::holder_of(std::string_view name) const {
  return routing_->resolver.holder_of(name);
}

std::string_view Node::service_tag(std::string_view peer) const {
  return routing_->resolver.service_tag(peer);
}

std::vector<const PeerRecord*> Node::service_members(std::string_view tag) const {
  return routing_->resolver.service_members(tag);
}

bool Node::is_unresolvable(std::string_view peer) const {
  return routing_->resolver.is_unresolvable(peer);
}

Lookups& Node::lookups() { return routing_->lookups; }

const Pins& Node::pins() const { return state_->trust.pins(); }

const Directory& Node::directory() const { return state_->directory; }

const SessionTable& Node::sessions() const { return state_->sessions; }

void Node::handle_port_unreachable(Instant now, const Endpoint& to, ConstBytes quote) {
  sessions_->crashes.handle_port_unreachable(now, to, quote);
}

std::optional<Event> Node::poll_event() { return state_->out.poll_event(); }

std::optional<StoreRequest> Node::poll_store_request() { return state_->out.poll_store_request(); }

std::vector<path::UplinkStatus> Node::uplinks(Instant now) const {
  return paths_->uplinks.status(now);
}

void Node::set_learned_hub_endpoints(Instant now, const Id& hub, std::vector<Endpoint> endpoints) {
  paths_->hub_client.set_resolved(now, hub, std::move(endpoints));
}

Result<void, Error> Node::discover_hubs(Instant now, const std::vector<Endpoint>& endpoints) {
  return paths_->hub_client.discover(now, endpoints);
}

void Node::set_nat64(Instant now, path::Nat64 nat64) {
  paths_->hub_client.set_nat64(now, std::move(nat64));
}

const LocalEndpoints& Node::local_endpoints() const { return paths_->local_endpoints; }

bool Node::is_allowed(const Id& peer) const { return members_->admission.is_allowed(peer); }

dataplane::ForwardingTable Node::update_forwarding_table() {
  return routing_->update_forwarding_table();
}

dataplane::ForwardingTable Node::forwarding_table() const { return routing_->forwarding_table(); }

bool Node::has_receiver_index(wireguard::ReceiverIndex index) const {
  return state_->sessions.has_receiver_index(index);
}

void Node::send_relayed(const Transmit& to, ConstBytes relayed) {
  sessions_->packets.send_relayed(to, relayed);
}

void Node::handle_datagrams(Instant now, PathId path, const Endpoint& from, Bytes bytes,
                            std::size_t segment_size, const Address& local) {
  sessions_->dispatcher.handle_datagrams(now, path, from, bytes, segment_size, local);
}

void Node::handle_decrypted(Instant now, std::span<const dataplane::RxEvent> packets) {
  sessions_->dispatcher.handle_decrypted(now, packets);
}

void Node::handle_receive_report(Instant now, wireguard::ReceiverIndex index,
                                 const wireguard::Device::ReceiveReport& report,
                                 const Address& local) {
  sessions_->dispatcher.handle_receive_report(now, index, report, local);
}

void Node::handle_tun_packet(Instant now, ConstBytes packet) {
  routing_->router.handle_tun_packet(now, packet);
}

void Node::handle_unrouted_packet(Instant now, ConstBytes packet) {
  routing_->router.handle_unrouted_packet(now, packet);
}

void Node::refuse_packet(Instant now, ConstBytes packet) {
  if (const auto header = dataplane::IpPacket::parse(packet))
    routing_->router.refuse_packet(now, packet.first(header->size), *header);
}

void Node::handle_too_large(Instant now, const Endpoint& to, std::size_t datagram_bytes) {
  paths_->manager.handle_too_large(now, to, datagram_bytes);
}

void Node::set_interfaces(Instant now, std::vector<Prefix> subnets, std::vector<Address> addresses,
                          std::uint16_t port) {
  paths_->set_interfaces(now, std::move(subnets), std::move(addresses), port);
}

void Node::set_uplinks(Instant now, std::vector<path::Uplink> uplinks) {
  paths_->set_uplinks(now, std::move(uplinks));
}

void Node::set_tunnels(Instant now, path::TunnelRanges tunnels) {
  paths_->set_tunnels(now, std::move(tunnels));
}

void Node::set_forwarded(Instant now, const std::optional<path::Candidate>& forwarded) {
  paths_->set_forwarded(now, forwarded);
}

void Node::set_interface_mtu(std::size_t bytes) { paths_->set_interface_mtu(bytes); }

void Node::set_hub_endpoints(Instant now, std::size_t hub, std::vector<Endpoint> endpoints) {
  paths_->hub_client.set_endpoints(now, hub, std::move(endpoints));
}

}  // namespace ginnel::node

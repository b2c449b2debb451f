#include "node/node.h"

#include <algorithm>

#include "base/peer_text.h"

namespace ginnel::node {
namespace {

wg::Config device_config(const Config& config, const HandshakeMemory& memory) {
  wg::Config out;
  out.last_timestamp_sent = memory.last_sent();
  out.rekey_after_time = config.rekey_after;
  if (config.forwarding_threads) out.sweep_interval = 1s;
  if (config.rekey_after < out.reject_after_time / 2) {
    out.reject_after_time = std::max(3 * config.rekey_after / 2, config.rekey_after + 10s);
  }
  return out;
}

// After a larger change the clock was wrong before: everything that was planned with it is planned
// again.
constexpr Nanoseconds kClockStep = 60s;

// One of the two refused the other's certificate, maybe only because of the clock. After a new
// handshake both show their certificates again, at once.
void meet_again(Instant now, const Sessions& sessions, wg::Device& device) {
  for (const auto& [handle, session] : sessions.all()) {
    const bool is_refused = session->has_key_pair && !session->hello.is_complete();
    if (is_refused && !session->stock) device.begin_handshake(now, handle);
  }
}

}  // namespace

Node::Node(Config config, OwnIdentity identity, const Stored& stored, std::uint64_t epoch, Rng rng,
           Instant now, Wall wall)
    : config_(std::move(config)),
      identity_(std::move(identity)),
      rng_(std::move(rng)),
      clock_{wall, now},
      out_(config_.forwarding_threads),
      directory_(config_.network_name),
      trust_(identity_.network),
      handshakes_(HandshakeMemory::parse(stored.handshakes).value_or(HandshakeMemory())),
      device_(device_config(config_, handshakes_), identity_.session.clone(), rng_.fork("wg"), now,
              wall),
      sessions_(epoch),
      place_(surroundings(), identity_, epoch, rng_.fork("nat")),
      paths_(surroundings(), place_, rng_),
      hub_rates_(surroundings()),
      repairs_(surroundings(), hub_rates_),
      messaging_(surroundings(), epoch),
      pings_(surroundings()),
      hub_(surroundings(), identity_, trust_, directory_, place_, rng_, epoch),
      attachment_(surroundings(), identity_, trust_, directory_, place_, paths_,
                  rng_.fork("inquiry")),
      transports_(surroundings(), place_, paths_, attachment_),
      hub_news_(surroundings(), attachment_, place_),
      last_peers_(surroundings(), directory_),
      mastership_(surroundings(), identity_, trust_, rng_.fork("master")),
      locks_(surroundings(), identity_, mastership_, rng_.fork("locks")),
      admission_(surroundings(), trust_, hub_, attachment_),
      certificate_(surroundings(), identity_, self_, trust_),
      farewell_(surroundings(), identity_),
      cluster_(surroundings(), identity_, trust_),
      stock_(surroundings(), trust_, handshakes_),
      routes_(surroundings(), identity_, trust_, place_, stock_, hub_.issued()),
      connector_(surroundings()),
      tables_(surroundings(), paths_, repairs_, stock_, routes_, connector_),
      access_(surroundings(), identity_, trust_, hub_, certificate_, tables_),
      overview_(surroundings(), place_, paths_, hub_, attachment_, transports_),
      link_map_(surroundings(), hub_) {
  if (auto pins = Pins::parse(stored.pins)) trust_.pins() = *std::move(pins);
  if (!identity_.is_by_secret()) trust_.revoked().read(stored.revocations, wall);
  self_ = own_record(identity_, trust_, wall);
  (void)trust_.pins().claim(self_);
  access_.start(now, stored);
  if (config_.gossip) cluster_.start(now, stored.tags, rng_.fork("gossip"));
  if (config_.hub) hub_.start(now, stored);
  attachment_.start(now, stored.hubs);
  last_peers_.start(now, stored.peers);
  for (StockPeer& stock : std::exchange(config_.stock_peers, {})) {
    const auto added = stock_.add(now, std::move(stock));
    if (added) continue;
    out_.notice(Notice::Level::kError, std::string(code_name(added.error().code)),
                added.error().text);
  }
  routes_.start(now, stored.offers);
  if (!identity_.is_by_secret()) mastership_.start(now, stored);
  locks_.start(stored);
  certificate_.plan_renewal(now);
}

Surroundings Node::surroundings() {
  return {config_, self_, clock_, directory_, sessions_, device_, out_, *this};
}

// --- the user's side

void Node::change_settings(const Settings& settings) {
  config_.punch = settings.punch;
  config_.probes_per_second = settings.probes_per_second;
  config_.resolve_timeout = settings.resolve_timeout;
  config_.retain = settings.retain;
  config_.overhead_max = settings.overhead_max;
  paths_.change_limits(settings.probes_per_second);
  if (config_.hub && config_.hub->relay_rate != settings.relay_rate) {
    config_.hub->relay_rate = settings.relay_rate;
    hub().apply_relay_rate();
  }
}

bool Node::stays_unknown(std::string_view peer) const {
  if (peer == kMasterText) return identity_.is_by_secret();
  const PeerText text = PeerText::parse(peer, config_.network_name);
  return directory_.is_ambiguous(peer) || stock_.has(peer) || guests().find(text.name) ||
         text.is_elsewhere();
}

Result<Id, Error> Node::resolve(std::string_view peer) const {
  if (peer == kMasterText) return mastership_.present();
  if (const Peer* found = directory_.find_name(peer)) {
    if (is_allowed(found->record.id)) return found->record.id;
    return Fail(Error{Errc::kDenied, std::string(peer) + " is not on this node's network.allow",
                      "add " + found->record.id.text() + " to it, then ginnel config reload"});
  }
  const PeerText text = PeerText::parse(peer, config_.network_name);
  const bool by_address = text.address && std::ranges::count(self_.addresses, *text.address) > 0;
  const bool by_name = !text.name.empty() && text.name == self_.name;
  if (by_name || by_address || text.id == self_.id) return self_.id;
  const std::string who(peer);
  if (stock_.has(peer) || guests().find(text.name)) {
    return Fail(
        Error{Errc::kUnknownPeer,
              who + " is a stock WireGuard peer: it has no Id and takes IP packets only",
              "the system's ping reaches its address, which `ginnel peers` shows; for another "
              "name or other tags, revoke it and export it again"});
  }
  if (directory_.is_ambiguous(peer)) {
    return Fail(Error{Errc::kUnknownPeer, "two peers are called " + who,
                      "name one of them by its Id; `ginnel peers` lists them"});
  }
  if (text.is_elsewhere()) return Fail(not_in_network(peer, config_.network_name));
  const std::string nobody = text.id        ? "nobody here has the Id "
                             : text.address ? "nobody here has the address "
                                            : "nobody here is called ";
  const char* hint = attachment_.is_lost() && !is_hub()
                         ? "no hub answers this node yet, so it may not know all: ginnel status"
                         : "`ginnel peers` lists who is known";
  return Fail(Error{Errc::kUnknownPeer, nobody + who, hint});
}

void Node::leave_for_good(Instant now) {
  if (farewell_.want()) cluster_.leave(now);
}

void Node::leave(Instant now) {
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->is_ready()) (void)sessions_.push_frame(*session, control::Goodbye{});
  }
  handshakes_.note_sent(now, device_.last_timestamp_sent());
  if (handshakes_.take_all()) out_.store("handshakes", handshakes_.write());
}

// --- the driver's side

void Node::set_wall(Instant now, Wall wall) {
  const Nanoseconds change = wall - clock_.at(now);
  clock_ = {wall, now};
  device_.set_wall(now, wall);
  cluster_.set_clock(now, wall);
  hub_.set_wall(now, wall);
  mastership_.set_wall(now, wall);
  if (std::chrono::abs(change) < kClockStep) return;
  certificate_.clock_was_set(now);
  meet_again(now, sessions_, device_);
}

void Node::handle_stored(std::uint64_t ticket) {
  certificate_.handle_stored(ticket);
  hub_.handle_stored(ticket);
  mastership_.handle_stored(ticket);
}

void Node::handle_not_stored(std::uint64_t ticket) {
  hub_.handle_not_stored(ticket);
  mastership_.handle_not_stored(ticket);
}

void Node::set_interfaces(Instant now, std::vector<Prefix> subnets, std::vector<Address> addresses,
                          std::uint16_t port) {
  if (place_.set_interfaces(std::move(subnets), std::move(addresses), port)) try_everything(now);
}

void Node::set_tunnels(Instant now, path::TunnelRanges tunnels) {
  if (place_.set_tunnels(std::move(tunnels))) paths_.refresh_all(now);
}

void Node::set_forwarded(Instant now, const std::optional<path::Candidate>& forwarded) {
  if (!place_.set_forwarded(forwarded)) return;
  attachment_.announce(now);
  paths_.refresh_all(now);
}

void Node::set_interface_mtu(std::size_t bytes) {
  place_.set_interface_mtu(bytes);
  paths_.interface_mtu_changed();
}

void Node::set_hub_endpoints(Instant now, std::size_t hub, std::vector<Endpoint> endpoints) {
  attachment_.set_endpoints(now, hub, std::move(endpoints));
}

void Node::set_public_endpoint(Instant now, const Endpoint& endpoint) {
  if (!config_.hub || config_.hub->public_endpoint == endpoint) return;
  config_.hub->public_endpoint = endpoint;
  hub_.moved(now);
  attachment_.announce(now);
}

void Node::resumed(Instant now) { try_everything(now); }

// --- the functions of Reach

Result<PeerRecord, Refusal> Node::admit(Instant now, ConstBytes chain) {
  return admission_.admit(now, chain);
}

void Node::report_refusal(Instant now, Session& session, const Refusal& why) {
  admission_.report_refusal(now, session, why);
}

bool Node::still_holds(Instant now, const PeerRecord& record) const {
  return admission_.still_holds(now, record);
}

bool Node::may_check_signature(Instant now, Session& session) {
  return admission_.may_check_signature(now, session);
}

void Node::nodes_changed(Instant now) {
  connector_.connect_to_all(now);
  routes_.review_soon(now);
  messaging_.resume(now);
}

void Node::hubs_changed(Instant now) {
  connector_.handle_hubs(now, attachment_.has_online_hub());
  hub_news_.hubs_changed();
  last_peers_.handle_hubs(now, attachment_.has_online_hub());
}

void Node::master_changed(Instant now) {
  messaging_.messages().leave_former_master();
  messaging_.resume(now);
  locks_.master_changed(now);
}

void Node::self_changed(Instant now, const PeerRecord& before) {
  const bool moved = self_.addresses != before.addresses;
  const bool other_key = self_.session_key != before.session_key;
  const bool renamed = self_.name != before.name;
  if (other_key) attachment_.change_key(before.session_key, self_.session_key);
  if (trust_.pins().claim(self_)) admission_.store_soon(now);
  hub_.set_certificate(now, self_);
  cluster_.set_certified(now, self_);
  if (renamed) access_.renamed(before.name);
  if (renamed) cluster_.rename(now, rng_.fork("gossip"));
  // Hubs get the new certificate in a HELLO, and tell the others by a row. Some nodes must know it
  // at once, so we tell them directly: they check our address with each packet, and our key with
  // each handshake. No row tells about a hub itself, and its sessions would end with the old
  // certificate.
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->stock || !session->has_key_pair) continue;
    if (!session->is_to_hub() && !moved && !other_key && !is_hub()) continue;
    session->hello.announce(now);
    if (session->is_to_hub()) attachment_.announce_to(now, *session);
    sessions_.wake(*session);
  }
  if (moved || other_key || renamed) out_.raise(SelfChanged{});
  out_.forwarding_changed();
}

}  // namespace ginnel::node

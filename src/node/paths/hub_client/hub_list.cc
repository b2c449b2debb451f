// Configured and learned hubs. A hub with a known key gets a handshake immediately. Otherwise its
// certificate is fetched and verified first. It is fetched again while the hub is unresponsive, in
// case the key changed.
#include <algorithm>

#include "base/problem_ids.h"
#include "base/timers.h"
#include "node/paths/hub_client/hub_client.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kBadCertificateBackoff = 30s;
// Refetch a hub's certificate after it has been silent for this long.
constexpr Nanoseconds kKeyRefetchInterval = 15s;

// The `hubs` row: each ConfiguredHub::moved_to, by the address in the configuration.
using HubMoves = std::map<std::string, Endpoint>;

}  // namespace

void HubClient::start(Instant now, ConstBytes stored) {
  const auto moves = records::decode<HubMoves>(stored).value_or(HubMoves());
  for (const HubAddress& hub : config_.hubs) {
    ConfiguredHub& entry = configured_.emplace_back();
    entry.text = hub.text;
    if (entry.text.empty() && !hub.endpoints.empty()) entry.text = hub.endpoints.front().text();
    // With a shared secret, always fetch the certificate. It reveals a mismatch, whereas the
    // handshake would fail silently.
    if (!own_.uses_shared_secret()) entry.key = hub.key;
    if (moves.contains(entry.text)) entry.moved_to = moves.at(entry.text);
    // Use the stored address until the name resolves.
    update_endpoints(
        now, configured_.size() - 1,
        hub.endpoints.empty() && entry.moved_to ? std::vector{*entry.moved_to} : hub.endpoints);
  }
}

// Ignore overlay addresses, which Ginnel itself may have written to /etc/hosts.
void HubClient::set_endpoints(Instant now, std::size_t index, std::vector<Endpoint> endpoints) {
  std::erase_if(endpoints,
                [&](const Endpoint& e) { return local_endpoints_.is_in_overlay(e.address); });
  update_endpoints(now, index, std::move(endpoints));
}

void HubClient::set_nat64(Instant now, path::Nat64 nat64) {
  if (nat64 == nat64_) return;
  nat64_ = std::move(nat64);
  refresh_endpoints(now);
}

// A hub behind a NAT also lists its LAN address. A hub with only private addresses is dialed
// anyway, because the operator has chosen it.
std::vector<Endpoint> HubClient::dialable(const std::vector<Endpoint>& endpoints) const {
  std::vector<Endpoint> out = endpoints;
  std::erase_if(
      out, [&](const Endpoint& at) { return !local_endpoints_.tunnels().may_probe(at.address); });
  return nat64_.expand(out.empty() ? endpoints : out);
}

void HubClient::refresh_endpoints(Instant now) {
  for (std::size_t i = 0; i < configured_.size(); ++i) {
    if (!configured_[i].endpoints.empty()) connect_configured(now, i);
  }
  for (const auto& [id, hub] : learned_.all()) {
    if (!hub.is_dormant) connect_learned(now, hub.info.session);
  }
}

// If resolution fails, the previous addresses stay in use.
void HubClient::update_endpoints(Instant now, std::size_t index, std::vector<Endpoint> endpoints) {
  if (index >= configured_.size() || endpoints.empty()) return;
  if (std::exchange(configured_[index].endpoints, endpoints) != endpoints)
    connect_configured(now, index);
}

void HubClient::connect_configured(Instant now, std::size_t index) {
  const ConfiguredHub& hub = configured_[index];
  if (hub.key) return connect(now, *hub.key);
  certificate_fetcher_.start(now, index, candidate_endpoints(hub));
}

std::vector<Endpoint> HubClient::candidate_endpoints(const ConfiguredHub& hub) const {
  std::vector<Endpoint> out = hub.endpoints;
  const auto add = [&](const Endpoint& at) {
    if (std::ranges::count(out, at) == 0 && !local_endpoints_.is_in_overlay(at.address))
      out.push_back(at);
  };
  if (hub.moved_to) add(*hub.moved_to);
  if (hub.found_at) add(*hub.found_at);
  if (hub.key) std::ranges::for_each(learned_.endpoints_of(*hub.key), add);
  return dialable(out);
}

// Caches the hub's current address if it differs from the configured ones.
void HubClient::cache_address(const Session& hub) {
  const Endpoint at = nat64_.original(hub.route->endpoint);
  const auto moved_to = is_configured_at(hub.key, at) ? std::nullopt : std::optional(at);
  bool changed = false;
  HubMoves moves;
  for (ConfiguredHub& entry : configured_) {
    if (entry.key == hub.key) changed |= std::exchange(entry.moved_to, moved_to) != moved_to;
    if (entry.moved_to) moves[entry.text] = *entry.moved_to;
  }
  if (changed) out_.store("hubs", records::encode(moves));
}

bool HubClient::is_configured_at(const crypto::SessionPublic& key, const Endpoint& at) const {
  return std::ranges::any_of(configured_, [&](const ConfiguredHub& entry) {
    return entry.key == key && std::ranges::count(entry.endpoints, at) > 0;
  });
}

// Returns the cached endpoint, or else the configured one.
std::optional<Endpoint> HubClient::last_known_endpoint(const crypto::SessionPublic& key) const {
  for (const ConfiguredHub& entry : configured_) {
    if (entry.key != key) continue;
    if (entry.moved_to) return entry.moved_to;
    if (!entry.endpoints.empty()) return entry.endpoints.front();
  }
  return std::nullopt;
}

void HubClient::detect_move(Session& hub) {
  HubDialer& dialer = *hub.hub.dialer;
  const Endpoint at = hub.route->endpoint;
  if (!dialer.last_endpoint) dialer.last_endpoint = last_known_endpoint(hub.key);
  const auto before = std::exchange(dialer.last_endpoint, at);
  if (!before || *before == at) return;
  // Alternating between a hub's configured or advertised addresses is not a move.
  const Endpoint from = nat64_.original(*before);
  const Endpoint to = nat64_.original(at);
  if (is_configured_at(hub.key, from) && is_configured_at(hub.key, to)) return;
  const auto has_both = [&](const std::vector<Endpoint>& list) {
    return std::ranges::count(list, from) > 0 && std::ranges::count(list, to) > 0;
  };
  if (const auto learned = learned_.all().find(*hub.id); learned != learned_.all().end()) {
    if (has_both(learned->second.info.endpoints) || has_both(learned->second.resolved)) return;
  }
  dialer.moved_from = before;
  const Peer* known = directory_.find(*hub.id);
  out_.notice(Notice::Level::kInfo, {},
              (known ? known->record.name : hub.id->text()) + " moved from " + before->text() +
                  " to " + at.text());
}

// One hub may have several entries, one per address.
void HubClient::connect(Instant now, const crypto::SessionPublic& key) {
  std::vector<Endpoint> endpoints;
  for (const ConfiguredHub& hub : configured_) {
    if (hub.key != key) continue;
    for (const Endpoint& endpoint : candidate_endpoints(hub)) {
      if (std::ranges::count(endpoints, endpoint) == 0) endpoints.push_back(endpoint);
    }
  }
  dial(now, key, std::move(endpoints));
}

// Adds the hub, or changes its endpoints. An established session is never moved, because a hub
// could then redirect its traffic at a victim.
void HubClient::dial(Instant now, const crypto::SessionPublic& key,
                     std::vector<Endpoint> endpoints) {
  Session* existing = find_by_key(key);
  if (!existing || !existing->hub.link) return add(now, key, std::move(endpoints));
  Session& session = *existing;
  session.hub.dialer->endpoints = std::move(endpoints);
  session.hub.dialer->endpoint = 0;
  paths_.refresh(now, session);
  wake(session);
  const std::vector<Endpoint>& candidates = session.hub.dialer->endpoints;
  const bool is_current =
      session.route && std::ranges::count(candidates, session.route->endpoint) > 0;
  if (is_current || session.has_key_pair || is_registered_here(session)) return;
  session_control_->set_route(now, session, {kSocket, session.hub.dialer->endpoints.front()});
  device_.start_handshake(now, session.handle);
  session.hub.dialer->next = now + kHubEndpointTimeout;
}

// A hub that has moved and changed its key may be known only at an endpoint that it advertised
// earlier. Its certificate is therefore requested there too, but within the probe budget. The
// fetcher keeps an endpoint for a while after the dialer has dropped it, so is_unvalidated() would
// miss some.
std::optional<Transmit> HubClient::poll_transmit(Instant now, Bytes slot) {
  while (const auto request = certificate_fetcher_.poll_transmit(now, slot)) {
    const bool is_probe = request->path == kSocket && !is_trusted(request->to);
    if (!is_probe || paths_.consume_probe_budget(now, request->to.address)) return request;
  }
  return std::nullopt;
}

void HubClient::handle_stun_response(Instant now, const Endpoint& from, ConstBytes bytes) {
  const auto found = certificate_fetcher_.handle_response(now, from, bytes);
  if (!found) return;
  ConfiguredHub& hub = configured_[found->hub];
  const auto certificate = trust_.parse(found->chain);
  const auto record = trust_.inspect(
      found->chain, clock_.validation_time(now, certificate ? certificate->not_before() : Wall{}));
  if (record && record->id.is_hub()) {
    hub.wrong_network = false;
    hub.found_at = nat64_.original(from);
    return handle_key_discovered(now, found->hub, record->session_key);
  }
  certificate_fetcher_.pause(found->hub, now + kBadCertificateBackoff);
  if (!record && record.error().code == wire::RejectCode::kWrongNetwork) {
    hub.wrong_network = true;
  } else {
    out_.notice(
        Notice::Level::kWarning, {},
        "hub " + from.text() + ": " + (record ? "not a hub certificate" : record.error().text));
  }
}

void HubClient::handle_key_discovered(Instant now, std::size_t index,
                                      const crypto::SessionPublic& key) {
  ConfiguredHub& hub = configured_[index];
  certificate_fetcher_.stop(index);
  hub.refetch_at = now + kKeyRefetchInterval;
  const auto former = hub.key != key ? hub.key : std::nullopt;
  // The former hub may have moved, and left its address to another one that is known already.
  const Session* known = find_by_key(key);
  const bool has_moved =
      former && known && known->is_to_hub() && !learned_.endpoints_of(*former).empty();
  if (former && !has_moved) drop_hub(now, *former, "hub key changed");
  hub.key = key;
  connect(now, key);
  if (has_moved) connect_learned(now, *former);
}

// Returns true if the operator has supplied the endpoint, or a hub has responded there.
bool HubClient::is_trusted(const Endpoint& endpoint) const {
  const Endpoint original = nat64_.original(endpoint);
  // With DNS64, a configured name resolves to the translated form.
  const auto is_in = [&](const std::vector<Endpoint>& list) {
    return std::ranges::count(list, original) > 0 || std::ranges::count(list, endpoint) > 0;
  };
  const bool is_in_config = std::ranges::any_of(configured_, [&](const ConfiguredHub& hub) {
    return is_in(hub.endpoints) || hub.moved_to == original;
  });
  return is_in_config || is_in(supplied_) || learned_.is_validated(original);
}

// Asks the dialers and not the hubs' records, since a dialer keeps an endpoint that its hub has
// withdrawn if there is no other.
bool HubClient::is_unvalidated(const Endpoint& endpoint) const {
  if (is_trusted(endpoint)) return false;
  return std::ranges::any_of(sessions_.hubs(), [&](const auto& hub) {
    return std::ranges::count(hub.second->hub.dialer->endpoints, endpoint) > 0;
  });
}

bool HubClient::awaits_validation(const Session& session) const {
  const bool is_lost =
      session.is_to_hub() && !session.has_key_pair && device_.current_key_pair(session.handle);
  return is_lost && session.uses_path(kSocket) && is_unvalidated(session.route->endpoint);
}

void HubClient::connect_learned(Instant now, const crypto::SessionPublic& key) {
  std::vector<Endpoint> endpoints = learned_.endpoints_of(key);
  std::erase_if(endpoints,
                [&](const Endpoint& at) { return local_endpoints_.is_in_overlay(at.address); });
  if (endpoints.empty()) return;
  if (is_configured(key)) return connect(now, key);  // keep the configured addresses too
  dial(now, key, dialable(endpoints));
}

Result<void, Error> HubClient::discover(Instant now, const std::vector<Endpoint>& endpoints) {
  if (has_all_hubs()) {
    return Fail(Error{Errc::kUsage, "hub moved: all hubs are already online", hints::kListHubs});
  }
  idle_.record_use(now);
  supplied_ = endpoints;
  for (std::size_t i = 0; i < configured_.size(); ++i) {
    if (!configured_[i].key) certificate_fetcher_.start(now, i, endpoints);
  }
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (hub->is_to_online_hub()) continue;
    HubDialer& dialer = *hub->hub.dialer;
    std::erase_if(dialer.endpoints,
                  [&](const Endpoint& at) { return std::ranges::count(endpoints, at) > 0; });
    dialer.endpoints.insert(dialer.endpoints.begin(), endpoints.begin(), endpoints.end());
    dialer.endpoint = dialer.endpoints.size();  // wraps to the first endpoint
    dialer.next = now;
    hub->has_key_pair = false;
    out_.forwarding_changed(hub->handle);
    wake(*hub);
  }
  return {};
}

void HubClient::refresh_hub_keys(Instant now) {
  for (std::size_t i = 0; i < configured_.size(); ++i) {
    ConfiguredHub& hub = configured_[i];
    // Another hub may take over a revoked one's address. That matters only if no hub is online.
    if (!hub.key && hub.revoked_key) {
      hub.refetch_at.reset();
      if (has_online_hub() || config_.hub) {
        certificate_fetcher_.stop(i);
      } else {
        certificate_fetcher_.start(now, i, candidate_endpoints(hub));
      }
    }
    if (!hub.key) continue;
    const Session* session = find_by_key(*hub.key);
    const bool online = session && session->is_to_online_hub();
    if (online) {
      hub.wrong_network = false;
      hub.found_at.reset();
    }
    // No certificate is needed if the hub is online or is this node (a hub may list itself).
    if (online || hub.key == device_.public_key()) {
      hub.refetch_at.reset();
      certificate_fetcher_.stop(i);
    } else if (!hub.refetch_at) {
      hub.refetch_at = now + kKeyRefetchInterval;
    } else if (*hub.refetch_at <= now) {
      hub.refetch_at = now + kKeyRefetchInterval;
      certificate_fetcher_.start(now, i, candidate_endpoints(hub));
    }
  }
}

void HubClient::handle_timeout(Instant now) {
  certificate_fetcher_.handle_timeout(now);
  refresh_hub_keys(now);
  expire_learned_hubs(now);
  report_diagnoses(now);
}

std::optional<Instant> HubClient::next_timeout() const {
  std::optional<Instant> out = earlier(certificate_fetcher_.next_timeout(), learned_.next_expiry());
  for (const ConfiguredHub& hub : configured_) out = earlier(out, hub.refetch_at);
  // Wake immediately if report_diagnoses() has not seen the problem yet.
  const bool changed = !diagnosis_tracker_.next_check() && !has_all_hubs();
  return earlier(out, changed ? Instant{} : diagnosis_tracker_.next_check());
}

// Uses each online hub's current address. An offline hub's first candidate is included only to
// detect that nothing responds.
void HubClient::refresh_stun_servers(Instant now) {
  std::vector<StunServer> servers;
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (session->hub.dialer->endpoints.empty()) continue;
    // Unvalidated learned endpoints get handshakes but no STUN, even if the hub answers over TCP.
    const bool has_answered = session->is_to_online_hub() || session->has_key_pair;
    const auto current = has_answered ? session->udp_endpoint() : std::nullopt;
    const Endpoint& first = session->hub.dialer->endpoints[0];
    if (!current && is_unvalidated(first)) continue;
    StunServer& server = servers.emplace_back();
    server.main = current.value_or(first);
    const auto& registration = session->hub.link->registration();
    if (registration) server.probe_port = registration->probe_port;
  }
  local_endpoints_.nat().set_servers(now, std::move(servers));
}

bool HubClient::is_configured(const crypto::SessionPublic& key) const {
  return std::ranges::any_of(configured_, [&](const auto& hub) { return hub.key == key; });
}

void HubClient::change_key(const crypto::SessionPublic& from, const crypto::SessionPublic& to) {
  for (ConfiguredHub& hub : configured_) {
    if (hub.key == from) hub.key = to;
  }
}

void HubClient::handle_certificate_rejected(Session& session, wire::RejectCode code) {
  set_rejection(session, code);
  session.hub.is_revoked = code == wire::RejectCode::kRevoked;
  for (ConfiguredHub& hub : configured_) {
    if (hub.key == session.key && code == wire::RejectCode::kWrongNetwork) hub.wrong_network = true;
  }
}

// A peer that merely claims a hub's key must not shadow the real hub.
Session* HubClient::find_by_key(const crypto::SessionPublic& key) const {
  for (const auto& [handle, hub] : sessions_.hubs()) {
    if (hub->key == key) return hub;
  }
  const auto handle = device_.find_peer(key);
  Session* session = handle ? find(*handle) : nullptr;
  const bool is_peer = session && session->id && !session->id->is_hub();
  return is_peer && directory_.key_owner(key) != session->id ? nullptr : session;
}

bool HubClient::has_online_hub() const {
  return std::ranges::any_of(sessions_.hubs(),
                             [](const auto& entry) { return entry.second->is_to_online_hub(); });
}

bool HubClient::is_lost() const {
  return !has_online_hub() && (!sessions_.hubs().empty() || !unidentified_hubs().empty());
}

bool HubClient::has_all_hubs() const {
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (!session->is_to_online_hub()) return false;
  }
  return unidentified_hubs().empty();
}

std::optional<Endpoint> HubClient::endpoint() const {
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (session->is_direct()) return session->default_route()->endpoint;
  }
  return std::nullopt;
}

// Returns status entries for configured hubs without a session.
std::vector<HubStatus> HubClient::unidentified_hubs() const {
  std::vector<HubStatus> out;
  for (const ConfiguredHub& hub : configured_) {
    const bool has_session = hub.key && find_by_key(*hub.key);
    if (has_session || hub.key == device_.public_key()) continue;
    if (hub.revoked_key && (has_online_hub() || config_.hub)) continue;
    HubStatus& row = out.emplace_back();
    row.endpoint = hub.endpoints.empty() ? hub.text : hub.endpoints.front().text();
    row.diagnosis = diagnose_hub({.hub = hub.text.empty() ? row.endpoint : hub.text,
                                  .has_address = !hub.endpoints.empty(),
                                  .wrong_network = hub.wrong_network,
                                  .uses_shared_secret = own_.uses_shared_secret(),
                                  .no_hub_online = !has_online_hub(),
                                  .is_local_hub = config_.hub.has_value()});
  }
  return out;
}

}  // namespace ginnel::node

#include "node/identity/joiner.h"

#include <algorithm>

#include "base/hub_errors.h"
#include "base/timers.h"
#include "node/identity/hub_record.h"
#include "proto/wire/fields.h"
#include "proto/wire/frame.h"
#include "proto/wire/hello.h"
#include "proto/wire/network_key.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

constexpr std::size_t kJoinPlaintextMax = wire::kFrameHeaderBytes + wire::Join::kBytesMax;

// Fragments must not nest.
bool is_fragment(ConstBytes plaintext) {
  const auto first = wire::FrameReader(plaintext).next();
  return first && first->type == wire::FrameType::kFragment;
}

wire::HubEntry entry_of(const VerifiedHub& hub) {
  wire::HubEntry out{hub.record.session_key, hub.record.name, {}};
  for (const Endpoint& endpoint : hub.endpoints) out.endpoints.push_back(endpoint.text());
  return out;
}

std::uint64_t last_binding_number(ConstBytes own_chain) {
  const auto chain = wire::parse_chain(own_chain);
  return chain ? chain->leaf.key_binding.sequence : 0;
}

// Estimates the hub's clock offset from a just-issued certificate. Returns it only if it is large
// enough to fail validation.
std::optional<Nanoseconds> hub_ahead(ConstBytes chain, Wall wall) {
  constexpr std::uint64_t kLastSecond = 9'000'000'000;  // near the limit of Wall
  const auto parsed = wire::parse_chain(chain);
  if (!parsed) return std::nullopt;
  const auto hub_time =
      std::chrono::seconds(std::min(parsed->leaf.not_before_seconds, kLastSecond));
  const Nanoseconds ahead = Wall{} + hub_time - wall;
  return std::chrono::abs(ahead) >= kClockSkewMax ? std::optional(ahead) : std::nullopt;
}

bool all_rejected(const auto& attempts) {
  return std::ranges::all_of(attempts, [](const auto& a) { return a.second.rejected; });
}

}  // namespace

Joiner::Joiner(Options options, const LocalIdentity& identity, Rng rng, Instant now, Wall wall)
    : options_(std::move(options)),
      identity_(identity),
      binding_number_(wire::next_key_binding_sequence(wall, last_binding_number(identity.chain))),
      start_(now),
      wall_at_start_(wall),
      device_({}, identity.session.clone(), rng.fork("wg"), now, wall) {
  for (std::size_t i = 0; i < options_.token.hubs.size(); ++i) {
    auto endpoints =
        i < options_.endpoints.size() ? options_.endpoints[i] : std::vector<Endpoint>{};
    if (!endpoints.empty()) next_hubs_.push_back({options_.token.hubs[i], std::move(endpoints)});
  }
  try_next_hub(now);
}

void Joiner::try_next_hub(Instant now) {
  if (next_hubs_.empty()) return;
  NextHub next = std::move(next_hubs_.front());
  next_hubs_.pop_front();
  next_hub_at_ = now + kHandshakeTimeout;
  add_hub(now, next.hub, std::move(next.endpoints));
}

void Joiner::add_hub(Instant now, const wire::TokenHub& hub, std::vector<Endpoint> endpoints) {
  wireguard::PeerConfig config;
  config.timing = wireguard::Timing::kGinnel;
  const auto peer = device_.add_peer(now, hub.session, std::move(config));
  if (!peer) return;  // the same hub twice, or an invalid key
  device_.set_endpoint(now, *peer, kSocket, endpoints.front());
  device_.start_handshake(now, *peer);
  Attempt attempt;
  attempt.endpoints = std::move(endpoints);
  attempt.endpoint_since = now;
  attempts_.emplace(*peer, std::move(attempt));
  hub_keys_.emplace(*peer, hub.session);
}

void Joiner::handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes bytes) {
  const auto opened = device_.open(now, path, from, bytes);
  handle_device_events(now);
  if (opened && !opened->plaintext.empty()) handle_frames(now, opened->peer, opened->plaintext);
}

void Joiner::set_connected(Instant now, const Endpoint& at, bool is_connected) {
  for (auto& [peer, attempt] : attempts_) {
    const auto match = std::ranges::find(attempt.endpoints, at);
    const auto index = static_cast<std::size_t>(match - attempt.endpoints.begin());
    const bool changed = attempt.path == kTcp ? !is_connected && index == attempt.endpoint
                                              : is_connected && match != attempt.endpoints.end();
    if (!changed || attempt.rejected || attempt.busy) continue;
    attempt.path = is_connected ? kTcp : kSocket;
    attempt.endpoint = index;
    attempt.endpoint_since = now;
    attempt.established = false;
    device_.set_endpoint(now, peer, attempt.path, at);
    device_.start_handshake(now, peer);
  }
}

void Joiner::handle_device_events(Instant now) {
  while (auto event = device_.poll_event()) {
    if (const auto* up = std::get_if<wireguard::SessionEstablished>(&*event)) {
      const auto it = attempts_.find(up->peer);
      if (it == attempts_.end() || it->second.established) continue;
      it->second.established = true;
      next_hub_at_ = now + kResponseTimeout;
      it->second.join.start(now);
    } else if (const auto* unknown = std::get_if<wireguard::UnknownInitiator>(&*event)) {
      device_.reject(unknown->token);
    }
  }
}

void Joiner::handle_frames(Instant now, wireguard::PeerHandle peer, ConstBytes plaintext) {
  const auto it = attempts_.find(peer);
  if (it == attempts_.end() || outcome_) return;
  wire::FrameReader frames(plaintext);
  while (const auto frame = frames.next()) {
    if (frame->type == wire::FrameType::kFragment) {
      const auto fragment = wire::parse_fragment(frame->body);
      const auto reassembled = fragment ? it->second.fragments.add(now, *fragment) : std::nullopt;
      if (reassembled && !is_fragment(*reassembled)) return handle_frames(now, peer, *reassembled);
    } else if (frame->type == wire::FrameType::kNetworkKey) {
      auto received = wire::parse_network_key(frame->body);
      const bool matches =
          received && crypto::derive_public_key(received->key) == options_.token.network;
      if (matches) network_key_ = std::move(received->key);
    } else if (frame->type == wire::FrameType::kJoined) {
      if (const auto joined = wire::parse_joined(frame->body)) handle_joined(now, peer, *joined);
    } else if (frame->type == wire::FrameType::kRejected) {
      const auto rejected = wire::parse_rejected(frame->body);
      if (rejected) handle_rejected(now, it->second, *rejected);
    }
  }
}

void Joiner::handle_joined(Instant now, wireguard::PeerHandle peer, const wire::Joined& joined) {
  const TrustStore trust(options_.token.network);
  Attempt& attempt = attempts_.at(peer);
  auto self = trust.inspect(joined.chain, wall(now));
  if (!self) {
    Rejection reason = self.error();
    if (reason.code == RejectCode::kCertificateExpired) {
      reason.hub_clock_offset = hub_ahead(joined.chain, wall(now));
    }
    return fail(attempt, std::move(reason));
  }
  auto hub = verify_hub_record(joined.hubs.front(), trust, wall(now));
  if (!hub) return fail(attempt, hub.error());
  const bool is_for_us = self->identity_key == crypto::derive_public_key(identity_.identity) &&
                         self->session_key == device_.public_key() && self->id == identity_.id();
  if (!is_for_us)
    return fail(attempt,
                {RejectCode::kMalformed, "the hub issued a certificate for a different node", {}});
  if (hub->record.session_key != hub_keys_.at(peer)) {
    return fail(attempt,
                {RejectCode::kMalformed, "the hub presented another hub's certificate", {}});
  }
  if (hub->endpoints.empty()) hub->endpoints = {attempt.endpoints[attempt.endpoint]};
  outcome_ = JoinResult{.chain = to_vector(joined.chain),
                        .self = *std::move(self),
                        .hub = hub->record,
                        .overlay_v4 = joined.overlay_v4,
                        .network_name = joined.network_name,
                        .hubs = {entry_of(*hub)}};
  for (std::size_t i = 1; i < joined.hubs.size(); ++i) {
    const auto other = verify_hub_record(joined.hubs[i], trust, wall(now));
    if (other && !other->endpoints.empty()) (*outcome_)->hubs.push_back(entry_of(*other));
  }
}

void Joiner::handle_rejected(Instant now, Attempt& attempt, const wire::Rejected& rejected) {
  // A retransmitted JOIN with the previous name gets a response of its own.
  if (rejected.code == RejectCode::kNameMismatch && rejected.text == options_.name) return;
  attempt.join.stop();
  // Another ephemeral node can take the offered name before we claim it.
  const bool may_rename = !attempt.is_renamed || options_.token.is_ephemeral;
  const bool is_other_name = rejected.code == RejectCode::kNameMismatch && may_rename;
  if (is_other_name && wire::is_valid_name(rejected.text)) {
    attempt.is_renamed = true;
    options_.name = rejected.text;
    return attempt.join.start(now);
  }
  // Busy is transient. Retry with a new session, since the hub may drop this one.
  attempt.busy = rejected.code == RejectCode::kBusy;
  if (attempt.busy) {
    attempt.established = false;
    last_rejection_ = {rejected.code, std::string(rejected.text), {}};
    return;
  }
  fail(attempt, {rejected.code, std::string(rejected.text), {}});
}

void Joiner::fail(Attempt& attempt, Rejection rejection) {
  attempt.join.stop();
  attempt.rejected = true;
  // The issuing hub is tried first and has the most accurate reason, so "unknown token" must not
  // replace it.
  const bool is_less_specific = last_rejection_ && rejection.code == RejectCode::kTokenInvalid;
  if (!is_less_specific) last_rejection_ = std::move(rejection);
  next_hub_at_ = {};  // immediately
  if (next_hubs_.empty() && all_rejected(attempts_)) outcome_ = Fail(*last_rejection_);
}

void Joiner::handle_timeout(Instant now) {
  if (next_hub_at_ <= now && !outcome_) try_next_hub(now);
  for (auto& [peer, attempt] : attempts_) {
    if (attempt.established || now - attempt.endpoint_since < kEndpointTimeout) continue;
    attempt.endpoint_since = now;
    if (attempt.endpoints.size() < 2 && attempt.path == kSocket && !attempt.busy) continue;
    if (!attempt.busy) attempt.path = kSocket;
    if (!attempt.busy) attempt.endpoint = (attempt.endpoint + 1) % attempt.endpoints.size();
    device_.set_endpoint(now, peer, attempt.path, attempt.endpoints[attempt.endpoint]);
    device_.start_handshake(now, peer);
  }
  device_.handle_timeout(now);
  handle_device_events(now);
}

std::optional<Transmit> Joiner::poll_transmit(Instant now, Bytes slot) {
  if (auto transmit = device_.poll_transmit(now, slot)) return transmit;
  if (outcome_) return std::nullopt;
  for (auto& [peer, attempt] : attempts_) {
    if (!attempt.join.poll_due(now)) continue;
    if (auto transmit = transmit_join(now, peer, attempt, slot)) return transmit;
  }
  return std::nullopt;
}

std::optional<Transmit> Joiner::transmit_join(Instant now, wireguard::PeerHandle peer,
                                              Attempt& attempt, Bytes slot) {
  wire::Join join;
  join.secret = options_.token.secret.clone();
  join.session = device_.public_key();
  join.role = identity_.role;
  join.name = options_.name;
  join.endpoints = options_.own_endpoints;
  join.key_binding.sequence = binding_number_;
  wire::sign_join(join, identity_.identity, identity_.network, hub_keys_.at(peer));
  std::array<std::byte, kJoinPlaintextMax> plaintext{};
  const std::size_t size = wire::write_frame(join, plaintext);
  const auto sealed = device_.seal(now, peer, Bytes(plaintext).first(size), slot);
  if (!sealed) return std::nullopt;
  return Transmit{.path = attempt.path, .to = attempt.endpoints[attempt.endpoint], .size = *sealed};
}

std::optional<Instant> Joiner::next_timeout() const {
  std::optional<Instant> out = device_.next_timeout();
  if (!next_hubs_.empty() && !outcome_) out = earlier(out, next_hub_at_);
  for (const auto& [peer, attempt] : attempts_) {
    out = earlier(out, attempt.join.next());
    if (!attempt.established) out = earlier(out, attempt.endpoint_since + kEndpointTimeout);
  }
  return out;
}

}  // namespace ginnel::node

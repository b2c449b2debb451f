#include "node/identity/joiner.h"

#include <algorithm>

#include "base/causes.h"
#include "base/timers.h"
#include "node/identity/hub_proof.h"
#include "proto/control/fields.h"
#include "proto/control/frame.h"
#include "proto/control/hello.h"
#include "proto/control/network_key.h"

namespace ginnel::node {
namespace {

using control::RefusedCode;

constexpr std::size_t kJoinPlaintextMax = control::kFrameHeaderBytes + control::Join::kBytesMax;

// A fragment must not contain a fragment (docs/wire/ginnel.md section 10).
bool is_fragment(ConstBytes plaintext) {
  const auto first = control::FrameReader(plaintext).next();
  return first && first->type == control::FrameType::kFragment;
}

control::HubEntry entry_of(const ProvenHub& hub) {
  control::HubEntry out{hub.record.session_key, hub.record.name, {}};
  for (const Endpoint& endpoint : hub.endpoints) out.endpoints.push_back(endpoint.text());
  return out;
}

std::uint64_t last_consent(ConstBytes own_chain) {
  const auto chain = control::parse_chain(own_chain);
  return chain ? chain->leaf.consent.number : 0;
}

// The hub has just signed this certificate, so it shows the hub's clock. If that is far from ours,
// the certificate looks expired or not yet valid.
std::optional<Nanoseconds> hub_ahead(ConstBytes chain, Wall wall) {
  constexpr std::uint64_t kLastSecond = 9'000'000'000;  // a Wall ends soon after it
  const auto parsed = control::parse_chain(chain);
  if (!parsed) return std::nullopt;
  const auto there = std::chrono::seconds(std::min(parsed->leaf.not_before_seconds, kLastSecond));
  const Nanoseconds ahead = Wall{} + there - wall;
  return std::chrono::abs(ahead) >= kClockError ? std::optional(ahead) : std::nullopt;
}

bool all_refused(const auto& attempts) {
  return std::ranges::all_of(attempts, [](const auto& a) { return a.second.refused; });
}

}  // namespace

Joiner::Joiner(Options options, const OwnIdentity& identity, Rng rng, Instant now, Wall wall)
    : options_(std::move(options)),
      identity_(identity),
      consent_(control::next_consent(wall, last_consent(identity.chain))),
      start_(now),
      wall_at_start_(wall),
      device_({}, identity.session.clone(), rng.fork("wg"), now, wall) {
  for (std::size_t i = 0; i < options_.token.hubs.size(); ++i) {
    auto endpoints =
        i < options_.endpoints.size() ? options_.endpoints[i] : std::vector<Endpoint>{};
    if (!endpoints.empty()) next_hubs_.push_back({options_.token.hubs[i], std::move(endpoints)});
  }
  ask_next_hub(now);
}

void Joiner::ask_next_hub(Instant now) {
  if (next_hubs_.empty()) return;
  NextHub next = std::move(next_hubs_.front());
  next_hubs_.pop_front();
  ask_next_at_ = now + kSilentHubTime;
  add_hub(now, next.hub, std::move(next.endpoints));
}

void Joiner::add_hub(Instant now, const control::TokenHub& hub, std::vector<Endpoint> endpoints) {
  wg::PeerConfig config;
  config.timing = wg::Timing::kOwnNode;
  const auto peer = device_.add_peer(now, hub.session, std::move(config));
  if (!peer) return;  // the same hub twice, or an invalid key
  device_.set_endpoint(now, *peer, kSocket, endpoints.front());
  device_.begin_handshake(now, *peer);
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
    const auto place = std::ranges::find(attempt.endpoints, at);
    const auto index = static_cast<std::size_t>(place - attempt.endpoints.begin());
    const bool is_news = attempt.path == kTcp ? !is_connected && index == attempt.endpoint
                                              : is_connected && place != attempt.endpoints.end();
    if (!is_news || attempt.refused || attempt.busy) continue;
    attempt.path = is_connected ? kTcp : kSocket;
    attempt.endpoint = index;
    attempt.endpoint_since = now;
    attempt.established = false;
    device_.set_endpoint(now, peer, attempt.path, at);
    device_.begin_handshake(now, peer);
  }
}

void Joiner::handle_device_events(Instant now) {
  while (auto event = device_.poll_event()) {
    if (const auto* up = std::get_if<wg::SessionEstablished>(&*event)) {
      const auto it = attempts_.find(up->peer);
      if (it == attempts_.end() || it->second.established) continue;
      it->second.established = true;
      ask_next_at_ = now + kAnsweringHubTime;
      it->second.join.start(now);
    } else if (const auto* unknown = std::get_if<wg::UnknownInitiator>(&*event)) {
      device_.refuse(unknown->token);
    }
  }
}

void Joiner::handle_frames(Instant now, wg::PeerHandle peer, ConstBytes plaintext) {
  const auto it = attempts_.find(peer);
  if (it == attempts_.end() || outcome_) return;
  control::FrameReader frames(plaintext);
  while (const auto frame = frames.next()) {
    if (frame->type == control::FrameType::kFragment) {
      const auto fragment = control::parse_fragment(frame->body);
      const auto whole = fragment ? it->second.fragments.add(now, *fragment) : std::nullopt;
      if (whole && !is_fragment(*whole)) return handle_frames(now, peer, *whole);
    } else if (frame->type == control::FrameType::kNetworkKey) {
      auto given = control::parse_network_key(frame->body);
      const bool is_it = given && crypto::public_of(given->key) == options_.token.network;
      if (is_it) network_key_ = std::move(given->key);
    } else if (frame->type == control::FrameType::kJoined) {
      if (const auto joined = control::parse_joined(frame->body)) handle_joined(now, peer, *joined);
    } else if (frame->type == control::FrameType::kRefused) {
      const auto refused = control::parse_refused(frame->body);
      if (refused) handle_refused(now, it->second, *refused);
    }
  }
}

void Joiner::handle_joined(Instant now, wg::PeerHandle peer, const control::Joined& joined) {
  const Trust trust(options_.token.network);
  Attempt& attempt = attempts_.at(peer);
  auto self = trust.inspect(joined.chain, wall(now));
  if (!self) {
    Refusal why = self.error();
    if (why.code == RefusedCode::kCertificateExpired) {
      why.hub_ahead = hub_ahead(joined.chain, wall(now));
    }
    return fail(attempt, std::move(why));
  }
  auto hub = prove_hub(joined.hubs.front(), trust, wall(now));
  if (!hub) return fail(attempt, hub.error());
  const bool ours = self->identity_key == crypto::public_of(identity_.identity) &&
                    self->session_key == device_.public_key() && self->id == identity_.id();
  if (!ours) return fail(attempt, {RefusedCode::kMalformed, "the hub certified somebody else", {}});
  if (hub->record.session_key != hub_keys_.at(peer)) {
    return fail(attempt, {RefusedCode::kMalformed, "the hub shows another hub's certificate", {}});
  }
  if (hub->endpoints.empty()) hub->endpoints = {attempt.endpoints[attempt.endpoint]};
  outcome_ = JoinedOutcome{.chain = to_vector(joined.chain),
                           .self = *std::move(self),
                           .hub = hub->record,
                           .overlay_v4 = joined.overlay_v4,
                           .network_name = joined.network_name,
                           .hubs = {entry_of(*hub)}};
  for (std::size_t i = 1; i < joined.hubs.size(); ++i) {
    const auto other = prove_hub(joined.hubs[i], trust, wall(now));
    if (other && !other->endpoints.empty()) (*outcome_)->hubs.push_back(entry_of(*other));
  }
}

void Joiner::handle_refused(Instant now, Attempt& attempt, const control::Refused& refused) {
  attempt.join.stop();
  const bool is_other_name = refused.code == RefusedCode::kOtherName && !attempt.is_renamed;
  if (is_other_name && control::is_name(refused.text)) {
    attempt.is_renamed = true;
    options_.name = refused.text;
    return attempt.join.start(now);
  }
  // Busy is no refusal: we ask the hub again. Until then it may have dropped this session.
  attempt.busy = refused.code == RefusedCode::kBusy;
  if (attempt.busy) {
    attempt.established = false;
    last_refusal_ = {refused.code, std::string(refused.text), {}};
    return;
  }
  fail(attempt, {refused.code, std::string(refused.text), {}});
}

void Joiner::fail(Attempt& attempt, Refusal refusal) {
  attempt.join.stop();
  attempt.refused = true;
  // Only the hub that made the token knows for sure what is wrong with it, and it is asked first.
  const bool says_less = last_refusal_ && refusal.code == RefusedCode::kTokenInvalid;
  if (!says_less) last_refusal_ = std::move(refusal);
  ask_next_at_ = {};  // now
  if (next_hubs_.empty() && all_refused(attempts_)) outcome_ = Fail(*last_refusal_);
}

void Joiner::handle_timeout(Instant now) {
  if (ask_next_at_ <= now && !outcome_) ask_next_hub(now);
  for (auto& [peer, attempt] : attempts_) {
    if (attempt.established || now - attempt.endpoint_since < kEndpointTime) continue;
    attempt.endpoint_since = now;
    if (attempt.endpoints.size() < 2 && attempt.path == kSocket && !attempt.busy) continue;
    if (!attempt.busy) attempt.path = kSocket;
    if (!attempt.busy) attempt.endpoint = (attempt.endpoint + 1) % attempt.endpoints.size();
    device_.set_endpoint(now, peer, attempt.path, attempt.endpoints[attempt.endpoint]);
    device_.begin_handshake(now, peer);
  }
  device_.handle_timeout(now);
  handle_device_events(now);
}

std::optional<Transmit> Joiner::poll_transmit(Instant now, Bytes slot) {
  if (auto transmit = device_.poll_transmit(now, slot)) return transmit;
  if (outcome_) return std::nullopt;
  for (auto& [peer, attempt] : attempts_) {
    if (!attempt.join.take_due(now)) continue;
    if (auto transmit = transmit_join(now, peer, attempt, slot)) return transmit;
  }
  return std::nullopt;
}

std::optional<Transmit> Joiner::transmit_join(Instant now, wg::PeerHandle peer, Attempt& attempt,
                                              Bytes slot) {
  control::Join join;
  join.secret = options_.token.secret.clone();
  join.session = device_.public_key();
  join.role = identity_.role;
  join.name = options_.name;
  join.endpoints = options_.own_endpoints;
  join.consent.number = consent_;
  control::sign_join(join, identity_.identity, identity_.network, hub_keys_.at(peer));
  std::array<std::byte, kJoinPlaintextMax> plaintext{};
  const std::size_t size = control::write_frame(join, plaintext);
  const auto sealed = device_.seal(now, peer, Bytes(plaintext).first(size), slot);
  if (!sealed) return std::nullopt;
  return Transmit{.path = attempt.path, .to = attempt.endpoints[attempt.endpoint], .size = *sealed};
}

std::optional<Instant> Joiner::next_timeout() const {
  std::optional<Instant> out = device_.next_timeout();
  if (!next_hubs_.empty() && !outcome_) out = earlier(out, ask_next_at_);
  for (const auto& [peer, attempt] : attempts_) {
    out = earlier(out, attempt.join.next());
    if (!attempt.established) out = earlier(out, attempt.endpoint_since + kEndpointTime);
  }
  return out;
}

}  // namespace ginnel::node

#include "node/core/identity/joiner.h"

#include <algorithm>

#include "base/hub_errors.h"
#include "base/timers.h"
#include "proto/path/mtu_search.h"
#include "proto/records/codec.h"
#include "proto/wire/fields.h"
#include "proto/wire/frame.h"
#include "proto/wire/hello.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

constexpr std::size_t kBareHelloBytesMax = 64;
constexpr std::size_t kJoinPlaintextMax =
    kBareHelloBytesMax + wire::kFrameHeaderBytes + wire::Join::kBytesMax;
// Fits every path.
constexpr std::size_t kJoinPacketBytes = path::inner_bytes(path::kMtuMinBytes, 96);

// Fragments must not nest.
bool is_fragment(ConstBytes plaintext) {
  const auto first = wire::FrameReader(plaintext).next();
  return first && first->type == wire::FrameType::kFragment;
}

bool all_rejected(const auto& attempts) {
  return std::ranges::all_of(attempts, [](const auto& a) { return a.second.rejected; });
}

}  // namespace

Joiner::Joiner(Options options, const LocalIdentity& identity, Rng rng, Instant now, Wall wall)
    : options_(std::move(options)),
      identity_(identity),
      start_(now),
      wall_at_start_(wall),
      device_({}, identity.session.clone(), rng.fork("wg"), now, wall),
      fetcher_(rng.fork("certificates")) {
  const std::vector<records::RecordPtr> list = records::parse_records(options_.token.records);
  const auto* terms = list.empty() ? nullptr : list.back()->get_if<records::Invitation>();
  if (!terms && !list.empty() && list.back()->kind() == records::kind_of<records::Invitation>()) {
    outcome_ = Fail(Rejection{RejectCode::kVersion, "the token is from a newer release of ginnel"});
    return;
  }
  if (!terms) {
    outcome_ = Fail(Rejection{RejectCode::kTokenInvalid, "the token has no invitation"});
    return;
  }
  enrollment_ = records::encode(
      records::sign_enrollment(*list.back(), options_.token.secret, identity.identity,
                               terms->name.empty() ? options_.name : terms->name));
  for (std::size_t i = 0; i < std::min(options_.token.hubs.size(), options_.endpoints.size());
       ++i) {
    if (options_.endpoints[i].empty()) continue;
    Attempt& attempt = next_hubs_.emplace_back();
    attempt.key = options_.token.hubs[i].session;
    attempt.endpoints = options_.endpoints[i];
  }
  for (std::size_t i = 0; i < options_.via.size(); ++i)
    fetcher_.start(now, i, options_.via[i].endpoints);
  if (!options_.via.empty()) await_certificates_until_ = now + kHandshakeTimeout;
  try_next_hub(now);
}

// Once it has a certificate, a peer can run without a clock (see BorrowedTime). A hub cannot.
Wall Joiner::validation_time(Instant now, const records::Membership& membership) const {
  if (identity_.role == Role::kHub || !is_clock_unset(membership, wall(now))) return wall(now);
  return std::max(membership.not_before(), records::to_wall(membership.invitation->time));
}

// As with a hub in the token, the node learns only from the records whether this one is revoked.
void Joiner::handle_certificate(Instant now, PathId path, const Endpoint& from,
                                const HubCertificate& found) {
  // Anyone can forge a response, so a bad one only delays the next request.
  fetcher_.pause(found.hub, now + kEndpointTimeout);
  const TrustStore trust(options_.token.network);
  const auto certificate = trust.parse(found.chain);
  const auto hub =
      trust.inspect(found.chain, certificate ? validation_time(now, *certificate) : wall(now));
  const auto& pinned = options_.via[found.hub].key;
  if (!hub) {
    refusals_[found.hub] = hub.error().text;
  } else if (!hub->id.is_hub()) {
    refusals_[found.hub] = "not a hub";
  } else if (pinned && *pinned != hub->session_key) {
    refusals_[found.hub] = "the hub has a different key";
  } else {
    fetcher_.stop(found.hub);
    refusals_.erase(found.hub);
    add_hub(hub->session_key, path, from);
  }
  end_if_all_rejected();
}

// A hub that is already known may have moved, so it gains the endpoint. Any other may have been
// revoked before the token was created, so it comes after those that the token lists.
void Joiner::add_hub(const crypto::SessionPublic& key, PathId path, const Endpoint& at) {
  Attempt* known = nullptr;
  for (auto& [peer, attempt] : attempts_) {
    if (attempt.key == key) known = &attempt;
  }
  if (known) {
    if (std::ranges::count(known->endpoints, at) == 0) known->endpoints.push_back(at);
    return;
  }
  Attempt attempt;
  const auto queued = std::ranges::find(next_hubs_, key, &Attempt::key);
  const bool is_queued = queued != next_hubs_.end();
  if (is_queued) attempt = std::move(*queued);
  attempt.key = key;
  attempt.path = path;
  std::erase(attempt.endpoints, at);
  attempt.endpoints.insert(attempt.endpoints.begin(), at);
  if (is_queued)
    *queued = std::move(attempt);
  else
    next_hubs_.push_back(std::move(attempt));
}

void Joiner::try_next_hub(Instant now) {
  if (next_hubs_.empty()) return;
  Attempt attempt = std::move(next_hubs_.front());
  next_hubs_.pop_front();
  next_hub_at_ = now + kHandshakeTimeout;
  wireguard::PeerConfig config;
  config.timing = wireguard::Timing::kGinnel;
  const auto peer = device_.add_peer(now, attempt.key, std::move(config));
  if (!peer) return;  // the same hub twice, or an invalid key
  device_.set_endpoint(now, *peer, attempt.path, attempt.endpoints.front());
  device_.start_handshake(now, *peer);
  attempt.retry_at = now + kEndpointTimeout;
  attempts_.emplace(*peer, std::move(attempt));
}

void Joiner::handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes bytes) {
  if (const auto found = fetcher_.handle_response(now, from, bytes))
    return handle_certificate(now, path, from, *found);
  const auto opened = device_.open(now, path, from, bytes);
  handle_device_events(now);
  if (opened && !opened->plaintext.empty()) handle_frames(now, opened->peer, opened->plaintext);
}

void Joiner::set_connected(Instant now, const Endpoint& at, bool is_connected) {
  for (std::size_t i = 0; is_connected && i < options_.via.size(); ++i)
    fetcher_.fetch_over_tcp(now, i, at);
  for (auto& [peer, attempt] : attempts_) {
    const auto match = std::ranges::find(attempt.endpoints, at);
    const auto index = static_cast<std::size_t>(match - attempt.endpoints.begin());
    const bool changed = attempt.path == kTcp ? !is_connected && index == attempt.endpoint
                                              : is_connected && match != attempt.endpoints.end();
    if (!changed || attempt.rejected || attempt.busy) continue;
    attempt.path = is_connected ? kTcp : kSocket;
    attempt.endpoint = index;
    attempt.retry_at = now + kEndpointTimeout;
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
      const auto fragment = wire::parse<wire::Fragment>(frame->body);
      const auto reassembled = fragment ? it->second.fragments.add(now, *fragment) : std::nullopt;
      if (reassembled && !is_fragment(*reassembled)) return handle_frames(now, peer, *reassembled);
    } else if (frame->type == wire::FrameType::kJoined) {
      if (const auto joined = wire::parse<wire::Joined>(frame->body))
        handle_joined(now, it->second, *joined);
    } else if (frame->type == wire::FrameType::kRejected) {
      const auto rejected = wire::parse<wire::Rejected>(frame->body);
      if (rejected) handle_rejected(now, it->second, *rejected);
    }
  }
}

// The responding hub comes first. The token or its certificate vouches for it, and the records for
// the others.
std::vector<wire::HubEntry> Joiner::hub_entries(const Attempt& responder,
                                                const records::Authority& authority) const {
  const Endpoint& used = responder.endpoints[responder.endpoint];
  const auto has_used = [&](const auto& endpoints) {
    return std::ranges::count(endpoints, used) > 0;
  };
  const bool is_via = std::ranges::none_of(options_.endpoints, has_used);
  std::vector<wire::HubEntry> out{{responder.key, "", {used.text()}}};
  for (const records::RecordPtr& record : authority.all<records::HubInfo>()) {
    const auto& info = record->as<records::HubInfo>();
    wire::HubEntry entry{
        info.session, authority.name_of(authority.hubs().at(authority.hub_id(record->signer))), {}};
    for (const Endpoint& endpoint : info.endpoints) entry.endpoints.push_back(endpoint.text());
    if (std::ranges::any_of(info.hosts,
                            [](const std::string& host) { return !Endpoint::parse(host); }))
      entry.endpoints = info.hosts;
    if (entry.endpoints.empty()) continue;
    const bool is_responder = info.session == responder.key;
    // The address from Options::via may be the only one that this node can reach.
    if (is_responder && is_via && std::ranges::count(info.endpoints, used) == 0)
      entry.endpoints.insert(entry.endpoints.begin(), used.text());
    (is_responder ? out.front() : out.emplace_back()) = std::move(entry);
  }
  return out;
}

void Joiner::handle_joined(Instant now, Attempt& attempt, const wire::Joined& joined) {
  TrustStore trust(options_.token.network);
  const std::vector<records::RecordPtr> list = records::parse_records(joined.records);
  const auto membership = records::Membership::from(list);
  if (!membership || !trust.authority().verify_signatures(*membership) ||
      membership->id() != identity_.id())
    return fail(attempt, {RejectCode::kMalformed,
                          "the hub issued an invalid lease, or one for a different node"});
  if (auto rejection = check_dates(*membership, validation_time(now, *membership))) {
    const Nanoseconds ahead = membership->not_before() - wall(now);
    if (std::chrono::abs(ahead) >= kClockSkewMax) rejection->hub_clock_offset = ahead;
    return fail(attempt, *rejection);
  }
  for (const records::RecordPtr& record : list) trust.authority().insert(record);

  // Repeating a join changes nothing if the lease is the same.
  auto certificate = records::parse_certificate(identity_.chain);
  if (!certificate || certificate->lease->hash != membership->lease->hash ||
      certificate->session != device_.public_key())
    certificate = {*membership, device_.public_key(),
                   records::next_version(wall(now), certificate ? certificate->sequence : 0),
                   membership->enrolled_name()};
  const ByteVector chain = records::sign_certificate(*certificate, identity_.identity);
  outcome_ = JoinResult{.chain = chain,
                        .self = trust.describe(*certificate, SharedBytes(chain)),
                        .overlay_v4 = membership->settings().overlay_v4,
                        .network_name = membership->settings().name,
                        .hubs = hub_entries(attempt, trust.authority())};
}

void Joiner::handle_rejected(Instant now, Attempt& attempt, const wire::Rejected& rejected) {
  attempt.join.stop();
  // Busy is transient. Retry with a new session, since the hub may drop this one.
  attempt.busy = rejected.code == RejectCode::kBusy;
  if (attempt.busy) {
    attempt.established = false;
    attempt.retry_at = std::max(attempt.retry_at, now + rejected.retry_after_ms * 1ms);
    next_hub_at_ = {};  // immediately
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
  end_if_all_rejected();
}

void Joiner::end_if_all_rejected() {
  const bool awaits_certificate = await_certificates_until_ && fetcher_.next_timeout();
  if (outcome_ || !last_rejection_ || awaits_certificate) return;
  if (next_hubs_.empty() && all_rejected(attempts_)) outcome_ = Fail(*last_rejection_);
}

void Joiner::handle_timeout(Instant now) {
  if (await_certificates_until_ && *await_certificates_until_ <= now) {
    await_certificates_until_.reset();
    end_if_all_rejected();
  }
  fetcher_.handle_timeout(now);
  if (next_hub_at_ <= now && !outcome_) try_next_hub(now);
  for (auto& [peer, attempt] : attempts_) {
    if (attempt.established || now < attempt.retry_at) continue;
    attempt.retry_at = now + kEndpointTimeout;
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
  if (auto transmit = fetcher_.poll_transmit(now, slot)) return transmit;
  for (auto& [peer, attempt] : attempts_) {
    if (attempt.join.poll_due(now)) queue_join(attempt);
    if (attempt.outgoing.empty()) continue;
    const auto sealed = device_.seal(now, peer, attempt.outgoing.front(), slot);
    attempt.outgoing.pop_front();
    if (sealed)
      return Transmit{
          .path = attempt.path, .to = attempt.endpoints[attempt.endpoint], .size = *sealed};
  }
  return std::nullopt;
}

void Joiner::queue_join(Attempt& attempt) {
  ByteVector frame(kJoinPlaintextMax);
  const std::size_t hello_bytes = wire::write_frame(wire::Hello(), frame);
  const wire::Join join{options_.token.records, enrollment_};
  frame.resize(hello_bytes + wire::write_frame(join, Bytes(frame).subspan(hello_bytes)));
  attempt.outgoing.clear();
  if (frame.size() <= kJoinPacketBytes) return attempt.outgoing.push_back(std::move(frame));
  for (const wire::Fragment& fragment :
       wire::split(frame, next_fragment_++, kJoinPacketBytes).value_or(wire::Fragments())) {
    ByteVector& packet = attempt.outgoing.emplace_back(kJoinPacketBytes);
    packet.resize(wire::write_frame(fragment, packet));
  }
}

std::optional<Instant> Joiner::next_timeout() const {
  std::optional<Instant> out = device_.next_timeout();
  if (!outcome_) out = earlier(out, earlier(fetcher_.next_timeout(), await_certificates_until_));
  if (!next_hubs_.empty() && !outcome_) out = earlier(out, next_hub_at_);
  for (const auto& [peer, attempt] : attempts_) {
    out = earlier(out, attempt.join.next());
    if (!attempt.established) out = earlier(out, attempt.retry_at);
  }
  return out;
}

}  // namespace ginnel::node

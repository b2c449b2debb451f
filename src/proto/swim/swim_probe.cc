// Failure detection (probeNode in memberlist's state.go):
//   1. Ping the next member in the probe order.
//   2. After probe_timeout, ping it through indirect_checks other members and over TCP.
//   3. After the scaled probe_interval, suspect it.
// This file also tracks pings outside the probe round.
#include "base/assert.h"
#include "proto/swim/swim.h"

namespace ginnel::swim {

Ping Swim::make_ping(SequenceNumber seq, std::string_view node) const {
  return {.seq = seq, .node = node, .source = config_.advertise, .source_node = config_.name};
}

void Swim::start_probe(Instant now) {
  while (probe_tick_ <= now) probe_tick_ = probe_tick_ + config_.probe_interval * slowdown();
  timers_.set(Timer::kProbe, probe_tick_);
  if (star()) return request_digest();
  if (probe_) {
    tick_missed_ = true;  // like a Go ticker, buffer one tick
    return;
  }
  if (Member* target = next_target(now)) send_probe(now, *target);
}

Member* Swim::next_target(Instant now) {
  MemberTable& table = members_.table();
  for (std::size_t tried = 0; tried <= table.active_count(); ++tried) {
    if (probe_index_ >= table.probe_order().size()) {
      members_.start_round(now);
      probe_index_ = 0;
      continue;
    }
    Member* member = table.probe_order()[probe_index_++];
    if (!members_.is_self(*member) && !member->is_dead_or_left() && is_reachable(*member))
      return member;
  }
  return nullptr;
}

void Swim::send_probe(Instant now, Member& target) {
  const Awareness& awareness = members_.awareness();
  const Nanoseconds timeout =
      config_.scale_probe_timeout ? awareness.scaled(config_.probe_timeout) : config_.probe_timeout;
  probe_ = ProbeRound{.target = target.name,
                      .seq = next_seq(),
                      .start = now,
                      .end = now + awareness.scaled(config_.probe_interval)};
  timers_.set(Timer::kAckTimeout, now + timeout);
  timers_.set(Timer::kProbeEnd, probe_->end);
  std::vector<ByteVector> messages;
  messages.push_back(encode(make_ping(probe_->seq, target.name)));
  if (target.state == State::kAlive || !config_.buddy_system) {
    const auto piggyback = std::exchange(probe_piggyback_, nullptr);
    if (piggyback) messages.push_back(user_message(piggyback()));
    return send(kSocket, target.endpoint, std::move(messages));
  }
  // Buddy system (Lifeguard section IV-C): notify the suspect so that it can refute.
  messages.push_back(encode(Suspect{target.incarnation, target.name, config_.name}));
  send_packet(kSocket, target.endpoint, std::move(messages), seal_options_for(target));
}

void Swim::send_indirect_probes(Instant now) {
  if (!probe_) return;
  const Member* target = members_.table().find(probe_->target);
  if (target == nullptr) return;
  const auto helpers = members_.table().pick_random(config_.indirect_checks, [&](const Member& m) {
    return &m != target && !members_.is_self(m) && m.state == State::kAlive && is_reachable(m);
  });
  for (const Member* helper : helpers) {
    const bool nack = helper->vsn.can_nack();
    if (nack) ++probe_->nacks_expected;
    send(kSocket, helper->endpoint,
         encode(IndirectPing{.seq = probe_->seq,
                             .target = target->endpoint,
                             .node = target->name,
                             .nack = nack,
                             .source = config_.advertise,
                             .source_node = config_.name}));
  }
  if (config_.disable_tcp_pings || !target->vsn.can_tcp_ping()) return;
  const auto stream =
      open_stream(now, target->endpoint, encode(make_ping(probe_->seq, target->name)),
                  StreamPing{probe_->seq}, seal_options_for(*target).encryption_version);
  if (stream) stream_deadlines_.set(*stream, probe_->end);
}

void Swim::fail_probe(Instant now) {
  if (!probe_) return;
  if (probe_->tcp_acked) {
    const Member* target = members_.table().find(probe_->target);
    if (target != nullptr && now >= next_datagrams_lost_) {
      next_datagrams_lost_ = now + kDatagramsLostInterval;
      events_.push_back(DatagramsLost{target->info()});
    }
    return end_probe(now, true);
  }
  // As in memberlist, missing nacks worsen our own health score, since they suggest a local
  // problem.
  const ProbeRound round = *probe_;
  const std::size_t missing_nacks =
      round.nacks_expected - std::min(round.nacks, round.nacks_expected);
  members_.awareness().apply(round.nacks_expected > 0 ? static_cast<int>(missing_nacks) : 1);
  if (Member* target = members_.table().find(round.target)) members_.suspect_member(now, *target);
  end_probe(now, false);
}

void Swim::end_probe(Instant now, bool acked) {
  if (acked) members_.awareness().apply(-1);
  probe_.reset();
  timers_.stop(Timer::kAckTimeout);
  timers_.stop(Timer::kProbeEnd);
  // Run the missed tick through the timer, so that probes never nest.
  if (tick_missed_) timers_.set(Timer::kProbe, now);
  tick_missed_ = false;
}

bool Swim::track_ping(Instant now, SequenceNumber seq, Nanoseconds wait, PendingPing ping) {
  if (pending_pings_.size() == kPendingPingsMax) {
    count_drop(Drop::kQueueFull);
    return false;
  }
  pending_pings_.insert_or_assign(seq.value(), std::move(ping));
  ping_deadlines_.set(seq.value(), now + wait);
  return true;
}

void Swim::on_ping_acked(Instant now, const PendingPing& ping, const Ack& ack) {
  if (const auto* relay = std::get_if<Relay>(&ping.purpose)) {
    send(relay->path, relay->requester, encode(Ack{relay->requester_seq, {}}));
  } else if (const auto* check = std::get_if<MoveCheck>(&ping.purpose)) {
    const Member* member = members_.table().find(check->claim.name);
    if (member != nullptr) events_.push_back(Conflict{member->info(), check->claim.endpoint});
  } else if (const auto* app = std::get_if<AppPing>(&ping.purpose)) {
    if (!ack.payload.empty()) {
      events_.push_back(AckPayload{app->name, now - ping.start, to_vector(ack.payload)});
    }
    events_.push_back(PingDone{app->name, now - ping.start});
  }
}

void Swim::on_ping_timeout(Instant now, const PendingPing& ping) {
  if (const auto* relay = std::get_if<Relay>(&ping.purpose)) {
    if (relay->nack) send(relay->path, relay->requester, encode(Nack{relay->requester_seq}));
  } else if (const auto* check = std::get_if<MoveCheck>(&ping.purpose)) {
    members_.apply(now, check->claim.alive(), {.move_verified = true});
  } else if (const auto* app = std::get_if<AppPing>(&ping.purpose)) {
    events_.push_back(PingDone{app->name, std::nullopt});
  }
}

Result<void, Drop> Swim::ping(Instant now, std::string_view name) {
  const Member* member = members_.table().find(name);
  if (member == nullptr) return Fail(Drop::kUnknownMember);
  const SequenceNumber seq = next_seq();
  if (!track_ping(now, seq, config_.probe_timeout, {now, AppPing{std::string(name)}})) {
    return Fail(Drop::kQueueFull);
  }
  send(kSocket, member->endpoint, encode(make_ping(seq, name)));
  return {};
}

}  // namespace ginnel::swim

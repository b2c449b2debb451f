// ElectionSim: fault injection.
#include "crypto/sign.h"
#include "proto/records/codec.h"
#include "proto/wire/identity.h"
#include "sim/election/election_sim.h"

namespace ginnel::sim {

void ElectionSim::inject_fault() {
  if (!has_faults_) return;
  live_at_ = now_;
  Hub& hub = hubs_[rng_.index(hubs_.size())];
  switch (rng_.below(13)) {
    case 0: crash(hub); break;
    case 1:
    case 2: repartition(); break;
    case 3:
      if (is_running(hub)) hub.process->paused_until = now_ + rng_.between(50ms, 5s);
      break;
    case 4:
      hub.disk_fails = true;
      schedule(rng_.between(0s, 5s), [&hub] { hub.disk_fails = false; });
      break;
    case 5:  // Raft reads no wall clock, so step the monotonic one
      if (options_.seed % 4 != 0) break;
      hub.clock_offset += rng_.between(0s, rng_.chance(0.5) ? 1s : 7200s);
      checker_.note_clock_step(now_);
      break;
    case 6: loss_ = rng_.chance(0.7) ? 0 : 0.2 * rng_.uniform(); break;
    case 7: delay_max_ = rng_.chance(0.7) ? 5ms : 30ms; break;
    case 8:
      if (hub.process)
        hub.process->raft.set_election_timeout(
            rng_.between(options_.election_timeout / 2, options_.election_timeout * 3 / 2));
      break;
    case 9: hub.backup = hub.disk; break;
    case 10:
      if (options_.seed % 3 != 0) damage_state(hub);
      break;
    case 11:
      if (options_.seed % 3 != 0) recover(hub);
      break;
    case 12:
      for (Hub& other : hubs_) other.lies = !other.id.is_hub() && rng_.chance(0.7);
      break;
  }
  // Quiet periods let the liveness check apply and a new Master's grace period end.
  schedule(rng_.chance(0.08) ? rng_.between(kLivenessLimit, 12s) : rng_.between(0s, 600ms),
           [this] { inject_fault(); });
}

void ElectionSim::crash(Hub& hub) {
  live_at_ = now_;
  hub.process.reset();
  schedule(rng_.between(1ms, rng_.chance(0.3) ? 20ms : 3000ms), [this, &hub] { start(hub); });
}

void ElectionSim::damage_state(Hub& hub) {
  crash(hub);
  hub.announced = {};
  checker_.note_state_loss(hub.id);
  has_lost_state_ = true;
  if (rng_.chance(0.5)) {
    hub.disk = hub.backup;
    hub.is_restored = true;
  } else if (hub.disk.empty() || rng_.chance(0.3)) {
    hub.disk.clear();
  } else {
    hub.disk[rng_.index(hub.disk.size())] ^= std::byte{1} << rng_.below(8);
  }
}

// The operator does not check whether the other voters are really gone, but knows each hub's slot.
void ElectionSim::recover(Hub& hub) {
  if (!hub.id.is_hub() || !is_running(hub)) return;
  raft::Raft& member = hub.process->raft;
  raft::Term highest = 0;
  for (const Hub& other : hubs_) {
    if (other.side != hub.side || !is_running(other) || !other.process->is_durable()) continue;
    member.handle_certificate(clock(hub), other.id, other.process->raft.certificate());
    highest = std::max(highest, other.process->raft.term());
  }
  const auto slot = static_cast<std::uint8_t>(
      std::to_integer<std::size_t>(hub.public_key.bytes()[0]) % raft::kMembersMax);
  if (const auto number = member.plan_recovery(clock(hub), slot)) {
    member.recover(clock(hub), {*number, rng_.u32()});
    ++recoveries_;
    has_lost_state_ = true;
    if (member.term() <= highest) fail("a recovery reused a term");
  }
  pump(hub);
}

// Heals the network half of the time; otherwise creates a symmetric or one-way partition.
void ElectionSim::repartition() {
  const bool heals = rng_.chance(0.5);
  is_one_way_ = rng_.chance(0.3);
  for (Hub& hub : hubs_) hub.side = !heals && rng_.chance(0.5);
}

// Sends any message except a second valid vote or a false promise, which no majority-based protocol
// tolerates.
void ElectionSim::lie(Hub& witness) {
  const raft::Raft& honest = witness.process->raft;
  raft::QuorumCertificate forged = honest.certificate();
  if (forged.term == 0) return;
  const raft::Term term =
      rng_.chance(0.5) ? forged.generation.last_term() : honest.term() + rng_.below(2);
  forged.config.version = ~std::uint64_t{0};
  if (rng_.chance(0.2)) {  // elect an invented hub
    const Id puppet = wire::derive_id(network_, Role::kHub, witness.public_key);
    forged.config.members = {{puppet, witness.public_key, true}};
    forged = forged.for_election(term, puppet);
    forged.votes[puppet] = crypto::sign(witness.key, forged.ballot(network_));
    forged.sign(witness.key);
  }
  const raft::Message::Payload payloads[] = {
      raft::RequestVote{static_cast<raft::Campaign>(rng_.below(4))}, raft::VoteResponse{term},
      raft::Heartbeat{{}, 5000, 1, 1}, raft::HeartbeatAck{}, raft::TimeoutNow{}};
  const raft::Message message{term, rng_.chance(0.5) ? forged.id() : honest.certificate().id(),
                              rng_.u64() | 1, payloads[rng_.index(std::size(payloads))], forged};
  for (const Hub& to : hubs_) deliver(witness, {to.id, records::encode(message)});
}

void ElectionSim::heal() {
  has_faults_ = false;
  live_at_ = now_;
  loss_ = 0;
  delay_max_ = 5ms;
  for (Hub& hub : hubs_) hub.side = hub.disk_fails = hub.lies = false;
}

}  // namespace ginnel::sim

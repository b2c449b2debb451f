#include "sim/election/election_sim.h"

#include <algorithm>
#include <set>

#include "base/timers.h"
#include "crypto/sign.h"
#include "proto/raft/voters.h"
#include "proto/wire/identity.h"

namespace ginnel::sim {

using raft::HardState;
using raft::QuorumCertificate;
using raft::Raft;

// All seeds use the same keys, so that signature checks can be memoized. The preferred slots
// differ, so each hub has the same slot in every configuration.
ElectionSim::ElectionSim(const ElectionSimOptions& options)
    : options_(options), rng_(Rng::from_seed(options.seed)), hubs_(options.hubs) {
  Rng keys = Rng::from_seed(0);
  network_ = crypto::derive_public_key(crypto::NetworkSecret::generate(keys));
  std::set<std::size_t> slots;
  for (Hub& hub : hubs_) {
    do {
      hub.key = crypto::IdentitySecret::generate(keys);
      hub.public_key = crypto::derive_public_key(hub.key);
    } while (
        !slots.insert(std::to_integer<std::size_t>(hub.public_key.bytes()[0]) % raft::kMembersMax)
             .second);
    const bool is_witness = slots.size() > 2 && rng_.chance(0.3);
    hub.id = wire::derive_id(network_, is_witness ? Role::kPeer : Role::kHub, hub.public_key);
  }
}

std::string ElectionSim::run() {
  form_cluster();
  has_faults_ = true;
  inject_fault();
  run_for(options_.duration);
  heal();
  run_for(5s + kLivenessLimit);
  // As with the command, the first attempt may find that the hub is still probing.
  for (int attempt = 0; attempt < 2 && !master(); ++attempt) {
    if (!has_lost_state_) fail("no Master although no state was lost");
    recover(hubs_[0]);
    run_for(kLivenessLimit);
  }
  check_healed();
  return failure_;
}

Nanoseconds ElectionSim::measure_failover() {
  form_cluster();
  run_for(rng_.between(0s, options_.election_timeout));
  if (Hub* hub = master()) hub->process.reset();
  const Instant crashed_at = now_;
  while (!master() && now_ < crashed_at + 10s) run_for(1ms);
  return now_ - crashed_at;
}

void ElectionSim::schedule(Nanoseconds delay, std::function<void()> action) {
  events_.emplace(now_ + delay, std::move(action));
}

void ElectionSim::schedule_on(Hub& hub, Nanoseconds delay, std::function<void()> action) {
  schedule(delay, [this, &hub, incarnation = hub.incarnation, work = std::move(action)]() mutable {
    if (!hub.process || hub.incarnation != incarnation) return;
    if (!is_running(hub))
      return schedule_on(hub, hub.process->paused_until - now_, std::move(work));
    work();
    pump(hub);
  });
}

void ElectionSim::run_for(Nanoseconds duration) {
  const Instant end = now_ + duration;
  while (failure_.empty() && !events_.empty() && events_.begin()->first <= end) {
    auto event = events_.extract(events_.begin());
    now_ = event.key();
    event.mapped()();
  }
  now_ = end;
}

void ElectionSim::form_cluster() {
  Hub& first = hubs_[0];
  first.backup = first.disk =
      HardState::bootstrap(QuorumCertificate::bootstrap(network_, first.key, {}, {})).write();
  for (Hub& hub : hubs_) start(hub);
  first.process->table.mark_new_network();
  tick();
  run_for(2s);
}

// --- The driver, which stands in for ElectionManager and LockService

void ElectionSim::start(Hub& hub) {
  if (hub.process) return;
  ++hub.incarnation;
  hub.clock_offset = rng_.between(1s, 3600s);
  hub.process.reset(new Process{Raft(hub.id, network_, hub.key, rng_.fork("raft")),
                                node::LockTable(hub.id, network_, hub.key),
                                node::LockClient(rng_.fork("locks"))});
  HardState state = HardState::read(hub.disk).value_or(HardState{});
  if (hub.is_restored) state.is_admitted = false;
  hub.process->raft.set_election_timeout(options_.election_timeout);
  hub.process->raft.start(clock(hub), std::move(state));
  pump(hub);
}

void ElectionSim::pump(Hub& hub) {
  Process& process = *hub.process;
  check(hub);
  if (process.raft.is_committed() && process.raft.certificate().id() > hub.announced.id())
    hub.announced = process.raft.certificate();
  pump_locks(hub);
  while (const auto save = process.raft.poll_persist()) write(hub, *save);
  while (const auto message = process.raft.poll_message()) deliver(hub, *message);
  const auto next = earlier(process.raft.next_timeout(), process.client.next_timeout());
  if (!next || (process.wake_at && *process.wake_at <= *next)) return;
  process.wake_at = next;
  schedule_on(hub, std::max(*next - clock(hub), 0ns), [this, &hub, next] {
    if (hub.process->wake_at != next) return;
    hub.process->wake_at.reset();
    hub.process->raft.handle_timeout(clock(hub));
    hub.process->client.handle_timeout(clock(hub));
  });
}

void ElectionSim::pump_locks(Hub& hub) {
  Process& process = *hub.process;
  process.table.set_master(clock(hub),
                           is_master(hub) ? std::optional(process.raft.term()) : std::nullopt);
  process.table.handle_timeout(clock(hub));
  while (const auto out = process.table.poll()) {
    Hub& to = find(out->to);
    transmit(hub, to, [this, &hub, &to, out, generation = process.raft.certificate().generation] {
      to.process->granted_by = generation;
      to.process->client.handle_timeout(clock(to));
      to.process->client.handle_response(clock(to), hub.id, out->response);
    });
  }
  while (const auto out = process.client.poll_request()) {
    if (out->to.is_nil()) continue;
    Hub& to = find(out->to);
    transmit(hub, to, [this, &hub, &to, body = out->request.body] {
      pump_locks(to);
      if (const auto* acquire = std::get_if<wire::LockAcquire>(&body))
        return to.process->table.handle_acquire(clock(to), hub.id, *acquire, true);
      to.process->table.handle_release(clock(to), hub.id, std::get<wire::LockRelease>(body));
    });
  }
  while (const auto event = process.client.poll_event()) {
    if (std::holds_alternative<node::LockEnded>(*event)) {
      process.wants_lock = false;
      process.holds_until.reset();
    }
    const auto* granted = std::get_if<node::LockGranted>(&*event);
    if (!granted || std::exchange(process.holds_until, granted->until)) continue;
    const auto others = std::ranges::count_if(hubs_, [&](const Hub& other) {
      return &other != &hub && other.process && other.process->holds_until > clock(other);
    });
    fail(checker_.check_grant(now_, process.granted_by, granted->fence,
                              static_cast<std::size_t>(others)));
  }
}

void ElectionSim::transmit(const Hub& from, Hub& to, const std::function<void()>& receive) {
  if (!to.process || (from.side != to.side && (!is_one_way_ || from.side))) return;
  if (loss_ == 0 || !rng_.chance(loss_)) schedule_on(to, rng_.between(100us, delay_max_), receive);
}

void ElectionSim::deliver(const Hub& from, const Raft::Outgoing& message) {
  Hub& to = find(message.to);
  const std::function<void()> receive = [this, &from, &to, body = message.body] {
    if (const auto parsed = raft::parse_message(body))
      to.process->raft.handle_message(clock(to), from.id, *parsed);
  };
  transmit(from, to, receive);
  if (has_faults_ && rng_.chance(0.02))
    schedule(rng_.between(0s, 1s), [this, &from, &to, receive] { transmit(from, to, receive); });
}

// May crash either before the write or after it but before its completion is reported.
void ElectionSim::write(Hub& hub, const Raft::PersistRequest& save) {
  hub.process->requested = save.number;
  const bool crashes = has_faults_ && rng_.chance(0.01);
  schedule_on(hub, rng_.between(100us, 5ms), [this, &hub, save, crashes] {
    if (hub.disk_fails) return hub.process->raft.handle_persist_failed(clock(hub));
    if (save.number > hub.process->written && (!crashes || rng_.chance(0.5))) {
      hub.process->written = save.number;
      hub.disk = save.bytes;
      hub.is_restored = false;
    }
    if (crashes && has_faults_) return schedule(0s, [this, &hub] { crash(hub); });
    if (crashes) return hub.process->raft.handle_persist_failed(clock(hub));
    hub.process->raft.handle_persisted(clock(hub), save.number);
  });
}

// Adds, removes, demotes and promotes members.
void ElectionSim::change_members(Hub& hub) {
  Raft& leader = hub.process->raft;
  raft::Members members = leader.config().members;
  for (const Hub& other : hubs_) raft::add_member(members, other.id, other.public_key);
  if (has_faults_ && rng_.chance(0.02)) {
    const auto member = members.begin() + static_cast<std::ptrdiff_t>(rng_.below(members.size()));
    member->is_demoted = !member->is_demoted && member->id.is_hub();
    if (rng_.chance(0.5)) members.erase(member);
  }
  const auto is_online = [&](const Id& id) { return leader.is_recently_active(clock(hub), id); };
  const auto next =
      members != leader.config().members ? members : raft::next_conf_change(members, is_online);
  if (!next || !leader.propose_conf_change(clock(hub), *next)) return;
  schedule_on(hub, rng_.between(1ms, 50ms), [this, &hub] { change_members(hub); });
}

void ElectionSim::tick() {
  for (Hub& hub : hubs_) {
    if (!is_running(hub)) continue;
    if (is_master(hub)) change_members(hub);
    if (hub.lies) lie(hub);
    use_lock(hub);
    pump(hub);
    // MASTER announcements, which carry only committed configurations.
    const QuorumCertificate& certificate = hub.announced;
    for (Hub& to : hubs_) {
      if (!to.process || to.process->raft.certificate().id() >= certificate.id()) continue;
      transmit(hub, to, [this, &hub, &to, certificate] {
        to.process->raft.handle_certificate(clock(to), hub.id, certificate);
      });
    }
  }
  if (master() || loss_ > 0 || !(has_healthy_majority(false) || has_healthy_majority(true)))
    live_at_ = now_;
  if (now_ > live_at_ + kLivenessLimit) fail("no Master despite a healthy majority");
  schedule(250ms, [this] { tick(); });
}

void ElectionSim::use_lock(Hub& hub) {
  Process& process = *hub.process;
  process.client.set_leaders(clock(hub),
                             {.master = process.raft.certificate().master,
                              .is_present = process.raft.leader(clock(hub)).has_value()});
  if (!rng_.chance(0.1)) return;
  if (std::exchange(process.holds_until, std::nullopt)) {
    process.client.release(1);
    process.wants_lock = false;
  } else if (!std::exchange(process.wants_lock, true)) {
    process.client.acquire(clock(hub), 1, {.name = "lock"});
  }
}

// --- Checks

void ElectionSim::check(const Hub& hub) {
  const QuorumCertificate& certificate = hub.process->raft.certificate();
  if (certificate.master != hub.id) return;
  fail(checker_.check_leader(certificate));
  if (!is_master(hub)) return;
  const auto others = std::ranges::count_if(hubs_, [&](const Hub& other) {
    return &other != &hub && is_master(other) &&
           other.process->raft.certificate().generation == certificate.generation;
  });
  fail(checker_.check_master(now_, certificate, static_cast<std::size_t>(others)));
}

// Uses the newest configuration on this side of the partition.
bool ElectionSim::has_healthy_majority(bool side) const {
  const QuorumCertificate* newest = nullptr;
  std::set<Id> healthy;
  for (const Hub& hub : hubs_) {
    if (hub.side != side || !is_running(hub) || hub.disk_fails) continue;
    const Raft& member = hub.process->raft;
    if (!newest || member.certificate().id() > newest->id()) newest = &member.certificate();
    if (member.can_vote() && !hub.lies) healthy.insert(hub.id);
  }
  return newest && newest->config.has_quorum([&](const Id& id) { return healthy.contains(id); });
}

void ElectionSim::check_healed() {
  if (!failure_.empty()) return;
  if (!master()) return fail("no Master after the network healed");
  for (const Hub& hub : hubs_) {
    if (!hub.id.is_hub()) continue;
    if (hub.process->raft.leader(clock(hub)) != master()->id)
      fail("a hub does not follow the Master");
    if (!hub.process->raft.can_vote()) fail("a hub was not admitted");
  }
}

void ElectionSim::fail(const char* violation) {
  if (!violation || !failure_.empty()) return;
  failure_ = "seed " + std::to_string(options_.seed) + ", " +
             std::to_string((now_ - Instant{}) / 1ms) + " ms: " + violation;
  for (const Hub& hub : hubs_) {
    if (!hub.process) continue;
    const Raft& member = hub.process->raft;
    failure_ += "\n  " + hub.id.text() + " side " + std::to_string(hub.side) + ", term " +
                std::to_string(member.term()) + ", configuration " +
                std::to_string(member.certificate().term) + "." +
                std::to_string(member.config().version) + ", voters " +
                std::to_string(raft::count_voters(member.config().members)) + ", outage " +
                std::to_string(static_cast<int>(member.outage(clock(hub))));
  }
}

ElectionSim::Hub& ElectionSim::find(const Id& id) {
  return *std::ranges::find(hubs_, id, &Hub::id);
}

ElectionSim::Hub* ElectionSim::master() {
  const auto found = std::ranges::find_if(hubs_, [&](const Hub& hub) { return is_master(hub); });
  return found == hubs_.end() ? nullptr : &*found;
}

}  // namespace ginnel::sim

#include "sim/world/world.h"

#include <algorithm>
#include <charconv>

#include "base/assert.h"
#include "base/timers.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kDatagramMax = 65'507;  // UDP over IPv4
constexpr std::uint8_t kDefaultTtl = 64;

}  // namespace

// Collects a host's datagrams and passes them to the fabric.
class World::Batch final : public SendBatch {
 public:
  Batch(World& world, Machine& machine) : world_(world), machine_(machine) {}

  Bytes slot() override {
    is_full_ = sent_ >= kDatagramsPerDrainMax;
    return is_full_ ? Bytes{} : Bytes(world_.slot_);
  }

  void commit(const Transmit& transmit) override {
    GINNEL_ASSERT(transmit.size <= world_.slot_.size());
    const ConstBytes all = ConstBytes(world_.slot_).first(transmit.size);
    const std::size_t step = transmit.segment_size == 0 ? all.size() : transmit.segment_size;
    for (std::size_t at = 0; at < all.size(); at += step) {
      send(transmit, all.subspan(at, std::min(step, all.size() - at)));
    }
  }

  bool is_full() const { return is_full_; }
  std::size_t sent() const { return sent_; }
  std::vector<TooBig> too_big;

 private:
  void send(const Transmit& transmit, ConstBytes bytes) {
    ++sent_;
    Datagram datagram{.target = transmit.to, .ecn = transmit.ecn, .bytes = bytes};
    datagram.ttl = transmit.ttl == 0 ? kDefaultTtl : transmit.ttl;
    const Instant now = world_.now_;
    const auto port = machine_.port_of(transmit.path);
    const auto route = machine_.route_to(transmit.to.address, transmit.source);
    if (!port || !route) {
      const bool no_source = port && !transmit.source.is_unspecified();
      world_.fabric_.count_drop(now, {}, datagram,
                                !port       ? DropReason::kNoSocket
                                : no_source ? DropReason::kBadSource
                                            : DropReason::kNoRoute);
      return;
    }
    datagram.source = {route->source, *port};
    world_.trace_.add({now, TraceKind::kSend, machine_.id().value(), bytes.size(), datagram.source,
                       datagram.target});
    if (const auto mtu = world_.fabric_.send(now, route->attachment, datagram)) {
      too_big.push_back({transmit.to, bytes.size(), *mtu});
    }
  }

  World& world_;
  Machine& machine_;
  std::size_t sent_ = 0;
  bool is_full_ = false;
};

World::World(const WorldOptions& options)
    : options_(options),
      rng_(Rng::from_seed(options.seed)),
      trace_(options.trace_entries),
      topology_(rng_.fork("topology")),
      fabric_(topology_, queue_, trace_, rng_.fork("fabric")),
      slot_(kDatagramMax) {}

Clock World::clock(MachineId id) const {
  return {now_, options_.wall + (now_ - Instant{}) + machine(id).wall_offset_};
}

MachineId World::add_machine(std::string name, std::unique_ptr<Host> host) {
  const MachineId id{static_cast<std::uint32_t>(machines_.size())};
  machines_.push_back(
      std::make_unique<Machine>(id, std::move(name), topology_, rng_.fork("machine")));
  machines_.back()->host_ = std::move(host);
  return id;
}

AttachmentId World::attach(MachineId id, ZoneId zone, std::vector<Address> addresses,
                           const LinkPair& links) {
  const AttachmentId out = topology_.attach_machine(zone, id, std::move(addresses), links);
  machine(id).attachments_.push_back(out);
  network_changed(machine(id));
  return out;
}

void World::detach(AttachmentId id) {
  const auto owner = topology_.attachment(id).machine;
  GINNEL_ASSERT(owner.has_value());
  topology_.detach(id);
  std::erase(machine(*owner).attachments_, id);
  network_changed(machine(*owner));
}

void World::network_changed(Machine& machine) {
  if (!machine.is_running()) return;
  machine.host_->handle_network_change(clock(machine.id()));
  drain_host(machine);
}

void World::start(MachineId id) {
  Machine& m = machine(id);
  if (m.is_up_) return;
  m.is_up_ = true;
  trace_.add({.at = now_, .kind = TraceKind::kStart, .subject = id.value()});
  m.host_->start(clock(id), m);
  drain_host(m);
}

void World::crash(MachineId id) {
  Machine& m = machine(id);
  if (!m.is_up_) return;
  trace_.add({.at = now_, .kind = TraceKind::kCrash, .subject = id.value()});
  m.host_->crash();
  m.is_up_ = false;
  m.is_suspended_ = false;
  m.ports_.clear();
  m.paths_.clear();
  m.wake_at_.reset();
  for (Checker* checker : checkers_) checker->on_crash(*this, id);
}

void World::suspend(MachineId id) {
  Machine& m = machine(id);
  if (m.is_up_) m.is_suspended_ = true;
  m.wake_at_.reset();
}

void World::resume(MachineId id) {
  if (!std::exchange(machine(id).is_suspended_, false)) return;
  Machine& m = machine(id);
  if (!m.is_running()) return;
  m.host_->handle_resumed(clock(id));
  drain_host(m);
}

void World::jump_wall(MachineId id, Nanoseconds offset) { machine(id).wall_offset_ += offset; }

void World::poke(MachineId id) {
  if (runs_at(id) > now_) return call_at(runs_at(id), [id](World& world) { world.poke(id); });
  if (machine(id).is_running()) drain_host(machine(id));
}

void World::drain_host(Machine& m) {
  if (!m.cpu_) return void(send_output(m));
  if (m.cpu_->next != Machine::Cpu::Phase::kIdle) return;
  m.cpu_->next = Machine::Cpu::Phase::kReceive;
  call_at(now_, [&m](World& world) { world.run_phase(m); });
}

// The next phase starts when the work of this one has been paid for.
void World::run_phase(Machine& m) {
  using enum Machine::Cpu::Phase;
  Machine::Cpu& cpu = *m.cpu_;
  const std::uint64_t operations_before = cpu.costs.count_operations();
  std::size_t datagrams = 0;
  switch (cpu.next) {
    case kReceive:
      for (; !cpu.socket.empty() && datagrams < CpuCosts::kDatagramsPerTurn; ++datagrams) {
        receive(m, cpu.socket.front());
        cpu.socket.pop_front();
      }
      cpu.next = kTimers;
      break;
    case kTimers:
      if (m.is_running()) run_timers(m);
      cpu.next = kSend;
      break;
    case kSend:
      if (m.is_running()) datagrams = send_output(m);
      cpu.next = kReceive;
      if (datagrams == 0 && cpu.socket.empty()) return void(cpu.next = kIdle);
      break;
    case kIdle: GINNEL_ASSERT(false);
  }
  const std::uint64_t operations = cpu.costs.count_operations() - operations_before;
  const Nanoseconds cost = cpu.costs.datagram * static_cast<std::int64_t>(datagrams) +
                           cpu.costs.operation * static_cast<std::int64_t>(operations);
  call_at(m.starvation_.runs_at(now_ + cost), [&m](World& world) { world.run_phase(m); });
}

std::size_t World::send_output(Machine& m) {
  Batch batch(*this, m);
  m.host_->drain(clock(m.id()), batch);
  if (!batch.too_big.empty()) {
    for (const TooBig& error : batch.too_big) m.host_->handle_too_big(clock(m.id()), error);
    // MTU errors from this second drain are not reported.
    m.host_->drain(clock(m.id()), batch);
  }
  arm_timer(m, batch.is_full());
  return batch.sent();
}

void World::arm_timer(Machine& m, bool socket_full) {
  auto at = m.host_->next_timeout();
  if (socket_full) at = earlier(at, now_ + kSocketFullPause);
  if (!at) return;
  at = *at > now_ ? m.starvation_.fires_at(*at) : runs_at(m.id());
  // If an earlier wakeup is already queued, the timer is rearmed when that wakeup fires.
  if (m.wake_at_ && *m.wake_at_ <= *at) return;
  m.wake_at_ = at;
  queue_.add(*at, EventKind::kWake, m.id().value());
}

void World::wake(Machine& m) {
  if (!m.is_running() || m.wake_at_ != now_) return;
  m.wake_at_.reset();
  if (!m.cpu_) run_timers(m);
  drain_host(m);
}

void World::run_timers(Machine& m) {
  const auto due = m.host_->next_timeout();
  if (!due || *due > now_) return;
  m.consecutive_timeouts_ = m.last_timeout_ == now_ ? m.consecutive_timeouts_ + 1 : 1;
  m.last_timeout_ = now_;
  GINNEL_ASSERT(m.consecutive_timeouts_ <= kConsecutiveTimeoutsMax);
  trace_.add({.at = now_, .kind = TraceKind::kTimeout, .subject = m.id().value()});
  m.host_->handle_timeout(clock(m.id()));
}

void World::deliver(const Delivery& delivery) {
  if (const Instant at = runs_at(delivery.machine); at > now_)
    return call_at(at, [delivery](World& world) { world.deliver(delivery); });
  Machine& m = machine(delivery.machine);
  if (!m.cpu_ || !m.is_running()) {
    if (!receive(m, delivery)) return;
  } else if (m.cpu_->socket.size() < CpuCosts::kSocketDatagramsMax) {
    m.cpu_->socket.push_back(delivery);
  } else {
    fabric_.drop(now_, delivery.packet, DropReason::kQueueFull);
  }
  drain_host(m);
}

bool World::receive(Machine& m, const Delivery& delivery) {
  Packet& packet = fabric_.packet(delivery.packet);
  const auto path = m.path_of(packet.target.port);
  if (!m.is_running() || !path) {
    fabric_.drop(now_, delivery.packet,
                 m.is_running() ? DropReason::kNoSocket : DropReason::kMachineDown);
    return false;
  }
  trace_.add({now_, TraceKind::kDeliver, m.id().value(), packet.bytes.size(), packet.source,
              packet.target});
  if (options_.hash_payloads) trace_.add_bytes(packet.bytes);
  const Arrival arrival{*path, packet.target, packet.source, packet.ttl, packet.ecn};
  m.host_->handle_datagram(clock(m.id()), arrival, packet.bytes);
  fabric_.release(delivery.packet);
  return true;
}

void World::call_at(Instant at, Callback call) {
  std::uint32_t index = 0;
  if (free_calls_.empty()) {
    index = static_cast<std::uint32_t>(calls_.size());
    calls_.push_back(std::move(call));
  } else {
    index = free_calls_.back();
    free_calls_.pop_back();
    calls_[index] = std::move(call);
  }
  queue_.add(std::max(at, now_), EventKind::kCall, index);
}

bool World::step() {
  if (queue_.empty()) return false;
  const Event event = queue_.pop();
  now_ = event.at;
  ++events_;
  switch (event.kind) {
    case EventKind::kPacket:
      if (const auto delivery = fabric_.advance(now_, event.subject)) deliver(*delivery);
      break;
    case EventKind::kWake: wake(machine(MachineId{event.subject})); break;
    case EventKind::kCall: {
      const Callback call = std::exchange(calls_[event.subject], nullptr);
      free_calls_.push_back(event.subject);
      call(*this);
      break;
    }
  }
  for (Checker* checker : checkers_) checker->on_step(*this);
  return true;
}

void World::run_until(Instant end) {
  while (!queue_.empty() && queue_.next_at() <= end) step();
  now_ = std::max(now_, end);
}

bool World::finish() {
  for (Checker* checker : checkers_) checker->finish(*this);
  return !failed();
}

bool World::failed() const {
  return std::ranges::any_of(checkers_, [](const Checker* c) { return c->violation_count() > 0; });
}

std::string World::failure_report(std::string_view commit) const {
  std::string out;
  for (const Checker* checker : checkers_) {
    for (const std::string& violation : checker->violations())
      out += "violated: " + violation + "\n";
    const std::size_t omitted = checker->violation_count() - checker->violations().size();
    if (omitted > 0) out += "violated: " + std::to_string(omitted) + " more\n";
  }
  return out + trace_.format(options_.report_lines) + replay_command(options_.seed, commit) + "\n";
}

std::string replay_command(std::uint64_t seed, std::string_view commit) {
  std::array<char, 16> digits{};
  const auto end = std::to_chars(digits.begin(), digits.end(), seed, 16).ptr;
  return "./dev sim --seed=0x" + std::string(digits.begin(), end) + " --at=" + std::string(commit);
}

}  // namespace ginnel::sim

#include "sim/election/council.h"

#include <algorithm>

#include "crypto/sign.h"
#include "proto/control/identity.h"
#include "proto/election/voters.h"

namespace ginnel::sim {
namespace {

using election::Elector;
using election::Mandate;

constexpr Wall kStart{1'800'000'000'000'000'000};
constexpr Nanoseconds kHarmEach = 400ms;

}  // namespace

Council::Council(const CouncilOptions& options)
    : options_(options), rng_(Rng::from_seed(options.seed)) {
  const auto network = crypto::NetworkSecret::generate(rng_);
  network_ = crypto::public_of(network);
  for (std::size_t i = 0; i < options.hubs; ++i) {
    Hub& hub = hubs_.emplace_back(network_);
    hub.key = crypto::IdentitySecret::generate(rng_);
    const bool is_witness = i > 1 && rng_.chance(0.2);
    hub.id = control::derive_id(network_, is_witness ? Role::kPeer : Role::kHub,
                                crypto::public_of(hub.key));
  }
  cut_.assign(hubs_.size(), std::vector<bool>(hubs_.size(), false));
}

std::string Council::run() {
  for (std::size_t i = 0; i < hubs_.size(); ++i) start(i);
  // The network grows first, so that there is something to lose.
  at(now_, [this] { announce(); });
  step_until(now_ + 2s);
  at(now_, [this] { do_harm(); });
  step_until(now_ + options_.time);
  heal();
  step_until(now_ + kHealedTime);
  if (wrong_.empty()) check_healed();
  return wrong_;
}

void Council::at(Instant when, std::function<void()> what) {
  events_.emplace(std::pair(when, next_++), std::move(what));
}

void Council::at_hub(std::size_t index, Instant when, std::function<void()> what) {
  at(when, [this, index, run = hubs_[index].run, what = std::move(what)]() mutable {
    Hub& hub = hubs_[index];
    if (!hub.elector || hub.run != run) return;
    if (hub.stopped_until && *hub.stopped_until > now_) {
      return at_hub(index, *hub.stopped_until, std::move(what));
    }
    what();
    pump(index);
  });
}

void Council::step_until(Instant end) {
  while (wrong_.empty() && !events_.empty() && events_.begin()->first.first <= end) {
    auto event = events_.extract(events_.begin());
    now_ = event.key().first;
    event.mapped()();
  }
  now_ = end;
}

void Council::pump(std::size_t index) {
  Hub& hub = hubs_[index];
  if (!hub.elector) return;
  check(index);
  change_members(index);
  while (const auto save = hub.elector->poll_save()) write(index, *save);
  while (auto message = hub.elector->poll_message()) deliver(index, *std::move(message));
  const auto next = hub.elector->next_timeout();
  if (!next || (hub.wakes && *hub.wakes <= *next && *hub.wakes > now_)) return;
  hub.wakes = std::max(*next, now_);
  at_hub(index, *hub.wakes, [this, index] {
    hubs_[index].wakes.reset();
    hubs_[index].elector->handle_timeout(now_);
  });
}

void Council::deliver(std::size_t from, Elector::Outgoing message) {
  const std::size_t to = index_of(message.to);
  const int copies = is_healed_ || !rng_.chance(0.02) ? 1 : 2;
  for (int i = 0; i < copies; ++i) {
    if (cut_[from][to] || rng_.chance(loss_)) continue;
    at_hub(to, now_ + rng_.between(1ms, delay_max_), [this, from, to, body = message.body] {
      hubs_[to].elector->handle_message(now_, hubs_[from].id, body);
    });
  }
}

// A crash may come before the write, within it, or before the hub knows of it.
void Council::write(std::size_t index, const Elector::Save& save) {
  if (!is_healed_ && rng_.chance(0.01)) {
    if (rng_.chance(0.5)) hubs_[index].disk = save.bytes;
    return at(now_, [this, index] { crash(index); });
  }
  at_hub(index, now_ + rng_.between(100us, 5ms), [this, index, save] {
    Hub& hub = hubs_[index];
    if (hub.disk_fails) return hub.elector->handle_not_saved(now_);
    hub.disk = save.bytes;
    hub.elector->handle_saved(now_, save.number);
  });
}

void Council::start(std::size_t index) {
  Hub& hub = hubs_[index];
  if (hub.elector) return;
  ++hub.run;
  hub.wakes.reset();
  hub.stopped_until.reset();
  hub.elector = std::make_unique<Elector>(hub.id, network_, hub.key, rng_.fork("hub"));
  hub.elector->set_patience(options_.patience);
  if (!hub.elector->start(now_, wall(hub), hub.disk)) fail("a disk was read as damaged");
  if (index == 0 && hub.disk.empty()) hub.elector->found(now_);
  pump(index);
}

void Council::crash(std::size_t index) {
  Hub& hub = hubs_[index];
  if (!hub.elector) return;
  hub.elector.reset();
  ++hub.run;
  at(now_ + rng_.between(10ms, 3s), [this, index] { start(index); });
}

void Council::do_harm() {
  if (is_healed_) return;
  const std::size_t index = rng_.below(hubs_.size());
  Hub& hub = hubs_[index];
  switch (rng_.below(9)) {
    case 0: crash(index); break;
    case 1: part(); break;
    case 2: part(); break;
    case 3:  // what waits for the end of an earlier stop waits no longer than this one
      hub.stopped_until = std::max(hub.stopped_until.value_or(now_), now_ + rng_.between(50ms, 5s));
      break;
    case 4: hub.disk_fails = !hub.disk_fails; break;
    case 5:
      hub.clock_error = rng_.between(-3600s, 3600s);
      if (hub.elector) hub.elector->set_wall(now_, wall(hub));
      break;
    case 6: loss_ = rng_.chance(0.5) ? 0 : 0.2 * rng_.uniform(); break;
    case 7: delay_max_ = rng_.chance(0.7) ? 5ms : 60ms; break;
    case 8:
      if (hub.elector)
        hub.elector->set_patience(rng_.between(options_.patience / 2, options_.patience * 2));
      break;
  }
  at(now_ + rng_.between(0ns, kHarmEach * 2), [this] { do_harm(); });
}

// Both ways, one way, or in part; half the time all is well again.
void Council::part() {
  const bool heals = rng_.chance(0.5);
  const bool one_way = rng_.chance(0.3);
  std::vector<bool> side;
  for (std::size_t i = 0; i < hubs_.size(); ++i) side.push_back(rng_.chance(0.5));
  for (std::size_t i = 0; i < hubs_.size(); ++i) {
    for (std::size_t j = 0; j < hubs_.size(); ++j) {
      cut_[i][j] = !heals && side[i] != side[j] && (!one_way || side[i]);
    }
  }
}

// What the Master's driver does: it takes hubs in and out, and lets the right ones vote.
void Council::change_members(std::size_t index) {
  Elector& elector = *hubs_[index].elector;
  if (!elector.is_master(now_)) return;
  election::Members members = elector.roster().members;
  for (const Hub& hub : hubs_) {
    if (elector.roster().find(hub.id)) continue;
    if (!is_healed_ && !rng_.chance(0.3)) continue;
    members.push_back({hub.id, crypto::public_of(hub.key), false});
    elector.change(now_, std::move(members));
    return;
  }
  if (!is_healed_ && members.size() > 1 && rng_.chance(0.002)) {
    const auto gone = members.begin() + static_cast<std::ptrdiff_t>(rng_.below(members.size()));
    members.erase(gone);
    elector.change(now_, std::move(members));
    return;
  }
  const auto hears = [&](const Id& id) { return elector.hears(now_, id); };
  if (auto next = election::next_step(members, hears)) elector.change(now_, *std::move(next));
}

// All hubs tell each other who is Master.
void Council::announce() {
  for (std::size_t from = 0; from < hubs_.size(); ++from) {
    if (!hubs_[from].elector) continue;
    if (const Mandate* mandate = hubs_[from].elector->mandate(now_)) believe(from, from, *mandate);
    const auto& believed = hubs_[from].belief.last();
    for (std::size_t to = 0; believed && to < hubs_.size(); ++to) {
      if (to == from || cut_[from][to]) continue;
      at_hub(to, now_ + 1ms, [this, from, to, said = *believed] { believe(to, from, said); });
    }
  }
  at(now_ + 500ms, [this] { announce(); });
}

void Council::believe(std::size_t index, std::size_t by, const Mandate& mandate) {
  const auto is_heard = [&](const Id& id) {
    const std::size_t from = index_of(id);
    return hubs_[from].elector && !cut_[from][index];
  };
  Hub& hub = hubs_[index];
  const bool is_news = hub.belief.take(mandate, hubs_[by].id, is_heard);
  const bool follows =
      hub.elector->term() == mandate.term && hub.elector->leader(now_) == mandate.master;
  if (!is_news && follows) hub.belief.take(mandate, hub.id, is_heard);
  hub.elector->adopt(now_, *hub.belief.last());
}

void Council::heal() {
  is_healed_ = true;
  loss_ = 0;
  delay_max_ = 5ms;
  for (auto& row : cut_) row.assign(row.size(), false);
  Instant awake = now_;
  for (std::size_t i = 0; i < hubs_.size(); ++i) {
    hubs_[i].disk_fails = false;
    if (hubs_[i].elector) hubs_[i].elector->set_patience(options_.patience);
    awake = std::max(awake, hubs_[i].stopped_until.value_or(now_));
    start(i);
  }
  step_until(awake);
  for (std::size_t i = 0; i < hubs_.size(); ++i) pump(i);  // also one that has nothing to do
}

void Council::check(std::size_t index) {
  const Mandate* mandate = hubs_[index].elector->mandate(now_);
  if (!mandate) return;
  for (std::size_t i = 0; i < hubs_.size(); ++i) {
    if (i != index && hubs_[i].elector && hubs_[i].elector->is_master(now_)) fail("two Masters");
  }
  const auto known = masters_.find(mandate->term);
  if (known != masters_.end()) {
    if (known->second.master != mandate->master) fail("two Masters in one term");
    return;
  }
  if (!mandate->holds(network_)) fail("a Master without a majority");
  if (!masters_.empty()) {
    const auto& [term, last] = *masters_.rbegin();
    if (term > mandate->term) fail("a fence that is less than the one before");
    if (!may_follow(last.roster.members, mandate->roster.members))
      fail("voters that do not follow");
  }
  masters_.emplace(mandate->term, *mandate);
}

void Council::check_healed() {
  std::optional<Id> master;
  for (const Hub& hub : hubs_) {
    if (hub.elector->is_master(now_)) master = hub.id;
  }
  if (!master) return fail("no Master after the network healed");
  for (const Hub& hub : hubs_) {
    if (hub.elector->leader(now_) != master) fail("a hub does not follow the Master");
  }
}

std::size_t Council::index_of(const Id& id) const {
  return static_cast<std::size_t>(std::ranges::find(hubs_, id, &Hub::id) - hubs_.begin());
}

Wall Council::wall(const Hub& hub) const { return kStart + (now_ - Instant{}) + hub.clock_error; }

void Council::fail(const std::string& what) {
  if (!wrong_.empty()) return;
  wrong_ = "seed " + std::to_string(options_.seed) + ", " +
           std::to_string((now_ - Instant{}) / 1ms) + " ms: " + what;
}

}  // namespace ginnel::sim

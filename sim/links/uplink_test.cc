// Failover between uplinks with complete nodes: alice has fiber and LTE, and talks to bob.
#include <gtest/gtest.h>

#include "dataplane/testing/packets.h"
#include "node/reporting/status_view.h"
#include "sim/links/uplink_seeds.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr std::size_t kFiber = 0, kLte = 1;
constexpr Nanoseconds kPauseMax = 1200ms;  // twice that of MPTCP
constexpr std::int64_t kStandbyBytesPerDayMax = 3'000'000, kMeteredBytesPerDayMax = 1'000'000;

class Uplinks : public ::testing::TestWithParam<int>, Workload {
 protected:
  struct Direction {
    Nanoseconds delay{};
    double loss = 0;
    std::size_t bytes_max = 1500;
  };
  struct Line {
    Direction up, down;
    std::size_t bytes = 0;
    AttachmentId attachment{};
  };

  // The seed makes bob punched, relayed, public or the hub, and decides on the data plane.
  void SetUp() override {
    using enum NatKind;
    const auto kind = static_cast<std::size_t>(GetParam() % 4);
    nat_ = kind == 1 ? kSymmetric : kPortrestricted;
    const SiteOptions far{.wan = symmetric_link({.delay = 5ms})};
    bob_ = hub_ = network_.add_hub("hub", sites_, sites_.add_site(kOpen, far));
    world_.run_for(100ms);
    alice_ = network_.add_peer("alice", sites_, sites_.add_site(nat_));
    if (kind < 3)
      bob_ = network_.add_peer("bob", sites_, sites_.add_site(kind == 2 ? kOpen : nat_, far));
    install(kFiber, world_.machine(alice_).attachments().front());
    const ZoneId lte = world_.net().box(sites_.add_site(nat_).homes.front()).inside;
    install(kLte, world_.attach(alice_, lte, {Address::v4(192, 168, 8, 2)}));
    ASSERT_TRUE(network_.wait(30s, [&] { return network_.all_peers_online(); }, 100ms));
    chat(5s + rng_.between(0s, 2s));
  }
  void TearDown() override {
    EXPECT_TRUE(network_.wait(10s, [&] { return received_ == sent_; })) << "messages were lost";
  }
  Attachment& wan(std::size_t index) {
    return world_.net().attachment(world_.net().wan_of(lines_[index].attachment));
  }
  void install(std::size_t index, AttachmentId attachment) {
    Line& line = lines_[index];
    line.attachment = attachment;
    heal(index);
    const auto model = [&](const Direction* way) {
      return [this, way, &line](Instant now, std::size_t bytes) {
        line.bytes += bytes;
        const bool is_lost = bytes > way->bytes_max || rng_.chance(way->loss);
        return is_lost ? std::nullopt : std::optional(now + way->delay);
      };
    };
    wan(index).up.set_model(model(&line.up));
    wan(index).down.set_model(model(&line.down));
  }
  void set(std::size_t index, Direction both) { lines_[index].up = lines_[index].down = both; }
  void heal(std::size_t index) { set(index, {index == kFiber ? 5ms : 25ms}); }
  // Drops everything in one direction or in both.
  void cut(std::size_t index) {
    const auto ways = 1 + rng_.below(3);
    if (ways & 1) lines_[index].up.loss = 1;
    if (ways & 2) lines_[index].down.loss = 1;
  }
  std::size_t selected() { return network_.node(alice_)->local_endpoints().selected_uplink(); }

  void set_metered(bool is_metered) {
    auto uplinks = network_.node(alice_)->local_endpoints().uplinks();
    uplinks[kLte].is_metered = is_metered;
    network_.node(alice_)->set_uplinks(world_.now(), uplinks);
  }
  // Returns the percentage of the bytes that LTE carries while the fiber drops out for 1 s in 10.
  std::int64_t standby_percent_with_dropouts() {
    lines_[kFiber].bytes = lines_[kLte].bytes = 0;
    for (int i = 0; i < 12; ++i) {
      cut(kFiber);
      world_.call_at(world_.now() + 1s, [&](World&) { heal(kFiber); });
      EXPECT_LE(chat(10s) / 1ms, kPauseMax / 1ms) << "dropout " << i;
    }
    const std::size_t total = lines_[kFiber].bytes + lines_[kLte].bytes;
    return record("standby_percent", static_cast<std::int64_t>(100 * lines_[kLte].bytes / total));
  }

  // Sends messages both ways. Returns the longest gap between deliveries in either direction.
  Nanoseconds chat(Nanoseconds time, Nanoseconds interval = 50ms) {
    Nanoseconds pause{};
    last_[alice_] = last_[bob_] = world_.now();
    for (const Instant end = world_.now() + time; world_.now() < end;) {
      for (const auto& [from, to] : {std::pair(alice_, bob_), std::pair(bob_, alice_)}) {
        EXPECT_TRUE(network_.send(from, to, "chat", bytes_of(message(sent_[to]++))));
        pause = std::max(pause, world_.now() + interval - last_[to]);
      }
      const std::size_t before = selected();
      world_.run_for(interval);
      switches_ += selected() != before;
    }
    return pause;
  }
  std::int64_t standby_bytes_per_day(Nanoseconds time, Nanoseconds interval) {
    lines_[kLte].bytes = 0;
    chat(time, interval);
    return record("bytes_per_day", static_cast<std::int64_t>(lines_[kLte].bytes) * (24h / time));
  }
  static std::string message(int number) { return std::to_string(number) + std::string(300, ' '); }
  void on_message(MachineId at, MachineId, const std::string&, ConstBytes bytes) override {
    EXPECT_EQ(as_string_view(bytes), message(received_[at]++));
    last_[at] = world_.now();
  }
  void on_packet(MachineId, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  // --gtest_output=json lists these figures.
  static std::int64_t record(const std::string& name, std::int64_t value) {
    RecordProperty(name, std::to_string(value));
    return value;
  }

  World world_{
      {.seed = static_cast<std::uint64_t>(GetParam()), .trace_entries = 0, .hash_payloads = false}};
  Rng rng_ = world_.fork("faults");
  SiteBuilder sites_{world_};
  Network network_{world_, *this, GetParam() % 3 == 2 ? 0.0 : 1.0};
  NatKind nat_{};
  MachineId hub_, alice_, bob_;
  std::array<Line, 2> lines_;
  std::map<MachineId, int> sent_, received_;  // by receiver
  std::map<MachineId, Instant> last_;
  int switches_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Seeds, Uplinks, ::testing::Range(0, uplink_seeds(1, 4)));

TEST_P(Uplinks, SilentFailurePausesBrieflyAndTrafficReturns) {
  const PathKind kind = network_.path(alice_, bob_);
  cut(kFiber);
  EXPECT_LE(record("failover_ms", chat(10s) / 1ms), kPauseMax / 1ms);
  EXPECT_EQ(selected(), kLte);
  EXPECT_EQ(network_.path(alice_, bob_), kind);
  heal(kFiber);
  EXPECT_LE(record("return_ms", chat(25s) / 1ms), 400);
  EXPECT_EQ(switches_, 2);
  EXPECT_EQ(network_.path(alice_, bob_), kind);
  lines_[kLte].bytes = 0;
  chat(10s);
  EXPECT_LT(lines_[kLte].bytes, 3000u) << "traffic stayed on the standby";
}

// As long as one uplink has been working for a while, no fault on the other causes a long pause.
TEST_P(Uplinks, RandomFaultsPauseBriefly) {
  for (int fault = 0; fault < 8; ++fault) {
    const std::size_t index = rng_.chance(0.7) ? selected() : 1 - selected();
    cut(index);
    world_.call_at(world_.now() + rng_.between(0s, rng_.chance(0.5) ? 1s : 8s), [&, index](World&) {
      heal(index);
      if (index != selected() && rng_.chance(0.5)) world_.net().box(*wan(index).box).nat.flush();
    });
    EXPECT_LE(chat(10s + rng_.between(0s, 10s)) / 1ms, kPauseMax / 1ms) << "fault " << fault;
  }
  EXPECT_TRUE(network_.wait(16min, [&] { return selected() == kFiber; }, 1s));
}

TEST_P(Uplinks, MuchWorseUplinkIsLeftOnceUntilItRecovers) {
  set(kFiber, {45ms, 0.01});
  chat(30s, 200ms);
  EXPECT_EQ(switches_, 0);
  for (const Direction bad : {Direction{200ms}, Direction{5ms, 0.25}, Direction{5ms, 0, 300}}) {
    switches_ = 0;
    set(kFiber, bad);
    chat(60s, 200ms);
    EXPECT_EQ(switches_, 1) << bad.loss << " " << bad.bytes_max;
    heal(kFiber);
    ASSERT_TRUE(network_.wait(4min, [&] { return selected() == kFiber; }, 1s));
    chat(50s, 1s);
  }
}

TEST_P(Uplinks, FlappingUplinkIsDamped) {
  for (int i = 0; i < 12; ++i) {
    cut(kFiber);
    chat(3s, 500ms);
    heal(kFiber);
    chat(22s, 500ms);
  }
  EXPECT_LE(switches_, 7);  // 24 without damping
}

TEST_P(Uplinks, FlappingRouteIsDamped) {
  node::Node& alice = *network_.node(alice_);
  const auto both = alice.local_endpoints().uplinks();
  for (int i = 0; i < 8; ++i) {
    alice.set_uplinks(world_.now(), {both[kLte]});
    alice.set_uplinks(world_.now(), both);
    chat(25s, 1s);
  }
  EXPECT_LE(switches_, 3);  // returns; 8 without damping
}

TEST_P(Uplinks, ReachablePeerDoesNotHideLossOfHub) {
  const std::array fiber{world_.net().wan_of(lines_[kFiber].attachment)};
  world_.net().block(world_.now(), fiber, world_.machine(hub_).attachments());
  EXPECT_LE(chat(3s) / 1ms, kPauseMax / 1ms);
  EXPECT_EQ(selected(), kLte);
}

TEST_P(Uplinks, UplinkThatDropsInboundDataIsLeft) {
  lines_[kFiber].down.bytes_max = 300;
  chat(10s, 200ms);
  EXPECT_EQ(selected(), kLte);
}

// This is what a hub's rate limit looks like at a large site.
TEST_P(Uplinks, LossOfStunCausesNoSwitch) {
  wan(kFiber).up.set_model([](Instant now, std::size_t bytes) {
    return bytes == stun::kRequestBytes + 28 ? std::nullopt : std::optional(now + 5ms);
  });
  chat(30s, 200ms);
  EXPECT_EQ(switches_, 0);
}

TEST_P(Uplinks, OwnQueueCausesNoSwitch) {
  wan(kFiber).up.set_model({});
  wan(kFiber).up.set_config({.delay = 5ms, .rate_bits = 700'000, .queue_bytes = 60'000});
  const ByteVector packet = dataplane::testing::make_packet({.tcp = false,
                                                             .source = *network_.overlay(alice_),
                                                             .destination = *network_.overlay(bob_),
                                                             .payload = 1000});
  for (int i = 0; i < 2000; ++i) {
    network_.send_packet(alice_, packet);
    world_.run_for(10ms);
    ASSERT_EQ(selected(), kFiber) << i;
  }
}

TEST_P(Uplinks, HubOutageCausesNoSwitch) {
  set(kFiber, {40ms});  // the standby hears from the hub first
  chat(10s);
  for (const Nanoseconds outage : {700ms, 3000ms, 25'000ms}) {
    world_.net()
        .attachment(world_.machine(hub_).attachments().front())
        .down.impair(world_.now(), {.until = world_.now() + outage, .down = true});
    chat(outage + 15s, 200ms);
    EXPECT_EQ(switches_, 0) << outage / 1ms;
  }
}

TEST_P(Uplinks, IdleOrRestartedNodeStaysReachable) {
  world_.run_for(3min);
  cut(kFiber);
  world_.run_for(15s);
  EXPECT_LE(chat(3s) / 1ms, kPauseMax / 1ms);
  world_.run_for(3s);
  world_.crash(alice_);
  world_.start(alice_);
  EXPECT_TRUE(
      network_.wait(6s, [&] { return network_.node(alice_)->hub_client().has_online_hub(); }));
}

TEST_P(Uplinks, StandbyIsCheapBesideLossyUplink) {
  network_.add_hub("second", sites_, sites_.add_site(NatKind::kOpen));
  set(kFiber, {5ms, 0.01});
  chat(30s, 1s);
  EXPECT_LT(standby_bytes_per_day(10min, 1s), kStandbyBytesPerDayMax);
}

TEST_P(Uplinks, StandbyIsCheapBesideStallingUplink) {
  network_.add_hub("second", sites_, sites_.add_site(NatKind::kOpen));
  // The stalls first keep their phase relative to the messages, and then drift through all phases.
  for (const Nanoseconds period : {2000ms, 2030ms}) {
    wan(kFiber).up.set_model([period](Instant now, std::size_t) {
      return std::optional(now + 5ms + std::max(240ms - (now - Instant{}) % period, 0ns));
    });
    if (period == 2s) chat(10min, 2s);  // false alarms empty the token bucket for probes
    EXPECT_LT(standby_bytes_per_day(5min, 2s), kStandbyBytesPerDayMax) << period / 1ms;
  }
  EXPECT_EQ(switches_, 0);
}

TEST_P(Uplinks, UnmeteredStandbyKeepsTheTrafficBetweenDropouts) {
  EXPECT_GE(standby_percent_with_dropouts(), 70);
}

TEST_P(Uplinks, MeteredStandbyCarriesTrafficOnlyAroundDropouts) {
  set_metered(true);
  EXPECT_LE(standby_percent_with_dropouts(), 25);
}

// However often the fiber has failed, the traffic returns once a probe has found it working.
TEST_P(Uplinks, MeteredStandbyIsLeftSoonAfterAnyOutage) {
  set_metered(true);
  const node::IdleTracker& idle = network_.node(alice_)->idle();
  for (int fault = 0; fault < 8; ++fault) {
    const Nanoseconds outage = rng_.between(100ms, rng_.chance(0.5) ? 1s : 8s);
    cut(kFiber);
    EXPECT_LE(chat(outage) / 1ms, kPauseMax / 1ms) << "fault " << fault;
    EXPECT_EQ(idle.is_metered(), selected() == kLte);
    heal(kFiber);
    chat(outage / 2 + 2s);  // the probes have backed off
    ASSERT_EQ(selected(), kFiber) << "fault " << fault << " of " << outage / 1ms << " ms";
    EXPECT_FALSE(idle.is_metered());
    chat(rng_.between(2s, 6s));
  }
}

TEST_P(Uplinks, MeteredStandbyThatWasDownTakesOverAndIsLeftSoon) {
  set_metered(true);
  for (int i = 0; i < 3; ++i) {
    cut(kLte);
    world_.run_for(7min + rng_.between(0s, 90s));
    cut(kFiber);
    world_.run_for(10s);
    heal(kLte);
    ASSERT_TRUE(network_.wait(32s, [&] { return selected() == kLte; }, 100ms)) << i;
    heal(kFiber);
    ASSERT_TRUE(network_.wait(15s, [&] { return selected() == kFiber; }, 100ms)) << i;
    chat(10s, 1s);
  }
}

TEST_P(Uplinks, MeteredStandbyIsLeftSoonAfterTheRouteReturns) {
  set_metered(true);
  node::Node& alice = *network_.node(alice_);
  const auto both = alice.local_endpoints().uplinks();
  for (int i = 0; i < 4; ++i) {
    alice.set_uplinks(world_.now(), {both[kLte]});
    chat(1s);
    EXPECT_TRUE(alice.idle().is_metered());
    alice.set_uplinks(world_.now(), both);
    chat(5s);
    ASSERT_EQ(selected(), kFiber) << i;
  }
}

TEST_P(Uplinks, MeteredStandbyReplacesUselessUplinkButNotSlowOne) {
  set_metered(true);
  set(kFiber, {200ms});
  chat(10s, 200ms);  // the sudden delay looks like an outage
  switches_ = 0;
  chat(40s, 200ms);
  EXPECT_EQ(selected(), kFiber);
  EXPECT_EQ(switches_, 0);
  for (const Direction bad : {Direction{5ms, 0, 300}, Direction{700ms}, Direction{5ms, 0.4}}) {
    set(kFiber, bad);
    chat(30s, 200ms);
    int seconds_on_lte = 0;
    for (int second = 0; second < 60; ++second) {
      chat(1s, 200ms);
      seconds_on_lte += selected() == kLte;
    }
    EXPECT_GE(seconds_on_lte, 48) << bad.loss << " " << bad.bytes_max;
    heal(kFiber);
    ASSERT_TRUE(network_.wait(16min, [&] { return selected() == kFiber; }, 1s));
    chat(10s, 1s);
  }
}

TEST_P(Uplinks, UplinkThatFailsWheneverItIsUsedIsDampedDespiteMetering) {
  set_metered(true);
  wan(kFiber).up.set_model([this](Instant now, std::size_t) {
    return selected() == kFiber ? std::nullopt : std::optional(now + 5ms);
  });
  chat(90s, 200ms);
  EXPECT_LE(switches_, 7);
}

TEST_P(Uplinks, IdleProfileFollowsTheSelectedUplink) {
  using node::IdleTracker;
  node::Node& alice = *network_.node(alice_);
  const auto idle_heartbeat = [&] {
    world_.run_for(3min);
    EXPECT_TRUE(alice.hub_client().has_online_hub());
    return alice.idle().heartbeat();
  };
  set_metered(true);
  EXPECT_EQ(idle_heartbeat(), IdleTracker::kDefault.heartbeat);
  cut(kFiber);
  EXPECT_EQ(idle_heartbeat(), IdleTracker::kMetered.heartbeat);
  set_metered(false);
  EXPECT_EQ(idle_heartbeat(), IdleTracker::kDefault.heartbeat);
  alice.change_settings({.metered = true});
  EXPECT_EQ(idle_heartbeat(), IdleTracker::kMetered.heartbeat);
  for (const path::UplinkStatus& status : alice.uplinks(world_.now()))
    EXPECT_TRUE(status.uplink.is_metered);
}

// The bytes include the IP and UDP headers, in both directions.
TEST_P(Uplinks, IdleMeteredStandbyStaysWithin1MegabyteADay) {
  network_.add_hub("second", sites_, sites_.add_site(NatKind::kOpen));
  const auto bytes_per_day = [&](const std::string& name) {
    world_.run_for(2min);
    lines_[kLte].bytes = 0;
    world_.run_for(30min);
    return record(name, static_cast<std::int64_t>(lines_[kLte].bytes) * (24h / 30min));
  };
  EXPECT_LT(bytes_per_day("unmetered"), kStandbyBytesPerDayMax);
  set_metered(true);
  EXPECT_LE(bytes_per_day("metered"), kMeteredBytesPerDayMax);
  set(kFiber, {5ms, 0.01});
  EXPECT_LE(bytes_per_day("beside_lossy_uplink"), kMeteredBytesPerDayMax);
  cut(kFiber);
  EXPECT_LE(chat(3s) / 1ms, kPauseMax / 1ms) << "the standby was not ready";
}

// Most hole punching probes are lost by design, and they leave gaps in the packet counter.
TEST_P(Uplinks, OnlyRealLossEnablesLinkRepair) {
  const auto repairs = [&](MachineId from, MachineId to) {
    const Id peer = network_.host(to).id();
    return network_.node(from)->status().peer_info(world_.now(), peer)->repair.is_on;
  };
  for (const bool is_cut : {true, false}) {
    ASSERT_FALSE(repairs(alice_, bob_) || repairs(bob_, alice_));
    if (is_cut) {
      cut(kFiber);
    } else {
      heal(kFiber);
    }
    for (int second = 0; second < 25; ++second) {
      chat(1s, 100ms);
      ASSERT_FALSE(repairs(alice_, bob_) || repairs(bob_, alice_)) << is_cut << " " << second;
    }
  }
  EXPECT_EQ(switches_, 2);
  set(kLte, {25ms, 0.05});
  cut(kFiber);
  chat(20s);
  EXPECT_TRUE(repairs(alice_, bob_) && repairs(bob_, alice_));
}

}  // namespace
}  // namespace ginnel::sim

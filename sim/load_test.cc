// Channels under load: what a small message, and a channel whose neighbour is slow, have to wait
// for.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kQuarterOfRoundTrip = 12'500us;  // four links make 50 ms
constexpr std::size_t kPieceBytes = 32'000;
constexpr Nanoseconds kLoadSpan = 30s;

struct Arrived {
  Nanoseconds took;
  std::size_t bytes;
};

// Every message begins with the time when it was sent.
struct Stopwatch : Programs {
  explicit Stopwatch(World& w) : world(w) {}
  void message(MachineId, MachineId, const std::string& channel, ConstBytes bytes) override {
    const Instant sent{static_cast<std::int64_t>(Reader(bytes).u64le())};
    arrived[channel].push_back({world.now() - sent, bytes.size()});
  }
  void settled(MachineId, const node::AckSettled&) override {}
  void packet(MachineId, ConstBytes) override {}

  Nanoseconds percentile(const std::string& channel, std::size_t percent) {
    std::vector<Arrived>& all = arrived[channel];
    std::ranges::sort(all, {}, &Arrived::took);
    return all.at(all.size() * percent / 100).took;
  }
  std::size_t bytes(const std::string& channel) {
    std::size_t out = 0;
    for (const Arrived& one : arrived[channel]) out += one.bytes;
    return out;
  }
  World& world;
  std::map<std::string, std::vector<Arrived>> arrived;
};

// Alice talks to Bob over a line that is thin on her side.
struct ThinLine {
  explicit ThinLine(LinkConfig up)
      : world({.seed = 3, .trace_entries = 0, .hash_payloads = false}),
        places(world),
        programs(world),
        network(world, programs) {
    const LinkPair wide = both({.delay = kQuarterOfRoundTrip});
    network.add_hub("hub", places, places.add_site(NatKind::kOpen, {.wan = wide}));
    world.run_for(100ms);
    if (up.delay == 0ns) up.delay = kQuarterOfRoundTrip;
    const SiteOptions thin{.wan = {up, wide.down}};
    alice = network.add_peer("alice", places, places.add_site(NatKind::kOpen, thin));
    bob = network.add_peer("bob", places, places.add_site(NatKind::kOpen, {.wan = wide}));
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_know_each_other(); }));
  }
  bool send(const std::string& channel, std::size_t size) {
    ByteVector bytes(size);
    Writer(bytes).u64le(static_cast<std::uint64_t>(world.now().ns));
    return network.send(alice, bob, channel, bytes);
  }
  // A bulk channel that always has more.
  void fill() {
    while (send("bulk", kPieceBytes)) {
    }
  }
  // That arrived while it talked for kLoadSpan.
  double mbits(const std::string& channel) {
    return static_cast<double>(programs.bytes(channel)) * 8e-6 /
           std::chrono::duration<double>(kLoadSpan).count();
  }
  // For docs/benchmarks.md: --gtest_output=json has it.
  void record(double loss) {
    const std::string at = " at " + std::to_string(static_cast<int>(loss * 100)) + " % loss";
    for (const std::size_t percent : {50u, 90u, 99u}) {
      const auto took =
          std::chrono::duration<double, std::milli>(programs.percentile("chat", percent));
      ::testing::Test::RecordProperty("p" + std::to_string(percent) + " ms" + at,
                                      std::to_string(took.count()));
    }
    ::testing::Test::RecordProperty("bulk Mbit/s" + at, std::to_string(mbits("bulk")));
  }
  // Ten small messages a second, and what `more` does every 10 ms.
  void talk(Nanoseconds span, const std::function<void()>& more) {
    const Instant end = world.now() + span;
    for (int step = 0; world.now() < end; ++step) {
      more();
      EXPECT_TRUE(step % 10 != 0 || send("chat", 100));
      world.run_for(10ms);
    }
  }

  World world;
  Places places;
  Stopwatch programs;
  Network network;
  MachineId alice;
  MachineId bob;
};

// Once it runs: `talk` begins with the handshake.
void warm_up(ThinLine& line) {
  line.talk(3s, [&] { line.fill(); });
  line.programs.arrived.clear();
}

// docs/design.md: "a bulk stream never delays a small message". Half of the round trip is 25 ms.
// Where packets are lost, some more wait in the queue, since what comes is less even.
TEST(Load, ASmallMessageBesideABulkStreamWaitsForAFewPacketsAndNotForTheQueue) {
  for (const double loss : {0.0, 0.01, 0.02}) {
    ThinLine line({.loss = loss, .rate_bits = 5'000'000, .queue_bytes = 125'000});  // 200 ms
    warm_up(line);
    line.talk(kLoadSpan, [&] { line.fill(); });
    line.record(loss);
    const Nanoseconds more = loss > 0 ? 15ms : 0ms;
    EXPECT_LE(line.programs.percentile("chat", 50), 40ms + more) << loss;
    EXPECT_LE(line.programs.percentile("chat", 90), 55ms + more) << loss;
    EXPECT_LE(line.programs.percentile("chat", 95), 60ms + more) << loss;
    EXPECT_GE(line.mbits("bulk"), loss > 0 ? 4.2 : 4.4) << loss;  // of 4.6 that headers leave
  }
}

// A round trip of 100 ms holds 600 KB, and a lane has 1 MiB; what a loss holds up counts too.
TEST(Load, OneStreamFillsALongPathWithLosses) {
  for (const double loss : {0.0, 0.01, 0.02}) {
    ThinLine line(
        {.delay = 62'500us, .loss = loss, .rate_bits = 50'000'000, .queue_bytes = 625'000});
    warm_up(line);
    line.talk(kLoadSpan, [&] { line.fill(); });
    line.record(loss);
    EXPECT_GE(line.mbits("bulk"), loss == 0 ? 42 : 30) << loss;  // of 46
  }
}

// What the others wait for, in the worst of a hundred cases, while the program that takes "work"
// does so at once, or once in `pause`.
Nanoseconds wait_beside(std::optional<Nanoseconds> pause) {
  ThinLine line({.rate_bits = 5'000'000, .queue_bytes = 125'000});
  const Id alice = line.network.host(line.alice).id();
  node::Node& bob = *line.network.node(line.bob);
  line.network.host(line.bob).on_event([&](Instant, const node::Event& event) {
    const auto* ready = std::get_if<node::MessageReady>(&event);
    if (!ready || (pause && ready->channel == "work")) return;
    while (const auto message = bob.messages().take(ready->from, ready->channel)) {
      line.programs.message(line.bob, line.alice, ready->channel, message->data);
    }
  });
  Instant next = line.world.now();
  std::size_t refused = 0;
  line.talk(kLoadSpan, [&] {
    if (!line.send("work", 4000)) ++refused;
    if (!pause || line.world.now() < next) return;
    next = line.world.now() + *pause;
    (void)bob.messages().take(alice, "work");
    line.world.poke(line.bob);
  });
  EXPECT_EQ(refused > 0, pause.has_value());  // it did close its channel
  return line.programs.percentile("chat", 99);
}

TEST(Load, AProgramThatIsSlowToTakeItsMessagesDelaysNoOtherChannel) {
  EXPECT_LE(wait_beside(500ms), wait_beside(std::nullopt) * 11 / 10);
}

constexpr std::uint64_t kRelayRate = 12'500'000;  // bytes per second: 100 Mbit/s

// Everybody here is behind a symmetric NAT, so all packets cross the hub.
struct BusyHub {
  BusyHub() {
    const LinkPair wide = both({.delay = kQuarterOfRoundTrip});
    // What leaves the hub may have to queue, up to 100 ms.
    const SiteOptions line{
        .wan = {{.delay = kQuarterOfRoundTrip, .rate_bits = 400'000'000, .queue_bytes = 5'000'000},
                wide.down}};
    network.set_relay_rate(kRelayRate);
    hub = network.add_hub("hub", places, places.add_site(NatKind::kOpen, line));
    world.run_for(100ms);
    const auto add = [&](const std::string& name) {
      return network.add_peer(name, places, places.add_site(NatKind::kSymmetric, {.wan = wide}));
    };
    alice = add("alice");
    bob = add("bob");
    mallory = add("mallory");
    sink = add("sink");
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_know_each_other(); }));
  }
  // Mallory sends the Sink so many bytes a second while Alice talks to Bob; what one message in a
  // hundred waits.
  Nanoseconds wait_beside(std::size_t bytes_per_second) {
    ByteVector packet(1200);
    packet[0] = std::byte{0x45};
    Writer(Bytes(packet).subspan(2)).u16be(static_cast<std::uint16_t>(packet.size()));
    packet[9] = std::byte{253};  // RFC 3692: for experiments
    std::ranges::copy(network.overlay(mallory)->wire(), packet.begin() + 12);
    std::ranges::copy(network.overlay(sink)->wire(), packet.begin() + 16);
    programs.arrived.clear();
    for (std::size_t ms = 0, sent = 0; ms < 600; ++ms) {
      for (; sent < ms * bytes_per_second / 1000; sent += packet.size()) {
        network.send_packet(mallory, packet);
      }
      ByteVector message(100);
      Writer(message).u64le(static_cast<std::uint64_t>(world.now().ns));
      EXPECT_TRUE(ms % 2 == 1 || network.send(alice, bob, "chat", message));
      world.run_for(1ms);
    }
    world.run_for(1s);
    EXPECT_EQ(programs.arrived["chat"].size(), 300U);
    return programs.percentile("chat", 99);
  }

  World world{{.seed = 4, .trace_entries = 0, .hash_payloads = false}};
  Places places{world};
  Stopwatch programs{world};
  Network network{world, programs};
  MachineId hub, alice, bob, mallory, sink;
};

// Attack case 10 (docs/testing.md).
TEST(Load, WhoSendsTenTimesWhatTheHubRelaysDoublesNobodysWait) {
  constexpr std::size_t kTenTimes = 10 * kRelayRate;
  BusyHub busy;
  busy.wait_beside(1000);  // the sessions begin
  const Nanoseconds quiet = busy.wait_beside(0);
  EXPECT_LT(busy.wait_beside(kTenTimes), 2 * quiet);
}

TEST(Load, AHubTakesAnotherRelayRateWhileItRuns) {
  BusyHub busy;
  busy.wait_beside(1000);
  const auto messages_in_a_second = [&](std::uint64_t rate) {
    busy.network.node(busy.hub)->change_settings({.relay_rate = rate});
    busy.world.run_for(3s);
    busy.programs.arrived.clear();
    for (int i = 0; i < 300; ++i)
      (void)busy.network.send(busy.alice, busy.bob, "chat", ByteVector(1000));
    busy.world.run_for(1s);
    return busy.programs.arrived["chat"].size();
  };
  EXPECT_EQ(messages_in_a_second(relay::kUnlimited), 300U);
  EXPECT_LE(messages_in_a_second(100'000), 110U);
}

}  // namespace
}  // namespace ginnel::sim

// Latency isolation between channels under load.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kLinkDelay = 12'500us;  // four link traversals give a 50 ms RTT
constexpr std::size_t kChunkBytes = 32'000;
constexpr Nanoseconds kLoadDuration = 30s;

struct LatencySample {
  Nanoseconds latency;
  std::size_t bytes;
};

// Each message starts with its send timestamp.
struct LatencyRecorder : Workload {
  explicit LatencyRecorder(World& w) : world(w) {}
  void on_message(MachineId, MachineId, const std::string& channel, ConstBytes bytes) override {
    const Instant sent{static_cast<std::int64_t>(Reader(bytes).u64le())};
    samples[channel].push_back({world.now() - sent, bytes.size()});
  }
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_packet(MachineId, ConstBytes) override {}

  Nanoseconds percentile(const std::string& channel, std::size_t percent) {
    std::vector<LatencySample>& all = samples[channel];
    std::ranges::sort(all, {}, &LatencySample::latency);
    return all.at(all.size() * percent / 100).latency;
  }
  std::size_t bytes(const std::string& channel) {
    std::size_t out = 0;
    for (const LatencySample& sample : samples[channel]) out += sample.bytes;
    return out;
  }
  World& world;
  std::map<std::string, std::vector<LatencySample>> samples;
};

// Alice sends to Bob through a bottleneck on her uplink.
struct SlowUplink {
  explicit SlowUplink(LinkConfig up)
      : world({.seed = 3, .trace_entries = 0, .hash_payloads = false}),
        sites(world),
        recorder(world),
        network(world, recorder) {
    const LinkPair unlimited = symmetric_link({.delay = kLinkDelay});
    network.add_hub("hub", sites, sites.add_site(NatKind::kOpen, {.wan = unlimited}));
    world.run_for(100ms);
    if (up.delay == 0ns) up.delay = kLinkDelay;
    const SiteOptions bottleneck{.wan = {up, unlimited.down}};
    alice = network.add_peer("alice", sites, sites.add_site(NatKind::kOpen, bottleneck));
    bob = network.add_peer("bob", sites, sites.add_site(NatKind::kOpen, {.wan = unlimited}));
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_peers_online(); }));
  }
  bool send(const std::string& channel, std::size_t size) {
    ByteVector bytes(size);
    Writer(bytes).u64le(static_cast<std::uint64_t>(world.now().ns));
    return network.send(alice, bob, channel, bytes);
  }
  // Fills the bulk channel's send buffer.
  void saturate() {
    while (send("bulk", kChunkBytes)) {
    }
  }
  // Goodput over kLoadDuration, in Mbit/s.
  double mbits(const std::string& channel) {
    return static_cast<double>(recorder.bytes(channel)) * 8e-6 /
           std::chrono::duration<double>(kLoadDuration).count();
  }
  // Exports results via --gtest_output=json.
  void record(double loss) {
    const std::string at = " at " + std::to_string(static_cast<int>(loss * 100)) + " % loss";
    for (const std::size_t percent : {50u, 90u, 99u}) {
      const auto latency =
          std::chrono::duration<double, std::milli>(recorder.percentile("chat", percent));
      ::testing::Test::RecordProperty("p" + std::to_string(percent) + " ms" + at,
                                      std::to_string(latency.count()));
    }
    ::testing::Test::RecordProperty("bulk Mbit/s" + at, std::to_string(mbits("bulk")));
  }
  // Sends ten small messages per second and calls `on_tick` every 10 ms.
  void run_chat(Nanoseconds duration, const std::function<void()>& on_tick) {
    const Instant end = world.now() + duration;
    for (int step = 0; world.now() < end; ++step) {
      on_tick();
      EXPECT_TRUE(step % 10 != 0 || send("chat", 100));
      world.run_for(10ms);
    }
  }

  World world;
  SiteBuilder sites;
  LatencyRecorder recorder;
  Network network;
  MachineId alice;
  MachineId bob;
};

// Excludes the handshake and startup from the samples.
void warm_up(SlowUplink& env, Nanoseconds duration = 3s) {
  env.run_chat(duration, [&] { env.saturate(); });
  env.recorder.samples.clear();
}

// The one-way delay is 25 ms. Loss makes traffic burstier, which adds some queuing delay.
TEST(Load, BulkTransferAddsLittleLatencyToSmallMessages) {
  for (const double loss : {0.0, 0.01, 0.02}) {
    SlowUplink env({.loss = loss, .rate_bits = 5'000'000, .queue_bytes = 125'000});  // 200 ms
    warm_up(env);
    env.run_chat(kLoadDuration, [&] { env.saturate(); });
    env.record(loss);
    const Nanoseconds extra = loss > 0 ? 15ms : 0ms;
    EXPECT_LE(env.recorder.percentile("chat", 50), 40ms + extra) << loss;
    // While it probes for bandwidth, BBR can queue up to one RTT. The message also waits for the
    // packet in transmission and for its own, 2.4 ms each.
    EXPECT_LE(env.recorder.percentile("chat", 95), 80ms + extra) << loss;
    EXPECT_GE(env.mbits("bulk"), loss > 0 ? 4.2 : 4.4) << loss;  // 4.6 is the maximum goodput
  }
}

// The BDP at 100 ms is 600 KB. A KCP stream's 1 MiB window must also cover data blocked behind a
// loss.
TEST(Load, SingleStreamFillsLossyHighRttPath) {
  for (const double loss : {0.0, 0.01, 0.02}) {
    SlowUplink env(
        {.delay = 62'500us, .loss = loss, .rate_bits = 50'000'000, .queue_bytes = 625'000});
    warm_up(env, 8s);  // the first trial can overflow the queue
    env.run_chat(kLoadDuration, [&] { env.saturate(); });
    env.record(loss);
    EXPECT_GE(env.mbits("bulk"), loss == 0 ? 42 : 30) << loss;  // the maximum is 46 Mbit/s
  }
}

// Returns the p95 latency of "chat" while "work" is consumed immediately, or one message per
// `pause`.
Nanoseconds chat_p95(std::optional<Nanoseconds> pause) {
  SlowUplink env({.rate_bits = 5'000'000, .queue_bytes = 125'000});
  const Id alice = env.network.host(env.alice).id();
  node::Node& bob = *env.network.node(env.bob);
  env.network.host(env.bob).on_event([&](Instant, const node::Event& event) {
    const auto* ready = std::get_if<node::MessageReady>(&event);
    if (!ready || (pause && ready->channel == "work")) return;
    while (const auto message = bob.receiver().take(env.world.now(), ready->from, ready->channel)) {
      env.recorder.on_message(env.bob, env.alice, ready->channel, message->first_message());
      bob.receiver().acknowledge(*message);
    }
  });
  Instant next = env.world.now();
  std::size_t rejected = 0;
  env.run_chat(kLoadDuration, [&] {
    if (!env.send("work", 4000)) ++rejected;
    if (!pause || env.world.now() < next) return;
    next = env.world.now() + *pause;
    (void)bob.receiver().take(env.world.now(), alice, "work");
    env.world.poke(env.bob);
  });
  EXPECT_EQ(rejected > 0, pause.has_value());  // backpressure was applied
  return env.recorder.percentile("chat", 95);
}

TEST(Load, SlowConsumerDoesNotDelayOtherChannels) {
  EXPECT_LE(chat_p95(500ms), chat_p95(std::nullopt) * 11 / 10);
}

constexpr std::uint64_t kRelayRate = 12'500'000;  // bytes per second: 100 Mbit/s

// All peers are behind symmetric NATs, so all traffic is relayed.
struct BusyHub {
  BusyHub() {
    const LinkPair unlimited = symmetric_link({.delay = kLinkDelay});
    // The hub's uplink queues up to 100 ms.
    const SiteOptions hub_site{
        .wan = {{.delay = kLinkDelay, .rate_bits = 400'000'000, .queue_bytes = 5'000'000},
                unlimited.down}};
    network.set_relay_rate(kRelayRate);
    hub = network.add_hub("hub", sites, sites.add_site(NatKind::kOpen, hub_site));
    world.run_for(100ms);
    const auto add = [&](const std::string& name) {
      return network.add_peer(name, sites, sites.add_site(NatKind::kSymmetric, {.wan = unlimited}));
    };
    alice = add("alice");
    bob = add("bob");
    mallory = add("mallory");
    sink = add("sink");
    EXPECT_TRUE(network.wait(10s, [&] { return network.all_peers_online(); }));
  }
  // Returns the p99 latency from Alice to Bob while Mallory floods the sink at the given rate.
  Nanoseconds chat_p95(std::size_t bytes_per_second) {
    ByteVector packet(1200);
    packet[0] = std::byte{0x45};
    Writer(Bytes(packet).subspan(2)).u16be(static_cast<std::uint16_t>(packet.size()));
    packet[9] = std::byte{253};  // RFC 3692: for experiments
    std::ranges::copy(network.overlay(mallory)->wire(), packet.begin() + 12);
    std::ranges::copy(network.overlay(sink)->wire(), packet.begin() + 16);
    recorder.samples.clear();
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
    EXPECT_EQ(recorder.samples["chat"].size(), 300U);
    return recorder.percentile("chat", 99);
  }

  World world{{.seed = 4, .trace_entries = 0, .hash_payloads = false}};
  SiteBuilder sites{world};
  LatencyRecorder recorder{world};
  Network network{world, recorder};
  MachineId hub, alice, bob, mallory, sink;
};

TEST(Load, RelayFloodDoesNotDoubleOtherPeersLatency) {
  constexpr std::size_t kTenTimes = 10 * kRelayRate;
  BusyHub busy;
  busy.chat_p95(1000);  // establish sessions
  const Nanoseconds quiet = busy.chat_p95(0);
  EXPECT_LT(busy.chat_p95(kTenTimes), 2 * quiet);
}

TEST(Load, RelayRateCanChangeAtRuntime) {
  BusyHub busy;
  busy.chat_p95(1000);
  const auto messages_per_second = [&](std::uint64_t rate) {
    busy.network.node(busy.hub)->change_settings({.relay_rate = rate});
    busy.world.run_for(3s);
    busy.recorder.samples.clear();
    for (int i = 0; i < 300; ++i)
      (void)busy.network.send(busy.alice, busy.bob, "chat", ByteVector(1000));
    busy.world.run_for(1s);
    return busy.recorder.samples["chat"].size();
  };
  EXPECT_EQ(messages_per_second(relay::kUnlimited), 300U);
  EXPECT_LE(messages_per_second(100'000), 110U);
}

}  // namespace
}  // namespace ginnel::sim

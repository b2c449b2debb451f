// An established stream fails only on authenticated evidence, or after 15 minutes of silence.
#include <gtest/gtest.h>

#include "base/testing/sweep.h"
#include "node/messaging/streams.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {
namespace {

// A hub and two peers. The seed's low bits choose the stream's path, its load and its server.
class StreamOutage : public ::testing::TestWithParam<int>, Workload {
 protected:
  // After an outage, for data to flow again or for a restart to be noticed.
  static constexpr Nanoseconds kRecovery = 40s;
  enum class Fault : std::uint8_t {
    kUplink,
    kOneWay,
    kSuspend,
    kBetweenPeers,
    kEverything,
    kCount
  };
  struct End {
    MachineId machine;
    std::optional<node::StreamId> stream;
    std::uint64_t written = 0, read = 0;
    ByteVector last_header;  // of a WireGuard data message, which an ICMP error quotes
  };

  void SetUp() override {
    network_.set_gossip(swim::Config::wan());
    hub_ = network_.add_hub("hub", sites_, sites_.add_site(NatKind::kOpen));
    world_.run_for(100ms);
    network_.configure([is_metered = rng_.chance(0.3)](auto& c) { c.metered = is_metered; });
    const NatKind kind = is_relayed_ ? NatKind::kSymmetric : NatKind::kPortrestricted;
    for (const int i : {0, 1}) {
      const Site site = sites_.add_site(kind, {.wan = symmetric_link({.delay = 10ms})});
      ends_[i].machine = network_.add_peer(i == 0 ? "alice" : "bob", sites_, site);
    }
    ASSERT_TRUE(network_.wait(10s, [&] { return network_.all_peers_online(); }));
    if (is_to_hub_) ends_[1].machine = hub_;
    streams(ends_[0]).open(world_.now(), 1, is_to_hub_ ? "hub" : "bob", "logs", 10s);
    world_.poke(ends_[0].machine);
    ASSERT_TRUE(network_.wait(5s, [&] { return ends_[0].stream && ends_[1].stream; }));
    ASSERT_TRUE(exchanges_data());
    run(rng_.between(5s, 150s));
    ASSERT_EQ(udp_endpoint(0).has_value(), !is_relayed_);
  }

  node::Streams& streams(const End& end) { return network_.node(end.machine)->streams(); }
  bool has_failed(const End& end) { return streams(end).progress(*end.stream).error.has_value(); }
  AttachmentId wan_of(MachineId machine) {
    return world_.net().wan_of(world_.machine(machine).attachments().front());
  }
  std::optional<Endpoint> udp_endpoint(int from) {
    const Id other = network_.host(ends_[1 - from].machine).id();
    const node::Session* session = network_.node(ends_[from].machine)->sessions().find(other);
    return session ? session->udp_endpoint() : std::nullopt;
  }

  static std::byte pattern(std::uint64_t offset) { return static_cast<std::byte>(offset % 251); }
  void write(End& end) {
    std::array<std::byte, 500> data;
    for (std::size_t i = 0; i < data.size(); ++i) data[i] = pattern(end.written + i);
    end.written += streams(end).write(*end.stream, data).value_or(0);
  }
  void read(End& end) {
    while (const auto data = streams(end).take(*end.stream)) {
      ASSERT_FALSE(data->empty());
      for (const std::byte byte : *data) ASSERT_EQ(byte, pattern(end.read++));
    }
  }
  // With `rejects`, each end gets ICMP errors for its direct path.
  void run(Nanoseconds time, bool rejects = false) {
    for (const Instant until = world_.now() + time; world_.now() < until; world_.run_for(500ms)) {
      for (const int i : {0, 1}) {
        End& end = ends_[i];
        if (!end.stream || !world_.machine(end.machine).is_running()) continue;
        if (is_busy_) write(end);
        read(end);
        if (const auto to = rejects ? udp_endpoint(i) : std::nullopt)
          network_.node(end.machine)->handle_port_unreachable(world_.now(), *to, end.last_header);
        world_.poke(end.machine);
      }
    }
  }
  bool holds_within(Nanoseconds limit, const std::function<bool()>& condition) {
    for (const Instant until = world_.now() + limit; !condition() && world_.now() < until;)
      run(500ms);
    return condition();
  }
  bool exchanges_data() {
    for (End& end : ends_) write(end);
    const std::array written{ends_[0].written, ends_[1].written};
    return holds_within(kRecovery,
                        [&] { return ends_[1].read >= written[0] && ends_[0].read >= written[1]; });
  }

  // Returns a description, for failure messages.
  std::string run_outage(Nanoseconds time) {
    const auto fault = static_cast<Fault>(rng_.below(static_cast<int>(Fault::kCount)));
    const std::size_t side = rng_.below(2);
    const MachineId victim = ends_[side].machine;
    const std::array one{wan_of(victim)}, other{wan_of(ends_[1 - side].machine)}, hub{wan_of(hub_)};
    const auto block = [&](const auto& from, const auto& to, bool is_one_way = false) {
      world_.net().block(world_.now(), from, to, world_.now() + time);
      if (!is_one_way) world_.net().block(world_.now(), to, from, world_.now() + time);
    };
    if (fault == Fault::kSuspend) {
      world_.suspend(victim);
    } else {
      block(one, other, fault == Fault::kOneWay);
      if (fault != Fault::kBetweenPeers) block(one, hub, fault == Fault::kOneWay);
      if (fault == Fault::kEverything) block(other, hub);
    }
    // Without a hub, nothing tells the peers that the outage is over.
    if (fault == Fault::kBetweenPeers && !is_to_hub_) world_.crash(hub_);
    const bool rejects = rng_.chance(0.5), loses_mappings = rng_.chance(0.5);
    run(time, rejects);
    world_.resume(victim);
    world_.start(hub_);
    for (std::uint32_t i = 0; loses_mappings && i < world_.net().boxes(); ++i)
      world_.net().box(BoxId{i}).nat.flush();
    return "fault " + std::to_string(static_cast<int>(fault)) + " for " +
           std::to_string(to_seconds(time)) + " s";
  }
  // The longer ones outlast network.retain, the hub's listing, and the session's keys.
  Nanoseconds pick_duration(int kind) {
    constexpr std::array<Nanoseconds, 5> kBounds{1s, 10s, 90s, 9min, 14min};
    return rng_.between(kBounds[kind], kBounds[kind + 1]);
  }

  const bool is_relayed_ = (GetParam() & 1) != 0, is_busy_ = (GetParam() & 2) != 0;
  const bool is_to_hub_ = !is_relayed_ && (GetParam() & 4) != 0;
  World world_{
      {.seed = static_cast<std::uint64_t>(GetParam()), .trace_entries = 0, .hash_payloads = false}};
  Rng rng_ = world_.fork("outages");
  SiteBuilder sites_{world_};
  Network network_{world_, *this, 0.5};
  MachineId hub_;
  std::array<End, 2> ends_;
  int undelivered_ = 0;

 private:
  void on_message(MachineId, MachineId, const std::string&, ConstBytes) override {}
  void on_ack_result(MachineId, const node::AckCompleted&) override {}
  void on_undelivered(MachineId, MachineId, const std::string&, ConstBytes) override {
    ++undelivered_;
  }
  void on_packet(MachineId, ConstBytes) override {}
  std::vector<std::string> stream_channels() const override { return {"logs"}; }
  void on_stream_event(MachineId, const node::Event& event) override {
    if (const auto* incoming = std::get_if<node::StreamIncoming>(&event)) {
      if (streams(ends_[1]).accept(incoming->id)) ends_[1].stream = incoming->id;
    } else if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
      if (opened->stream) ends_[0].stream = *opened->stream;
    }
  }
  void on_datagram_sent(MachineId from, ConstBytes bytes) override {
    if (bytes.size() < 16 || bytes[0] != std::byte{4}) return;
    for (End& end : ends_) {
      if (end.machine == from) end.last_header = to_vector(bytes.first(16));
    }
  }
};

TEST_P(StreamOutage, StreamSurvivesEveryShorterOutage) {
  for (int kind = 0; kind < 4; ++kind) {
    SCOPED_TRACE(run_outage(pick_duration(kind)));
    // An idle stream must recover without being written to.
    if (rng_.chance(0.3)) run(6min);
    ASSERT_TRUE(exchanges_data());
    ASSERT_FALSE(has_failed(ends_[0]) || has_failed(ends_[1]));
  }
}

TEST_P(StreamOutage, RestartEndsTheStream) {
  SCOPED_TRACE(run_outage(pick_duration(static_cast<int>(rng_.below(3)))));
  const std::size_t side = rng_.below(2);
  world_.crash(ends_[side].machine);
  ends_[side].stream.reset();
  run(pick_duration(static_cast<int>(rng_.below(2))), true);
  ASSERT_FALSE(has_failed(ends_[1 - side]));
  world_.start(ends_[side].machine);
  EXPECT_TRUE(holds_within(kRecovery, [&] { return has_failed(ends_[1 - side]); }));
}

TEST_P(StreamOutage, GoodbyeEndsTheStream) {
  network_.node(ends_[1].machine)->leave(world_.now());
  world_.poke(ends_[1].machine);
  world_.run_for(1s);
  EXPECT_TRUE(has_failed(ends_[0]));
}

TEST_P(StreamOutage, FifteenMinutesOfSilenceEndTheStream) {
  const std::size_t side = rng_.below(2);
  world_.crash(ends_[side].machine);
  run(15min - 10s, rng_.chance(0.5));
  ASSERT_FALSE(has_failed(ends_[1 - side]));
  run(15s);
  EXPECT_TRUE(has_failed(ends_[1 - side]));
}

TEST_P(StreamOutage, MessageWaitsForAllOfRetainBesideAStream) {
  world_.crash(ends_[1].machine);
  run(rng_.between(1s, 100s));
  ASSERT_TRUE(network_.send(ends_[0].machine, ends_[1].machine, "chat", bytes_of("hello")));
  run(28s);
  EXPECT_EQ(undelivered_, 0);
  run(4s);
  EXPECT_EQ(undelivered_, 1);
}

INSTANTIATE_TEST_SUITE_P(Seeds, StreamOutage, ::testing::Range(0, sweep_size(5, 100)));

}  // namespace
}  // namespace ginnel::sim

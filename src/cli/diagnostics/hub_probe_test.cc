#include "cli/diagnostics/hub_probe.h"

#include <gtest/gtest.h>

#include "proto/stun/binding_server.h"
#include "proto/stun/request.h"

namespace ginnel::diagnostics {
namespace {

const Endpoint kProbedHub = *Endpoint::parse("203.0.113.9:7700");
const Endpoint kMe = *Endpoint::parse("198.51.100.7:4164");

// A hub behind a simulated path with delay, loss and an MTU.
struct Path {
  stun::BindingServer hub{
      {.address = kProbedHub.address, .main_port = kProbedHub.port, .probe_port = 7701}};
  Nanoseconds one_way = 10ms;
  std::size_t mtu_bytes = 1500;
  bool sends_icmp = false;  // for oversized packets
  bool responds = true;
  double loss = 0;  // round trip
  Rng rng = Rng::from_seed(1);
  Wall wall{1'800'000'000'000'000'000};
  Instant now{};
  int sent = 0;

  ProbeResult run(std::size_t packet_bytes_max = 1500) {
    HubProbe probe({{kProbedHub, packet_bytes_max}}, Rng::from_seed(1), now);
    for (int step = 0; step < 1000 && !probe.is_done(); ++step) {
      exchange(probe);
      if (const auto next = probe.next_timeout(); next && *next > now) now = *next;
      probe.handle_timeout(now);
    }
    EXPECT_TRUE(probe.is_done());
    return probe.results().front();
  }

  void exchange(HubProbe& probe) {
    std::array<std::byte, 2048> slot{};
    while (const auto transmit = probe.poll_transmit(now, slot)) {
      ++sent;
      if (transmit->size + 28 > mtu_bytes) {
        if (sends_icmp) probe.handle_send_error(transmit->to, ProbeSendError::kTooBig);
        continue;
      }
      if (!responds || rng.chance(loss)) continue;
      std::array<std::byte, 1500> out{};
      now = now + one_way;
      const auto response = hub.handle_request(now, kMe, stun::ServerPort::kMain,
                                               ConstBytes(slot).first(transmit->size), out);
      now = now + one_way;
      ASSERT_TRUE(response);
      EXPECT_TRUE(probe.handle_response(now, wall + (now - Instant{}), kProbedHub,
                                        ConstBytes(out).first(response->size)));
    }
  }
};

TEST(HubProbe, MeasuresRttMappingAndAlternatePort) {
  Path path;
  const auto result = path.run();
  EXPECT_EQ(result.rtt, 20ms);
  EXPECT_EQ(result.mapped, kMe);
  EXPECT_EQ(result.probe_port, 7701);
  EXPECT_EQ(result.mtu_bytes, 1500u);
  EXPECT_FALSE(result.is_black_hole());
  EXPECT_LE(path.sent, 4);
}
TEST(HubProbe, MeasuresClockOffset) {
  Path path;
  path.hub.set_wall(path.now, path.wall + 3600s);
  EXPECT_EQ(path.run().clock_offset, 3600s);
}
TEST(HubProbe, NoClockOffsetIfHubOmitsTime) { EXPECT_FALSE(Path().run().clock_offset); }
TEST(HubProbe, DetectsMtuBlackHole) {
  Path path;
  path.mtu_bytes = 1400;
  const auto result = path.run();
  EXPECT_EQ(result.mtu_bytes, 1400u);
  EXPECT_TRUE(result.is_black_hole());
}
TEST(HubProbe, FindsMtuBelowIpv6Minimum) {
  for (const std::size_t mtu : {1240u, 1120u, 576u}) {
    Path path;
    path.mtu_bytes = mtu;
    EXPECT_EQ(path.run().mtu_bytes, mtu);
  }
}
TEST(HubProbe, IcmpTooBigIsNotBlackHole) {
  Path path;
  path.mtu_bytes = 1400;
  path.sends_icmp = true;
  const auto result = path.run();
  EXPECT_EQ(result.mtu_bytes, 1400u);
  EXPECT_FALSE(result.is_black_hole());
}
TEST(HubProbe, HeavyLossIsNotBlackHole) {
  Path path;
  path.loss = 0.7;
  for (int run = 0; run < 30; ++run) EXPECT_FALSE(path.run().is_black_hole()) << run;
}
TEST(HubProbe, RespectsInterfaceMtu) {
  Path path;
  path.mtu_bytes = 1420;
  const auto result = path.run(1420);
  EXPECT_EQ(result.mtu_bytes, 1420u);
  EXPECT_FALSE(result.is_black_hole());
}
TEST(HubProbe, GivesUpOnUnresponsiveHub) {
  Path path;
  path.responds = false;
  const auto result = path.run();
  EXPECT_FALSE(result.rtt);
  EXPECT_FALSE(result.is_black_hole());
  EXPECT_EQ(path.sent, HubProbe::kTries);
  EXPECT_EQ(path.now - Instant{}, HubProbe::kTries * HubProbe::kResponseTimeout);
}
TEST(HubProbe, IgnoresUnsolicitedResponses) {
  HubProbe probe({{kProbedHub, 1500}}, Rng::from_seed(1), Instant{});
  std::array<std::byte, 2048> slot{};
  const auto transmit = probe.poll_transmit(Instant{}, slot);
  ASSERT_TRUE(transmit);
  std::array<std::byte, 1500> out{};
  Path path;
  const auto response = path.hub.handle_request(Instant{}, kMe, stun::ServerPort::kMain,
                                                ConstBytes(slot).first(transmit->size), out);
  ASSERT_TRUE(response);
  const ConstBytes bytes = ConstBytes(out).first(response->size);
  EXPECT_FALSE(probe.handle_response(Instant{}, Wall{}, kMe, bytes));
  out[10] ^= std::byte{1};  // corrupt the transaction ID
  EXPECT_FALSE(probe.handle_response(Instant{}, Wall{}, kProbedHub, bytes));
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(probe.handle_response(Instant{}, Wall{}, kProbedHub, bytes.first(size)));
  }
}

}  // namespace
}  // namespace ginnel::diagnostics

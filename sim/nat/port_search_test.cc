#include <gtest/gtest.h>

#include "sim/nat/nat_lab.h"

namespace ginnel::sim {
namespace {

using enum NatKind;

// Records the datagrams that one node sends from search sockets, except for STUN.
struct ProbeLog {
  ProbeLog(NatLab& lab, MachineId node) : machine(lab.world.machine(node)) {
    const Address hub = lab.world.machine(lab.network.hubs().front()).addresses().front();
    lab.network.host(node).on_socket_command([&lab, this, hub](const node::SocketCommand& command) {
      const auto* probe = std::get_if<port_search::Datagram>(&command);
      sockets_max = std::max(sockets_max, sockets());
      if (std::holds_alternative<node::CloseSearchSockets>(command)) target.reset();
      if (!probe || probe->flow.remote.address == hub) return;
      if (!target) starts.push_back(lab.world.now());
      EXPECT_EQ(target.value_or(probe->flow.remote.address), probe->flow.remote.address);
      target = probe->flow.remote.address;
      times.push_back(lab.world.now());
    });
  }
  // Excludes the main socket and the one for NAT discovery.
  std::size_t sockets() const { return machine.sockets() - 2; }
  bool is_within_rate() const {
    for (std::size_t i = 500; i < times.size(); ++i) {
      if (times[i] - times[i - 500] < 1s) return false;
    }
    return true;
  }

  const Machine& machine;
  std::optional<Address> target;  // of the current search
  std::vector<Instant> times, starts;
  std::size_t sockets_max = 0;
};

void block_direct(NatLab& lab, MachineId a, MachineId b) {
  const std::array one{lab.wan_of(a)}, other{lab.wan_of(b)};
  lab.world.net().block(lab.world.now(), one, other);
  lab.world.net().block(lab.world.now(), other, one);
}

struct HardPair : NatLab {
  explicit HardPair(NatKind kind = kSymmetric) : hard(add(kind)), easy(add(kPortrestricted)) {}
  void block() { block_direct(*this, hard, easy); }

  MachineId hard, easy;
  ProbeLog opener{*this, hard}, scanner{*this, easy};
};

TEST(HardNat, NinetyFivePercentAreDirectWithinFifteenSeconds) {
  std::vector<std::pair<NatKind, NatKind>> pairs = {{kSymseq, kSymseq}};
  for (const NatKind hard : {kSymseq, kSymmetric, kCgnatsym}) {
    for (const NatKind easy : {kFirewall, kPortrestricted, kLinuxclash, kCgnat})
      pairs.emplace_back(hard, easy);
  }
  std::uint64_t runs = 0, direct = 0;
  for (const auto& [a, b] : pairs) {
    const std::uint64_t before = direct;
    for (int i = 0; i < 8; ++i) {
      if (time_to_direct(a, b, {.seed = ++runs, .loss = 0.01, .flows_per_second = 2})) ++direct;
    }
    EXPECT_GE(direct - before, 5u) << nat_name(a) << " x " << nat_name(b);
  }
  RecordProperty("direct", std::to_string(direct) + " of " + std::to_string(runs));
  EXPECT_GE(direct * 100, runs * 95);
}

TEST(HardNat, PredictionNeedsFewSocketsAndProbes) {
  HardPair lab(kSymseq);
  lab.start_traffic(lab.easy, lab.hard);
  ASSERT_TRUE(lab.wait_direct(lab.easy, lab.hard));
  EXPECT_EQ(lab.opener.sockets_max, 32u);
  EXPECT_LT(lab.scanner.times.size(), 150u);
}

TEST(HardNat, BirthdaySearchFollowsFailedPrediction) {
  HardPair lab(kSymseq);
  lab.block();
  lab.start_traffic(lab.easy, lab.hard);
  lab.world.run_for(12s);
  lab.world.net().heal();
  ASSERT_TRUE(lab.wait_direct(lab.easy, lab.hard));
  EXPECT_EQ(lab.opener.sockets_max, 256u);
}

TEST(HardNat, PathLosesNothingAndKeepsOneSocketUntilIdle) {
  HardPair lab;
  lab.start_traffic(lab.easy, lab.hard);
  lab.start_traffic(lab.hard, lab.easy);
  ASSERT_TRUE(lab.wait_direct(lab.easy, lab.hard));
  lab.world.run_for(1s);
  lab.world.crash(lab.network.hubs().front());
  lab.world.run_for(150s);  // past a rekey
  lab.stop_traffic();
  lab.world.run_for(5min);
  EXPECT_EQ(lab.received, lab.sent);
  EXPECT_TRUE(lab.is_direct(lab.easy, lab.hard));
  EXPECT_EQ(lab.opener.sockets(), 1u);
  EXPECT_EQ(lab.scanner.sockets(), 1u);
  lab.world.start(lab.network.hubs().front());
  lab.world.run_for(14min);  // the path's idle timeout, then the socket's
  EXPECT_EQ(lab.opener.sockets() + lab.scanner.sockets(), 0u);
}

TEST(HardNat, SearchesAgainAfterEachNatReboot) {
  HardPair lab;
  lab.start_traffic(lab.hard, lab.easy);
  for (int i = 0; i < 5; ++i) {
    ASSERT_TRUE(lab.wait_direct(lab.easy, lab.hard, 40s)) << i;
    lab.world.run_for(80s);
    EXPECT_EQ(lab.opener.sockets(), 1u);
    lab.nat_of(lab.hard).flush();
    // The traffic is sparse, so the failure takes up to 3 s longer to notice.
    ASSERT_TRUE(lab.network.wait(5500ms, [&] { return !lab.is_direct(lab.easy, lab.hard); }, 50ms));
  }
}

TEST(HardNat, ServesPeersOneAtATimeWithinBudget) {
  for (const auto& [center_kind, peer_kind] :
       {std::pair(kCgnatsym, kPortrestricted), {kPortrestricted, kCgnatsym}}) {
    NatLab lab;
    const MachineId center = lab.add(center_kind);
    ProbeLog log(lab, center);
    const std::array peers{lab.add(peer_kind), lab.add(peer_kind), lab.add(peer_kind)};
    for (const MachineId peer : peers) lab.start_traffic(center, peer);
    for (const MachineId peer : peers) EXPECT_TRUE(lab.wait_direct(center, peer, 90s));
    EXPECT_GT(log.times.size(), 500u);
    EXPECT_TRUE(log.is_within_rate());
    EXPECT_EQ(log.sockets_max, center_kind == kCgnatsym ? 256u : 3u);
  }
}

// EasyTier issue 289: searches with many peers filled a router's NAT table.
TEST(HardNat, UnreachablePeersShareOneBudget) {
  NatLab lab;
  const MachineId center = lab.add(kPortrestricted);
  ProbeLog log(lab, center);
  for (int i = 0; i < 5; ++i) {
    const MachineId peer = lab.add(kSymmetric);
    block_direct(lab, center, peer);
    lab.start_traffic(peer, center);
  }
  lab.world.run_for(90s);
  EXPECT_EQ(log.starts.size(), 3u);
  EXPECT_LE(log.times.size(), 3 * port_search::kBirthdayProbes);
}

// In any period, a site sends at most two scans more than its sustained rate allows.
TEST(HardNat, NodesBehindOneAddressShareOneBudget) {
  for (std::uint64_t seed = 0; seed < 8; ++seed) {
    SCOPED_TRACE(seed);
    const bool is_blocked = seed & 1, has_two_hubs = seed & 2, is_one_remote_site = seed & 4;
    NatLab lab({.seed = seed, .loss = 0.01});
    if (has_two_hubs) lab.add_hub();
    const auto easy = lab.add_site(kPortrestricted, 6);
    auto hard = lab.add_site(kSymmetric, is_one_remote_site ? 6 : 1);
    while (hard.size() < easy.size()) hard.push_back(lab.add(kSymmetric));
    Instant spent_until;
    Nanoseconds debt_max{};
    for (std::size_t i = 0; i < easy.size(); ++i) {
      const Address target = lab.nat_of(hard[i]).outside();
      lab.network.host(easy[i]).on_socket_command([&, target](const node::SocketCommand& command) {
        const auto* probe = std::get_if<port_search::Datagram>(&command);
        if (!probe || probe->flow.remote.address != target) return;
        spent_until = std::max(spent_until, lab.world.now()) + 40ms;
        debt_max = std::max(debt_max, spent_until - lab.world.now());
      });
      if (is_blocked) block_direct(lab, easy[i], hard[i]);
      lab.start_traffic(easy[i], hard[i]);
    }
    lab.world.run_for(100s);
    for (std::size_t i = 0; i < easy.size() && !is_blocked; ++i)
      EXPECT_TRUE(lab.wait_direct(easy[i], hard[i], 5min));
    EXPECT_GT(debt_max, 0s);
    EXPECT_LE(debt_max / 40ms, 3000);
  }
}

TEST(HardNat, BacksOffAfterFailures) {
  HardPair lab;
  lab.block();
  lab.start_traffic(lab.hard, lab.easy);
  lab.world.run_for(5min);
  ASSERT_EQ(lab.scanner.starts.size(), 4u);
  EXPECT_GT(lab.scanner.starts[3] - lab.scanner.starts[2], 90s);
  EXPECT_LE(lab.scanner.times.size(), 4 * port_search::kBirthdayProbes);
  EXPECT_EQ(lab.opener.sockets() + lab.scanner.sockets(), 0u);
}

TEST(HardNat, ScannerBacksOffEvenIfTheOpenerDoesNot) {
  HardPair lab;
  lab.block();
  lab.start_traffic(lab.hard, lab.easy);
  for (int i = 0; i < 40; ++i) {
    lab.world.run_for(15s);
    lab.world.crash(lab.hard);
    lab.world.start(lab.hard);
  }
  // The node's probe budget alone would allow a search every minute.
  EXPECT_EQ(lab.scanner.starts.size(), 5u);
}

TEST(HardNat, BriefTrafficStartsNoSearch) {
  HardPair lab;
  lab.start_traffic(lab.hard, lab.easy);
  lab.world.run_for(300ms);
  lab.stop_traffic();
  lab.world.run_for(60s);
  EXPECT_GT(lab.received, 0u);
  EXPECT_EQ(lab.opener.sockets_max + lab.scanner.sockets_max, 0u);
}

TEST(HardNat, SearchStopsWithTheTraffic) {
  HardPair lab;
  lab.block();
  lab.network.node(lab.easy)->change_settings({.port_search = true, .probes_per_second = 100});
  lab.start_traffic(lab.hard, lab.easy);
  ASSERT_TRUE(lab.network.wait(10s, [&] { return !lab.scanner.times.empty(); }));
  lab.stop_traffic();
  lab.world.run_for(60s);
  EXPECT_LT(lab.scanner.times.back() - lab.scanner.times.front(), 6s);
}

TEST(HardNat, SearchCompletesAtTheLowestConfigurableRate) {
  HardPair lab;
  lab.block();
  for (const MachineId end : {lab.hard, lab.easy})
    lab.network.node(end)->change_settings({.port_search = true, .probes_per_second = 150});
  lab.start_traffic(lab.hard, lab.easy);
  // The opener probes from each socket before and after the scan.
  const auto is_complete = [&] { return lab.opener.times.size() >= 2 * port_search::kSocketsMax; };
  ASSERT_TRUE(lab.network.wait(60s, is_complete));
  EXPECT_EQ(lab.opener.starts.size(), 1u);
}

TEST(HardNat, KeepsNoSocketForTheEndpointOfAnotherPeer) {
  NatLab lab;
  const MachineId hard = lab.add(kSymseq), easy = lab.add(kPortrestricted), other = lab.add(kOpen);
  lab.start_traffic(hard, other);
  ASSERT_TRUE(lab.wait_direct(hard, other));
  lab.stop_traffic();
  lab.world.run_for(5s);
  lab.network.host(hard).on_socket_command([&](const node::SocketCommand& command) {
    EXPECT_FALSE(std::holds_alternative<node::KeepSocket>(command));
    // The other peer appears to be at the endpoint that the search is about to find.
    if (const auto* probe = std::get_if<port_search::Datagram>(&command)) {
      node::Session* victim = lab.network.node(hard)->sessions().find(lab.network.host(other).id());
      victim->route = wireguard::Route{kSocket, probe->flow.remote};
    }
  });
  bool has_succeeded = false;
  lab.network.host(easy).on_socket_command([&](const node::SocketCommand& command) {
    if (std::holds_alternative<node::KeepSocket>(command)) has_succeeded = true;
  });
  lab.start_traffic(easy, hard);
  EXPECT_TRUE(lab.network.wait(60s, [&] { return has_succeeded; }));
}

TEST(HardNat, EitherSideCanSwitchItOff) {
  for (const bool at_opener : {true, false}) {
    HardPair lab;
    lab.network.node(at_opener ? lab.hard : lab.easy)->change_settings({.port_search = false});
    lab.start_traffic(lab.hard, lab.easy);
    EXPECT_FALSE(lab.wait_direct(lab.easy, lab.hard));
    EXPECT_EQ(lab.opener.times.size() + lab.scanner.times.size(), 0u);
  }
}

TEST(HardNat, HopelessPairsSendNoProbes) {
  NatLab lab;
  const MachineId center = lab.add(kSymmetric);
  ProbeLog log(lab, center);
  for (const NatKind kind : {kSymmetric, kSymseq}) lab.start_traffic(center, lab.add(kind));
  lab.world.run_for(30s);
  EXPECT_TRUE(log.times.empty());
}

}  // namespace
}  // namespace ginnel::sim

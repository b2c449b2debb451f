#include "daemon/monitoring/node_events.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "base/hub_errors.h"

namespace ginnel::daemon {
namespace {

constexpr NodeEvents::Time kAt{};

PeerInfo bob(PathKind kind, std::string where, PeerState state = PeerState::kOnline) {
  PeerInfo out;
  out.id = *Id::parse("C0190c3f2-6f3a-8c1d-9e2b-0011223344ff");
  out.name = "bob";
  out.state = state;
  out.path.kind = kind;
  if (kind == PathKind::kRelayUdp) {
    out.path.via = std::move(where);
    out.path.reason = "R_SYMMETRIC_NAT";
  } else {
    out.path.endpoint = std::move(where);
  }
  return out;
}

TEST(NodeEvents, ReportsEachPeerTransitionOnce) {
  NodeEvents events;
  const Id id = bob(PathKind::kNone, "").id;
  EXPECT_FALSE(events.is_state_change(id, PeerState::kDown));
  EXPECT_TRUE(events.is_state_change(id, PeerState::kOnline));
  const auto online = events.update_peer(bob(PathKind::kDirect, "198.51.100.7:1"), kAt);
  ASSERT_EQ(online.size(), 1u);
  EXPECT_EQ(online[0].event, "peer_online");
  EXPECT_EQ(online[0].text, "bob is online via direct 198.51.100.7:1");
  EXPECT_EQ(doc::to_tree(online[0])["peer"]["name"], "bob");
  EXPECT_TRUE(events.update_peer(bob(PathKind::kDirect, "198.51.100.7:1"), kAt).empty());
  EXPECT_FALSE(events.is_state_change(id, PeerState::kOnline));
  EXPECT_TRUE(events.is_state_change(id, PeerState::kDown));
  const auto offline = events.update_peer(bob(PathKind::kNone, "", PeerState::kDown), kAt);
  ASSERT_EQ(offline.size(), 1u);
  EXPECT_EQ(offline[0].event, "peer_down");
  EXPECT_EQ(offline[0].text, "bob is down, last via direct 198.51.100.7:1");
}
TEST(NodeEvents, ReportsHubLossOncePerOutage) {
  NodeEvents events;
  const PeerInfo hub = bob(PathKind::kNone, "");
  const auto lost = events.update_hub(hub, false, kAt);
  ASSERT_TRUE(lost);
  EXPECT_FALSE(events.update_hub(hub, false, kAt));
  const node::Notice same{node::Notice::Level::kWarning, Errc::kHubUnreachable, lost->text};
  EXPECT_FALSE(events.from_notice(same, kAt));
  EXPECT_TRUE(events.update_hub(hub, true, kAt));
  EXPECT_TRUE(events.from_notice(same, kAt));
  EXPECT_TRUE(events.update_hub(hub, false, kAt));
}
TEST(NodeEvents, DistinguishesRejectionFromUnreachableHub) {
  NodeEvents events;
  const Error revoked = make_hub_error(Errc::kRevoked, "bob");
  const auto lost = events.update_hub(bob(PathKind::kNone, ""), false, kAt, revoked);
  ASSERT_TRUE(lost);
  EXPECT_EQ(lost->code, "E_REVOKED");
  EXPECT_EQ(lost->text, revoked.text);
}
TEST(NodeEvents, LinkRepairEventsIncludeStats) {
  NodeEvents events;
  PeerInfo peer = bob(PathKind::kDirect, "198.51.100.7:1");
  events.update_peer(peer, kAt);
  peer.repair = {.is_on = true, .loss = 0.031};
  const auto enabled = events.update_peer(peer, kAt);
  ASSERT_EQ(enabled.size(), 1u);
  EXPECT_EQ(enabled[0].event, "repair_on");
  EXPECT_EQ(enabled[0].text,
            "3.1% of packets to bob were lost on the link or in a full queue; link repair enabled");
  EXPECT_TRUE(events.update_peer(peer, kAt).empty());
  peer.repair = {.overhead = 0.04, .repaired = 812};
  EXPECT_EQ(events.update_peer(peer, kAt).at(0).text,
            "packets to bob are no longer retransmitted: 812 recovered with 4.0% overhead");
}
TEST(NodeEvents, DirectPathHasNoReasonCode) {
  NodeEvents events;
  PeerInfo peer = bob(PathKind::kDirect, "198.51.100.7:1");
  peer.path.reason = "R_NO_PATH";
  EXPECT_TRUE(events.update_peer(peer, kAt).at(0).code.empty());
  peer.path.kind = PathKind::kLan;  // same address, reclassified
  EXPECT_TRUE(events.update_peer(peer, kAt).empty());
  peer.path.endpoint = "198.51.100.7:2";
  EXPECT_TRUE(events.update_peer(peer, kAt).at(0).code.empty());
}
TEST(NodeEvents, PathChangeIncludesBothPathsAndReason) {
  NodeEvents events;
  events.update_peer(bob(PathKind::kPunched, "198.51.100.7:1"), kAt);
  const auto changed = events.update_peer(bob(PathKind::kRelayUdp, "hub-a"), kAt);
  ASSERT_EQ(changed.size(), 1u);
  EXPECT_EQ(changed[0].event, "path_changed");
  EXPECT_EQ(doc::to_tree(changed[0])["from"]["endpoint"], "198.51.100.7:1");
  EXPECT_EQ(doc::to_tree(changed[0])["to"]["via"], "hub-a");
  EXPECT_EQ(changed[0].code, "R_SYMMETRIC_NAT");
  EXPECT_EQ(changed[0].text, "bob: punched 198.51.100.7:1 -> relay-udp hub-a");
}
TEST(NodeEvents, LeavingRelayIncludesReason) {
  const auto leave = [](path::Verdict cause) {
    NodeEvents events;
    PeerInfo relayed = bob(PathKind::kRelayUdp, "vps");
    events.update_peer(relayed, kAt);
    return events.update_peer(bob(PathKind::kDirect, "192.0.2.7:1"), kAt, cause).at(0);
  };
  EXPECT_EQ(leave(path::Verdict::kPreferredUp).code, "R_OK");
  EXPECT_EQ(leave(path::Verdict::kPreferredUp).text,
            "bob: relay-udp vps -> direct 192.0.2.7:1; a preferred path is available");
  EXPECT_EQ(leave(path::Verdict::kFailover).text,
            "bob: relay-udp vps -> direct 192.0.2.7:1; the previous path stopped working");
}
TEST(NodeEvents, NewAddressOfSameKindIsRoaming) {
  NodeEvents events;
  events.update_peer(bob(PathKind::kDirect, "198.51.100.7:1"), kAt);
  const auto roamed = events.update_peer(bob(PathKind::kDirect, "203.0.113.5:9"), kAt);
  ASSERT_EQ(roamed.size(), 1u);
  EXPECT_EQ(roamed[0].event, "roamed");
}
TEST(NodeEvents, ReconnectOnSamePathEmitsNothing) {
  NodeEvents events;
  events.update_peer(bob(PathKind::kDirect, "198.51.100.7:1"), kAt);
  EXPECT_TRUE(events.update_peer(bob(PathKind::kNone, "", PeerState::kConnecting), kAt).empty());
  EXPECT_TRUE(events.update_peer(bob(PathKind::kDirect, "198.51.100.7:1"), kAt).empty());
}
TEST(NodeEvents, ReportsAddressChangesButNotInitialSet) {
  NodeEvents events;
  const Address one = Address::v4(10, 0, 0, 1);
  const Address two = Address::v4(10, 0, 0, 2);
  EXPECT_FALSE(events.update_addresses({one, two}, kAt));
  EXPECT_FALSE(events.update_addresses({two, one}, kAt));
  const auto changed = events.update_addresses({two}, kAt);
  ASSERT_TRUE(changed);
  EXPECT_EQ(doc::to_tree(*changed)["addresses"], nlohmann::json::array({"10.0.0.2"}));
}
TEST(NodeEvents, NoticeCodeDeterminesEventName) {
  using node::Notice;
  const NodeEvents events;
  const Notice clash{Notice::Level::kWarning, Errc::kNameClash, "two"};
  EXPECT_EQ(events.from_notice(clash, kAt).value().event, "name_clash");
  const auto plain = events.from_notice({Notice::Level::kInfo, {}, "hm"}, kAt).value();
  EXPECT_EQ(plain.event, "notice");
  EXPECT_TRUE(plain.code.empty());
}
TEST(NodeEvents, PeerTrackingIsBounded) {
  NodeEvents events;
  PeerInfo peer = bob(PathKind::kNone, "", PeerState::kDown);
  for (std::size_t i = 0; i <= NodeEvents::kPeersMax; ++i) {
    char text[40];
    std::snprintf(text, sizeof text, "C0190c3f2-6f3a-8c1d-9e2b-%012zx", i);
    peer.id = *Id::parse(text);
    events.update_peer(peer, kAt);
  }
  peer.state = PeerState::kOnline;  // this peer exceeded the limit
  EXPECT_EQ(events.update_peer(peer, kAt).size(), 1u);
  EXPECT_EQ(events.update_peer(peer, kAt).size(), 1u);
}

}  // namespace
}  // namespace ginnel::daemon

#include "local_api/doc/status.h"

#include <gtest/gtest.h>

namespace ginnel::doc {
namespace {

TEST(ClientDocuments, PeerRoundTrips) {
  Peer peer;
  peer.id = *Id::parse("C0190c3f2-6f3a-8c1d-9e2b-0011223344ff");
  peer.name = "bob";
  peer.addresses = {"10.66.0.2", "fd00::2"};
  peer.state = PeerState::kConnecting;
  peer.path = {.kind = PathKind::kPunched,
               .via = "",
               .endpoint = "192.0.2.1:7701",
               .reason = "",
               .rtt = std::chrono::milliseconds(250),
               .loss = 0.5,
               .mtu = 1420};
  peer.repair = {.is_on = true, .rate = 1e6, .loss = 0.25, .overhead = 0.5, .repaired = 7};
  peer.repair.pacing = Pacing::kHubRate;
  peer.rx_bytes = 1;
  peer.tx_bytes = std::uint64_t{1} << 40;
  peer.last_seen = std::chrono::system_clock::time_point(std::chrono::milliseconds(1767225600123));
  peer.losses = {.messages_not_sent = 1,
                 .messages_unknown = 2,
                 .kcp_packets = 3,
                 .ip_packets = 4,
                 .frames = 5};
  const std::string text = encode(peer);
  EXPECT_EQ(
      text,
      R"({"addresses":["10.66.0.2","fd00::2"],"id":"C0190c3f2-6f3a-8c1d-9e2b-0011223344ff",)"
      R"("last_seen":"2026-01-01T00:00:00.123Z","loss":0.5,"losses":{"frames":5,"ip_packets":4,)"
      R"("kcp_packets":3,"messages_not_sent":1,"messages_unknown":2},"name":"bob","path":{)"
      R"("endpoint":"192.0.2.1:7701","kind":"punched","mtu":1420,"reason":null,"via":null},)"
      R"("repair":{"loss":0.25,"mode":"on","overhead":0.5,"paced":"hub_rate","rate":8000000.0,)"
      R"("repaired":7,"wanted":false},"rtt":0.25,"rx_bytes":1,"rx_rate":null,)"
      R"("state":"connecting","tx_bytes":1099511627776,"tx_rate":null,"v":1})");
  EXPECT_EQ(encode(decode<Peer>(text).value()), text);
}

TEST(ClientDocuments, MissingFieldsAndUnknownNamesUseDefaults) {
  for (const char* text : {"{}", R"({"id":null,"state":"asleep","path":{"kind":"pigeon"}})"}) {
    const Peer peer = decode<Peer>(text).value();
    EXPECT_TRUE(peer.id.is_nil());
    EXPECT_EQ(peer.state, PeerState::kDown);
    EXPECT_EQ(peer.path.kind, PathKind::kNone);
    EXPECT_FALSE(peer.last_seen);
  }
}

}  // namespace
}  // namespace ginnel::doc

// Checks that the client library parses what the daemon serializes.
#include "api/daemon_client/json_codec.h"

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/documents.h"

namespace ginnel::daemon {
namespace {

using nlohmann::json;

TEST(ClientDocuments, PeerRoundTrips) {
  PeerInfo peer;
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
  const json document = peer_json(peer, {});
  EXPECT_EQ(peer_json(api::parse_peer_info(document), {}), document);
  EXPECT_EQ(api::parse_peer_info(document).id, peer.id);
  EXPECT_EQ(api::parse_peer_info(document).last_seen, peer.last_seen);
  EXPECT_EQ(api::parse_peer_info(document).path.rtt, peer.path.rtt);
}

TEST(ClientDocuments, MissingOrMistypedFieldsUseDefaults) {
  const json mistyped{{"id", 7},           {"name", nullptr}, {"addresses", "x"},
                      {"state", "asleep"}, {"path", "lan"},   {"rtt", "soon"},
                      {"rx_bytes", -1},    {"losses", 3},     {"last_seen", "yesterday"}};
  for (const json& document : {json::object(), mistyped}) {
    const PeerInfo peer = api::parse_peer_info(document);
    EXPECT_TRUE(peer.id.is_nil());
    EXPECT_EQ(peer.state, PeerState::kDown);
    EXPECT_EQ(peer.path.kind, PathKind::kNone);
    EXPECT_EQ(peer.rx_bytes, 0u);
    EXPECT_FALSE(peer.last_seen);
    EXPECT_EQ(api::parse_hub_info(document).state, PeerState::kDown);
    EXPECT_EQ(local_api::error_from_json(document).code, Errc::kInternal);
  }
}

}  // namespace
}  // namespace ginnel::daemon

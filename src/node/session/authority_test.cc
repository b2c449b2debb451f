// A member may send what its role allows, and no more (authority.h). First the rows are compared
// with the documents; then a member sends forbidden messages to complete nodes.
#include "node/session/authority.h"

#include <filesystem>

#include "base/testing/vectors.h"
#include "node/gossip/gossip_authority.h"
#include "node/testing/network.h"
#include "proto/control/acknowledgement.h"
#include "proto/control/hub_list.h"
#include "proto/control/join.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

std::string read_document(const std::string& name) {
  const auto path = std::filesystem::path(GINNEL_SOURCE_DIR) / name;
  return ginnel::testing::read_text_file(path.lexically_normal());
}

// The words of the documents.
std::string_view who_of(From from, To to) {
  switch (from) {
    case From::kAnybody: return "anybody";
    case From::kMember: return to == To::kHub ? "a member, to a hub" : "a member";
    case From::kAttached: return "an attached node, to its hub";
    case From::kHub: return to == To::kHub ? "a hub, to a hub" : "a hub";
    case From::kOurHub: return "a hub, to its nodes";
  }
  return "";
}

// True: a table in Markdown has a row with these cells, in this order; there may be others between
// them.
bool has_row(const std::string& document, std::string_view name, std::string_view who) {
  std::istringstream lines(document);
  for (std::string line; std::getline(lines, line);) {
    const auto at = line.find("| " + std::string(name) + " |");
    if (at == std::string::npos) continue;
    if (line.find("| " + std::string(who) + " |", at + 1) != std::string::npos) return true;
  }
  return false;
}

TEST(Authority, TheWireDocumentHasTheSameRows) {
  const std::string document = read_document("docs/wire/ginnel.md");
  const auto expect_rows = [&](auto rows) {
    for (const auto& row : rows) {
      const auto who = who_of(row.from, row.to);
      EXPECT_TRUE(has_row(document, row.name, who)) << row.name << ": " << who;
    }
  };
  expect_rows(frame_rows());
  expect_rows(gossip_rows());
  expect_rows(control_rows());
  for (const GossipRow& row : gossip_authority_rows()) {
    const std::string_view how = row.by_signature ? "its session, or its signature" : "its session";
    EXPECT_TRUE(has_row(document, row.name, how)) << row.name;
  }
}

// SECURITY.md has a line for each `who`, with exactly the messages that it may send.
TEST(Authority, TheSecurityDocumentHasTheSameRows) {
  const std::string document = read_document("SECURITY.md");
  std::map<std::string_view, std::string> lists;
  const auto add = [&](auto rows) {
    for (const auto& row : rows) {
      std::string& list = lists[who_of(row.from, row.to)];
      list += (list.empty() ? "" : ", ") + std::string(row.name);
    }
  };
  add(frame_rows());
  add(control_rows());
  for (const auto& [who, list] : lists) {
    const std::string line = "| " + std::string(who) + " | " + list + " |";
    EXPECT_NE(document.find(line), std::string::npos) << "SECURITY.md lacks:\n" << line;
  }
}

TEST(Authority, WhatHasNoRowIsForNobodyToSay) {
  const Sender all{.is_member = true, .is_attached = true, .is_hub = true, .is_our_hub = true};
  EXPECT_FALSE(may_send(control::FrameType(0x3f), all, true));
  EXPECT_FALSE(
      may_send(control::FrameType::kJoined, all, true));  // for a joining program, which is no node
  EXPECT_FALSE(may_send(control::ControlType(0x7f), all, true));
  EXPECT_FALSE(may_send(control::Gossip::Kind(9), all, true));
}

// Alice, Bob and Mallory are members. Mallory communicates directly with Alice.
class AuthorityTest : public NodeTest {
 protected:
  void meet() {
    alice_ = join_and_start("alice");
    bob_ = join_and_start("bob");
    mallory_identity_ = enrol("mallory").second;
    ASSERT_TRUE(wire_.run(3s, [&] { return knows(*alice_, "bob") && knows(*bob_, "alice"); }));
    mallory_ = impose(mallory_identity_, *alice_, kMalloryAt);
    mallory_->present(mallory_identity_.chain, 7);
    ASSERT_TRUE(wire_.run(3s, [&] { return mallory_->has_lanes(); }));
    wire_.tap = [this](const Endpoint&, const Endpoint& to, ConstBytes) {
      to_stranger_ += to == kStranger ? 1u : 0u;
    };
  }
  // A record, signed by `who`, that it is at `at`.
  static ByteVector info_of(const OwnIdentity& who, const Endpoint& at, std::uint32_t sequence) {
    control::NetworkInfo info;
    info.epoch = std::uint64_t{1} << 61;
    info.sequence = sequence;
    info.candidates = {{control::Candidate::Kind::kPublic, at}};
    control::sign_network_info(info, who.identity, who.network);
    return control::to_bytes(info);
  }
  void wait(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }

  const Endpoint kMalloryAt{Address::v4(192, 0, 2, 66), 6666};
  const Endpoint kStranger{Address::v4(198, 18, 0, 1), 9};  // outside the network
  std::size_t to_stranger_ = 0;                             // packets
  OwnIdentity mallory_identity_;
  std::shared_ptr<Running> alice_, bob_;
  std::shared_ptr<Impostor> mallory_;
};

// Mallory has a peer's certificate, and the real one of the hub.
TEST_F(AuthorityTest, AMemberMakesNobodyAHubAndMovesNone) {
  meet();
  const ByteVector here = info_of(mallory_identity_, kMalloryAt, 1);
  const ByteVector there = info_of(mallory_identity_, kStranger, 1);
  for (int i = 0; i < 10; ++i) {
    mallory_->say(control::Hubs{{{mallory_identity_.chain, here}, {identity_.chain, there}}});
  }
  wait(60s);
  EXPECT_TRUE(mallory_->is_done());
  EXPECT_EQ(alice_->node->look().status(wire_.now()).hubs.size(), 1u);
  EXPECT_FALSE(mallory_->heard(control::FrameType::kRegister));
  EXPECT_EQ(to_stranger_, 0u);
}

// docs/wire/ginnel.md section 7, Hub list: "anybody may pass a hub on".
TEST_F(AuthorityTest, AHubIsLearnedFromAnybodyByItsOwnWord) {
  meet();
  const Endpoint at{Address::v4(203, 0, 113, 10), 7700};
  auto [config, identity] = enrol("hub-two", Role::kHub);
  config.hubs.clear();
  config.hub = HubConfig{.public_endpoint = at};
  const OwnIdentity own = identity.clone();
  const auto second = start(std::move(config), std::move(identity), at, 5);
  const ByteVector info = info_of(own, at, 1);
  mallory_->say(control::Hubs{{{own.chain, info}}});
  EXPECT_TRUE(wire_.run(5s, [&] {
    const auto hubs = alice_->node->look().status(wire_.now()).hubs;
    return hubs.size() == 2 && alice_->node->attachment().has_all_hubs();
  }));
  // An earlier record of the hub that is sent again must not change the hub's address.
  const ByteVector earlier = info_of(own, kStranger, 0);
  mallory_->say(control::Hubs{{{own.chain, earlier}}});
  wait(5s);
  EXPECT_TRUE(alice_->node->attachment().has_all_hubs());
  EXPECT_EQ(to_stranger_, 0u);
}

// Real hubs claim to be at a stranger's address. path::ProbeBudget allows 20 packets a minute
// there.
TEST_F(AuthorityTest, HubsThatLieAboutTheirPlaceAimNobodyAtAStranger) {
  meet();
  for (const char* name : {"evil-1", "evil-2", "evil-3"}) {
    const OwnIdentity evil = enrol(name, Role::kHub).second;
    const ByteVector info = info_of(evil, kStranger, 1);
    mallory_->say(control::Hubs{{{evil.chain, info}}});
  }
  wait(59s);
  EXPECT_GT(to_stranger_, 0u);
  EXPECT_LE(to_stranger_, 20u);
}

// The token is checked first: the signature of this JOIN is not even valid.
TEST_F(AuthorityTest, WhoKnowsNoTokenMakesAHubCheckNoSignature) {
  const OwnIdentity stranger = make_identity(Role::kPeer, identity_.network, rng_);
  const auto newcomer = impose(stranger, *hub_, kMalloryAt);
  control::Join join;
  join.secret = control::TokenSecret::generate(rng_);
  join.session = crypto::public_of(stranger.session);
  join.name = "carol";
  newcomer->say(join);
  wait(2s);
  EXPECT_EQ(newcomer->refusals(), std::vector{control::RefusedCode::kTokenInvalid});
}

// A node was told the key of a hub, by mistake or by a lie. The certificate shows what it really
// is.
TEST_F(AuthorityTest, APeersCertificateMakesNoHubLink) {
  auto [config, identity] = enrol("carol");
  OwnIdentity mallory = enrol("mallory").second;
  config.hubs.push_back({crypto::public_of(mallory.session), {kMalloryAt}});
  const auto carol = start(std::move(config), std::move(identity), next_place(), 5);
  const auto told = impose(mallory, *carol, kMalloryAt);
  told->present(mallory.chain, 7);
  wait(20s);
  EXPECT_TRUE(told->has_lanes());
  EXPECT_FALSE(told->heard(control::FrameType::kRegister));
  EXPECT_TRUE(knows(*carol, "hub"));
}

// Bob subscribes to no channel, so nothing may be reported as taken, whatever a third node sends.
TEST_F(AuthorityTest, OnlyItsReceiverAcknowledgesAMessage) {
  meet();
  alice_->node->messages().send_acked(wire_.now(), 1, {"bob"}, "chat", bytes_of("hello"), 5s);
  alice_->node->requests().ask(wire_.now(), 2, "bob", "ask", bytes_of("hello?"), 5s);
  wait(1s);
  const std::uint64_t first = std::uint64_t{5} << 32 | 1;  // in a run with epoch 5
  for (std::uint64_t id = first; id < first + 50; ++id) {
    mallory_->say(control::Taken{id});
    mallory_->say(control::NotTaken{id, control::NotTaken::Code::kRefused});
  }
  wait(4s);
  EXPECT_TRUE(mallory_->is_done());
  EXPECT_TRUE(alice_->settled.empty());
  wait(4s);
  ASSERT_EQ(alice_->settled.size(), 1u);
  EXPECT_EQ(alice_->settled[0].error.value().code, Errc::kNoSubscriber);
}

// Not even the node that we asked may acknowledge a request: it must reply.
TEST_F(AuthorityTest, ARequestThatIsTakenAsAMessageStaysOpen) {
  meet();
  bob_->station->down = true;
  alice_->node->requests().ask(wire_.now(), 2, "mallory", "ask", bytes_of("hello?"), 5s);
  const std::uint64_t first = std::uint64_t{5} << 32 | 1;
  for (std::uint64_t id = first; id < first + 50; ++id) mallory_->say(control::Taken{id});
  wait(4s);
  const auto is_settled = [&] {
    return std::ranges::any_of(alice_->events, [](const Event& event) {
      return std::holds_alternative<RequestSettled>(event);
    });
  };
  EXPECT_TRUE(mallory_->is_done());
  EXPECT_FALSE(is_settled());
  wait(4s);
  EXPECT_TRUE(is_settled());
}

TEST_F(AuthorityTest, OnlyWhoWasPingedAnswers) {
  meet();
  bob_->station->down = true;
  ASSERT_TRUE(alice_->node->pings().send(wire_.now(), "bob", 9, 1, 0));
  mallory_->say(control::Pong{{9, 1, 0, {}}});
  wait(2s);
  EXPECT_EQ(alice_->pongs, 0);
}

}  // namespace
}  // namespace ginnel::node

// What one member with a valid certificate cannot take: the uplink of a hub, and the addresses of
// others.
#include "node/testing/network.h"
#include "proto/control/identity.h"
#include "proto/control/network_info.h"
#include "proto/control/signing.h"
#include "proto/path/wire.h"
#include "proto/transport/frames.h"

namespace ginnel::node {
namespace {

const Endpoint kAttackerEndpoint{Address::v4(192, 0, 2, 66), 66};

class MemberLimits : public NodeTest {
 protected:
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  // A member that sends what it likes to the hub, as if its run had this epoch.
  std::shared_ptr<Impostor> attach(const OwnIdentity& who, std::uint64_t epoch) {
    auto mouth = impose(who, *hub_, kAttackerEndpoint);
    mouth->present(who.chain, epoch);
    EXPECT_TRUE(wire_.run(5s, [&] { return mouth->has_lanes(); }));
    enter(who, *mouth, epoch);
    EXPECT_TRUE(wire_.run(5s, [&] { return mouth->heard(control::FrameType::kRegistered); }));
    return mouth;
  }
  static void enter(const OwnIdentity& who, Impostor& mouth, std::uint64_t epoch) {
    control::NetworkInfo info;
    info.epoch = epoch;
    info.sequence = 1;
    control::sign_network_info(info, who.identity, who.network);
    const ByteVector where = control::to_bytes(info);
    mouth.say(control::Register{.sequence = 1, .table = {}, .network_info = where, .links = {}});
  }
  void expect_answers_only_if_alone(Impostor& mouth, const control::Frame& question,
                                    control::FrameType answer) {
    int answers = 0;
    mouth.on_frame = [&](const control::Frame& frame) { answers += frame.type == answer; };
    const auto append = [](ByteVector& packet, const auto&... body) {
      std::array<std::byte, 100> frame;
      const std::size_t size = control::write_frame(body..., frame);
      std::copy_n(frame.begin(), size, std::back_inserter(packet));
    };
    // No two are alike, or they would be dropped for that.
    auto ask = [&, body = to_vector(question.body), count = 0](ByteVector& packet) mutable {
      body[0] = static_cast<std::byte>(++count);
      append(packet, question.type, body);
    };
    ByteVector one, many, wrapped;
    ask(one);
    for (std::uint16_t id = 1; id <= 10; ++id) {
      ByteVector whole;
      ask(many);
      ask(whole);
      append(wrapped, control::Fragment{id, 0, 2, ConstBytes(whole).first(10)});
      append(wrapped, control::Fragment{id, 1, 2, ConstBytes(whole).subspan(10)});
    }
    for (const ByteVector& packet : {one, many, wrapped}) {
      mouth.say_packet(packet);
      run_for(100ms);
      EXPECT_EQ(answers, 1);
    }
    mouth.on_frame = {};
  }
  // Makes identities until the public rule gives one of them this address first.
  OwnIdentity identity_for(const Address& wanted) {
    OwnIdentity out = make_identity(Role::kPeer, identity_.network, rng_);
    while (control::overlay_ipv4_candidate(out.id(), kOverlay, 0) != wanted) {
      out = make_identity(Role::kPeer, identity_.network, rng_);
    }
    return out;
  }
};

// The request has 17 bytes, but the answer is the whole table.
TEST_F(MemberLimits, WhoAsksForTheTableEachTimeIsAnsweredAtOnceAndThenNowAndThen) {
  const auto mouth = attach(enrol("mallory").second, 7);
  const auto tables = [&] { return mouth->times_heard(control::ControlType::kSnapshotEnd); };
  ASSERT_TRUE(wire_.run(5s, [&] { return tables() == 1; }));
  mouth->say(control::SnapshotRequest{});
  EXPECT_TRUE(wire_.run(200ms, [&] { return tables() == 2; })) << "a node may lose its copy";
  for (int i = 0; i < 200; ++i) {
    mouth->say(control::SnapshotRequest{});
    run_for(50ms);
  }
  EXPECT_LE(tables(), 20u);
  const std::size_t before = tables();
  run_for(30s);
  EXPECT_EQ(tables(), before + 1) << "what it asked for last comes when its turn is there";
}

// The answers go to the packet's source, which may be forged.
TEST_F(MemberLimits, OnePacketOfManyChecksBringsNoAnswers) {
  const auto mouth = attach(enrol("mallory").second, 7);
  std::array<std::byte, 50> bytes;
  Writer check(bytes);
  encode(transport::Check{5}, check);
  expect_answers_only_if_alone(*mouth, {control::FrameType::kCheck, check.written()},
                               control::FrameType::kChecked);
}

TEST_F(MemberLimits, OnePacketOfManyProbesBringsNoAnswers) {
  const auto alice = join_and_start("alice");
  const OwnIdentity mallory = enrol("mallory").second;
  const auto mouth = impose(mallory, *alice, kAttackerEndpoint);
  mouth->present(mallory.chain, 7);
  ASSERT_TRUE(wire_.run(5s, [&] { return mouth->has_lanes(); }));
  expect_answers_only_if_alone(*mouth,
                               {control::FrameType::kProbe, ByteVector(path::Probe::kFixedBytes)},
                               control::FrameType::kProbeAnswer);
}

// A hub sends a new run the table without a question.
TEST_F(MemberLimits, WhoBeginsANewRunEachTimeGetsTheTableNowAndThen) {
  const OwnIdentity mallory = enrol("mallory").second;
  const auto mouth = attach(mallory, 7);
  std::size_t bytes = 0;
  for (int i = 0; i < 20; ++i) join_and_start("p" + std::to_string(i));
  run_for(5s);
  wire_.tap = [&](const Endpoint&, const Endpoint& to, ConstBytes packet) {
    bytes += to == kAttackerEndpoint ? packet.size() : 0;
  };
  enter(mallory, *mouth, 7);
  mouth->say(control::SnapshotRequest{});
  run_for(1s);
  const std::size_t once = bytes;
  for (std::uint64_t epoch = 8; epoch < 108; ++epoch) {
    mouth->present(mallory.chain, epoch);
    run_for(60ms);
    enter(mallory, *mouth, 7);
    run_for(60ms);
  }
  EXPECT_LT(bytes, 25 * once);
}

// SECURITY.md: "a stock WireGuard peer". Only Bob knows that the address is his phone's.
TEST_F(MemberLimits, NobodyGetsTheAddressOfAStockPeerOfAnotherNode) {
  const Address phone = Address::v4(10, 66, 77, 7);
  auto [config, identity] = enrol("bob");
  StockPeer stock;
  stock.name = "phone";
  stock.key = crypto::public_of(crypto::SessionSecret::generate(rng_));
  stock.endpoint = Endpoint{Address::v4(198, 51, 100, 200), 51820};
  stock.allowed = {Prefix::host(phone)};
  config.stock_peers = {stock};
  const auto bob = start(std::move(config), std::move(identity), next_place(), 5);
  ASSERT_TRUE(wire_.run(5s, [&] { return knows(*bob, "hub"); }));

  // The network key itself certifies the address: a hub does not know better.
  auto [theirs, mallory] = enrol("mallory");
  CertificateRequest request = request_for(mallory, "mallory", wall());
  request.ipv4 = phone;
  request.after_serial = control::parse_chain(mallory.chain)->leaf.serial;
  mallory.chain = Issuer(identity_.network_key->clone(), kOverlay)
                      .issue(request, Trust(mallory.network), wall())
                      .value();
  const auto evil = start(std::move(theirs), std::move(mallory), next_place(), 5);
  ASSERT_TRUE(wire_.run(5s, [&] { return knows(*hub_, "mallory"); }));
  run_for(5s);
  const forward::ForwardingTable table(bob->node->forwarding_table());
  ASSERT_TRUE(table.route(phone));
  EXPECT_FALSE(table.route(phone)->takes_frames) << "it is no WireGuard peer";
}

TEST_F(MemberLimits, ANewcomerDoesNotChooseItsAddress) {
  const Address wanted = Address::v4(10, 66, 77, 7);
  OwnIdentity evil = identity_for(wanted);
  const std::string token = hub_->node->hub().invite(wire_.now(), {}).value();
  const auto joined = join(token, evil, "mallory");
  ASSERT_TRUE(joined);
  EXPECT_NE(joined->self.addresses[0], wanted);
}

}  // namespace
}  // namespace ginnel::node

// A valid member must not be able to saturate a hub's uplink or take another node's address.
#include "node/admin/administration.h"
#include "node/hub/registrar.h"
#include "node/testing/network.h"
#include "proto/path/wire.h"
#include "proto/tcp_fallback/frames.h"
#include "proto/wire/identity.h"
#include "proto/wire/network_info.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

const Endpoint kAttackerEndpoint{Address::v4(192, 0, 2, 66), 66};

class MemberLimits : public NodeTest {
 protected:
  void run_for(Nanoseconds time) {
    wire_.run(time, [] { return false; });
  }
  std::shared_ptr<Impostor> register_impostor(const LocalIdentity& identity, std::uint64_t epoch) {
    auto attacker = start_impostor(identity, *hub_, kAttackerEndpoint);
    attacker->send_hello(identity.chain, epoch);
    EXPECT_TRUE(wire_.run(5s, [&] { return attacker->has_streams(); }));
    send_register(identity, *attacker, epoch);
    EXPECT_TRUE(wire_.run(5s, [&] { return attacker->received(wire::FrameType::kRegistered); }));
    return attacker;
  }
  static void send_register(const LocalIdentity& identity, Impostor& attacker, std::uint64_t epoch,
                            const Endpoint& hub_endpoint = {}) {
    wire::NetworkInfo info;
    info.epoch = epoch;
    info.sequence = 1;
    wire::sign_network_info(info, identity.identity, identity.network);
    const ByteVector signed_info = wire::to_bytes(info);
    attacker.send(wire::Register{
        .sequence = 1, .network_info = signed_info, .links = {}, .hub_endpoint = hub_endpoint});
  }
  void expect_reply_only_if_standalone(Impostor& attacker, const wire::Frame& request,
                                       wire::FrameType response) {
    int responses = 0;
    attacker.on_frame = [&](const wire::Frame& frame) { responses += frame.type == response; };
    const auto append = [](ByteVector& packet, const auto&... body) {
      std::array<std::byte, 100> frame;
      const std::size_t size = wire::write_frame(body..., frame);
      std::copy_n(frame.begin(), size, std::back_inserter(packet));
    };
    // Make each request unique so that none is dropped as a duplicate.
    auto append_request = [&, body = to_vector(request.body),
                           count = 0](ByteVector& packet) mutable {
      body[0] = static_cast<std::byte>(++count);
      append(packet, request.type, body);
    };
    ByteVector one, many, wrapped;
    append_request(one);
    for (std::uint16_t id = 1; id <= 10; ++id) {
      ByteVector whole;
      append_request(many);
      append_request(whole);
      append(wrapped, wire::Fragment{id, 0, 2, ConstBytes(whole).first(10)});
      append(wrapped, wire::Fragment{id, 1, 2, ConstBytes(whole).subspan(10)});
    }
    for (const ByteVector& packet : {one, many, wrapped}) {
      attacker.send_packet(packet);
      run_for(100ms);
      EXPECT_EQ(responses, 1);
    }
    attacker.on_frame = {};
  }
  // Generates identities until one's first derived address is `wanted`.
  LocalIdentity identity_for(const Address& wanted) {
    LocalIdentity out = make_identity(Role::kPeer, identity_.network, rng_);
    while (wire::overlay_ipv4_candidate(out.id(), kOverlay, 0) != wanted) {
      out = make_identity(Role::kPeer, identity_.network, rng_);
    }
    return out;
  }
};

TEST_F(MemberLimits, CannotDiscreditConfirmedPublicEndpoint) {
  const LocalIdentity identity = enroll("mallory").second;
  const auto attacker = register_impostor(identity, 1);
  const auto alice = join_and_start("alice");
  const Endpoint lie{Address::v4(192, 0, 2, 1), 7700};
  send_register(identity, *attacker, 1, lie);
  run_for(1s);
  ASSERT_EQ(hub_->node->registrar()->registered().at(identity.id()).hub_endpoint, lie);
  EXPECT_EQ(hub_->node->registrar()->reachability().confirmed, kHubEndpoint);
}

// A CHECK that shares a packet with other frames gets no reply, because the source may be spoofed.
TEST_F(MemberLimits, IgnoresCoalescedChecks) {
  const auto attacker = register_impostor(enroll("mallory").second, 7);
  std::array<std::byte, 50> bytes;
  Writer check(bytes);
  wire::encode(tcp_fallback::Check{5}, check);
  expect_reply_only_if_standalone(*attacker, {wire::FrameType::kCheck, check.written()},
                                  wire::FrameType::kCheckAck);
}

TEST_F(MemberLimits, IgnoresCoalescedProbes) {
  const auto alice = join_and_start("alice");
  const LocalIdentity mallory = enroll("mallory").second;
  const auto attacker = start_impostor(mallory, *alice, kAttackerEndpoint);
  attacker->send_hello(mallory.chain, 7);
  ASSERT_TRUE(wire_.run(5s, [&] { return attacker->has_streams(); }));
  expect_reply_only_if_standalone(*attacker,
                                  {wire::FrameType::kProbe, ByteVector(path::Probe::kFixedBytes)},
                                  wire::FrameType::kProbeResponse);
}

// Only Bob knows that the address belongs to his WireGuard client. See SECURITY.md.
TEST_F(MemberLimits, CannotClaimAddressOfAnotherNodesWgClient) {
  const Address client_address = Address::v4(10, 66, 77, 7);
  auto [config, identity] = enroll("bob");
  WgClientConfig client;
  client.name = "phone";
  client.key = crypto::derive_public_key(crypto::SessionSecret::generate(rng_));
  client.endpoint = Endpoint{Address::v4(198, 51, 100, 200), 51820};
  client.allowed = {Prefix::host(client_address)};
  config.wg_clients = {client};
  const auto bob = start(std::move(config), std::move(identity), next_endpoint(), 5);
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*bob, "hub"); }));

  // Lease the address, as an unaware hub would.
  auto [mallory_config, mallory] = enroll("mallory");
  mallory.chain = forgery::renumber(mallory, client_address, identity_);
  const auto evil = start(std::move(mallory_config), std::move(mallory), next_endpoint(), 5);
  ASSERT_TRUE(wire_.run(5s, [&] { return sees_online(*hub_, "mallory"); }));
  run_for(5s);
  const dataplane::ForwardingTable table(bob->node->forwarding_table());
  ASSERT_TRUE(table.route(client_address));
  EXPECT_FALSE(table.route(client_address)->supports_frames)
      << "the route must still lead to the WireGuard client";
}

TEST_F(MemberLimits, EnrollingNodeCannotChooseAddress) {
  const Address wanted = Address::v4(10, 66, 77, 7);
  LocalIdentity evil = identity_for(wanted);
  const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
  const auto joined = join(token, evil, "mallory");
  ASSERT_TRUE(joined);
  EXPECT_NE(joined->self.addresses[0], wanted);
}

}  // namespace
}  // namespace ginnel::node

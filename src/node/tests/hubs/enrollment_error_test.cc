// Error reporting for enrollments that fail despite a valid token.
#include "base/problem_ids.h"
#include "node/admin/administration.h"
#include "node/testing/network.h"

namespace ginnel::node {
namespace {

class EnrollmentErrorTest : public NodeTest {
 protected:
  std::string token(std::uint32_t uses = 1) {
    return hub_->node->admin().invite(wire_.now(), {.uses = uses}).value();
  }
  std::vector<std::string> notices(const ProblemCode& code) const {
    std::vector<std::string> out;
    for (const Event& event : hub_->events) {
      const auto* notice = std::get_if<Notice>(&event);
      if (notice && notice->code == code) out.push_back(notice->text);
    }
    return out;
  }
};

TEST_F(EnrollmentErrorTest, ReportsAddressExhaustionOnBothSides) {
  Config config = hub_->config;
  config.overlay_v4 = *Prefix::parse("10.66.0.0/30");
  hub_->host->down = true;
  hub_ = start(std::move(config), identity_.clone(), kHubEndpoint, 2);
  const std::string shared = token(9);
  std::optional<Rejection> rejected;
  for (int i = 0; i < 5 && !rejected; ++i) {
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    const auto joined = join(shared, identity, "n" + std::to_string(i));
    if (!joined) rejected = joined.error();
  }
  ASSERT_TRUE(rejected);
  EXPECT_TRUE(rejected->text.starts_with("no free address in 10.66.0.0/30")) << rejected->text;
  ASSERT_EQ(notices(HealthCode::kNoNewcomers).size(), 1u);
  EXPECT_TRUE(notices(HealthCode::kNoNewcomers)[0].ends_with(rejected->text));

  ASSERT_TRUE(hub_->node->admin().revoke(wire_.now(), "n0"));
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_TRUE(join(shared, identity, "later")) << "the same token works once an address is freed";
}

TEST_F(EnrollmentErrorTest, OldJoinerDoesNotSuppressOtherWarnings) {
  const std::string one = token();
  const auto old =
      start_impostor(make_identity(Role::kPeer, identity_.network, rng_), *hub_, next_endpoint());
  old->send(wire::Join{{}, {}, 4});
  ASSERT_TRUE(wire_.run(3s, [&] { return !old->rejections().empty(); }));
  ASSERT_EQ(old->rejections().front(), wire::RejectCode::kVersion);

  hub_->fail_stores = true;
  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_FALSE(join(one, identity, "alice"));
  EXPECT_FALSE(notices(HealthCode::kNoNewcomers).empty());
}

TEST_F(EnrollmentErrorTest, PeerRefusesToEnroll) {
  const auto alice = join_and_start("alice");
  const auto joiner = start_impostor(enroll("bob").second, *alice, next_endpoint());
  joiner->send(wire::FrameType::kJoin, ByteVector(1));
  ASSERT_TRUE(wire_.run(3s, [&] { return !joiner->rejections().empty(); }));
  EXPECT_EQ(joiner->rejections().front(), wire::RejectCode::kNotAHub);
}

TEST_F(EnrollmentErrorTest, ReportsClockSkew) {
  // A clock from before the network existed is known to be unset, and does not prevent a join.
  wire_.run(20min, [] { return false; });
  for (const Nanoseconds error : {-600s, 400 * 86400s}) {
    const std::string one = token();
    LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
    clock_error_ = error;
    const auto joined = join(one, identity, error > 0s ? "ahead" : "behind");
    clock_error_ = {};
    ASSERT_FALSE(joined);
    ASSERT_TRUE(joined.error().hub_clock_offset);
    EXPECT_LT(std::chrono::abs(*joined.error().hub_clock_offset + error), 2s);
  }
}

TEST_F(EnrollmentErrorTest, JoinerReturnsWhenTheBusyHubToldItTo) {
  const std::string one = token();
  hub_->host->down = true;
  wireguard::Device busy_hub({}, identity_.session.clone(), rng_.fork("hub"), wire_.now(), wall());
  std::vector<Instant> initiations;
  auto host = std::make_shared<TestHost>();
  host->endpoint = kHubEndpoint;
  host->receive = [&](Instant now, const Endpoint& from, Bytes bytes) {
    if (bytes.size() == wireguard::kInitiationBytes) initiations.push_back(now);
    const auto opened = busy_hub.open(now, kSocket, from, bytes);
    if (!opened || opened->plaintext.empty()) return;
    ByteVector frame(64), sealed(256);
    frame.resize(wire::write_frame(
        wire::Rejected{wire::FrameType::kJoin, wire::RejectCode::kBusy, "busy", 4000}, frame));
    sealed.resize(busy_hub.seal(now, opened->peer, frame, sealed).value());
    wire_.send(kHubEndpoint, from, sealed);
  };
  host->pump = [&](Instant now) {
    while (const auto event = busy_hub.poll_event()) {
      if (const auto* unknown = std::get_if<wireguard::UnknownInitiator>(&*event))
        (void)busy_hub.accept(now, unknown->token, {});
    }
    Wire::Slot sink{wire_, kHubEndpoint};
    drain_output(busy_hub, now, sink, [](auto) {});
    return std::optional<Instant>();
  };
  wire_.add(host);

  LocalIdentity identity = make_identity(Role::kPeer, identity_.network, rng_);
  EXPECT_EQ(join(one, identity, "alice").error().code, wire::RejectCode::kBusy);
  ASSERT_EQ(initiations.size(), 3u);
  EXPECT_EQ(initiations[1] - initiations[0], 4s + 4 * kOneWayDelay);
}

}  // namespace
}  // namespace ginnel::node

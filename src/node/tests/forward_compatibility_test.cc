// Interoperability with a node that runs a newer protocol version.
#include "node/testing/network.h"
#include "proto/wire/ping.h"

namespace ginnel::node {
namespace {

constexpr std::uint64_t kAllFeatures = UINT64_MAX;
const Endpoint kNewerNodeEndpoint{Address::v4(192, 0, 2, 77), 4000};

class ForwardCompatibilityTest : public NodeTest {};

// Receivers must skip unknown feature bits, trailing HELLO fields, frame types and control
// messages.
TEST_F(ForwardCompatibilityTest, IgnoresUnknownExtensions) {
  const LocalIdentity identity = enroll("later").second;
  const auto newer = start_impostor(identity, *hub_, kNewerNodeEndpoint);
  wire::Hello hello;
  hello.version_max = wire::kWireVersion + 1;
  hello.features = kAllFeatures;
  hello.epoch = 7;
  hello.reply_requested = true;
  hello.chain = identity.chain;
  ByteVector body(1024);
  body.resize(wire::write(hello, body));
  const ConstBytes extension = bytes_of("a field of a later version");
  body.insert(body.end(), extension.begin(), extension.end());
  newer->send(wire::FrameType::kHello, body);
  newer->send(wire::FrameType(0x3f), bytes_of("a frame of a later version"));
  newer->send(wire::Ping{1, 1, 0, {}});  // only answered for members
  EXPECT_TRUE(wire_.run(3s, [&] { return newer->received(wire::FrameType::kPong); }));

  newer->send_hello(identity.chain, hello.epoch);
  ASSERT_TRUE(wire_.run(3s, [&] { return newer->has_streams(); }));
  newer->send(wire::ControlType(0x7f), bytes_of("a message of a later version"));
  newer->send(wire::ControlType::kRenew, {});
  EXPECT_TRUE(wire_.run(3s, [&] { return newer->received(wire::FrameType::kLease); }));
  EXPECT_TRUE(newer->rejections().empty());
}

}  // namespace
}  // namespace ginnel::node

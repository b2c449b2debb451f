// Relaying between registered nodes. The hub verifies the sender's tag, charges its quota and
// rewrites the header. The payload is opaque to it.
#include "base/rng.h"
#include "proto/relay/index_allocator.h"
#include "proto/relay/relay_table.h"

#include <cstdio>

using namespace ginnel;
using namespace ginnel::relay;

namespace {

struct Node {
  Index index;         // assigned by the hub on registration
  crypto::SipKey key;  // shared with the hub
  Endpoint endpoint;
};

// In a real node, the payload is a WireGuard packet.
ByteVector make_packet(const Node& from, Index to, std::string_view text) {
  ByteVector packet(kHeaderBytes);
  packet.insert(packet.end(), bytes_of(text).begin(), bytes_of(text).end());
  write_header({.source = from.index, .destination = to}, from.key, packet);
  return packet;
}

}  // namespace

int main() {
  Rng rng = Rng::from_seed(1);
  const Instant now;
  IndexAllocator indices(1024, rng.fork("indices"));
  RelayTable hub(1024);
  const auto register_node = [&](std::string_view endpoint) {
    Node node{*indices.allocate(), rng.array<crypto::kSipKeyBytes>(), *Endpoint::parse(endpoint)};
    hub.add({.index = node.index, .key = node.key, .path = kSocket, .to = node.endpoint});
    return node;
  };
  const Node alice = register_node("192.0.2.1:7700");
  const Node bob = register_node("192.0.2.2:7700");

  ByteVector packet = make_packet(alice, bob.index, "hello via the hub");
  const auto transmit = hub.forward(now, packet);
  if (!transmit) return 1;
  std::printf("the hub sends %zu bytes to %s\n", transmit->size, transmit->to.text().c_str());

  const auto opened = open(packet, bob.index, bob.key);
  if (!opened) return 1;
  const std::string text(as_string_view(opened->payload));
  std::printf("bob received \"%s\" from node %u\n", text.c_str(), opened->source.value());

  // Mallory knows the indices but no key.
  ByteVector forged = make_packet({alice.index, rng.array<16>(), {}}, bob.index, "send money");
  const auto forwarded = hub.forward(now, forged);
  const bool is_dropped = !forwarded && forwarded.error() == Drop::kBadTag;
  std::printf("the forged packet is %s\n", is_dropped ? "dropped" : "accepted");
  const bool is_intact = text == "hello via the hub" && opened->source == alice.index;
  return is_intact && transmit->to == bob.endpoint && is_dropped ? 0 : 1;
}

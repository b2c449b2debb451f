#include "base/assert.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/datagram.h"
#include "proto/wire/fragment.h"
#include "proto/wire/gossip.h"
#include "proto/wire/hello.h"
#include "proto/wire/join.h"
#include "proto/wire/kcp_stream.h"
#include "proto/wire/loss_report.h"
#include "proto/wire/ping.h"
#include "proto/wire/port_search.h"
#include "proto/wire/registration.h"

namespace {

using namespace ginnel;
using namespace ginnel::wire;

// Encoding is canonical: accepted input must re-encode to the same bytes.
template <class T>
void check(const Result<T, Drop>& parsed, ConstBytes body) {
  if (!parsed) return;
  ByteVector out(body.size());
  GINNEL_ASSERT(write(*parsed, out) == body.size());
  GINNEL_ASSERT(equal(out, body));
}

void check_hello(ConstBytes body) {
  const auto hello = parse_hello(body);
  if (!hello || hello->version_max < kWireVersion) return;
  ByteVector out(body.size());
  const std::size_t size = write(*hello, out);  // omits unknown extensions
  GINNEL_ASSERT(size > 0);
  GINNEL_ASSERT(equal(Bytes(out).first(size), body.first(size)));
  const auto agreed = negotiate({}, *hello);
  if (agreed) GINNEL_ASSERT(agreed->version == kWireVersion);
}

void check_fragment(Reassembler& reassembler, ConstBytes body) {
  const auto fragment = parse_fragment(body);
  check(fragment, body);
  if (!fragment) return;
  // Derive the time from the packet ID to exercise reassembly timeouts.
  const auto reassembled = reassembler.add(Instant{} + 1s * (fragment->packet_id >> 24), *fragment);
  if (reassembled) GINNEL_ASSERT(reassembled->size() > fragment->payload.size());
}

void dispatch(Reassembler& reassembler, const Frame& frame) {
  const ConstBytes body = frame.body;
  switch (frame.type) {
    case FrameType::kHello: return check_hello(body);
    case FrameType::kJoin: return check(parse_join(body), body);
    case FrameType::kJoined: return check(parse_joined(body), body);
    case FrameType::kRejected: return check(parse_rejected(body), body);
    case FrameType::kGoodbye: return check(parse_goodbye(body), body);
    case FrameType::kPing: return check(parse_ping(body), body);
    case FrameType::kPong: return check(parse_pong(body), body);
    case FrameType::kRegister: return check(parse_register(body), body);
    case FrameType::kRegistered: return check(parse_registered(body), body);
    case FrameType::kHeartbeat: return check(parse_heartbeat(body), body);
    case FrameType::kHeartbeatAck: return check(parse_heartbeat_ack(body), body);
    case FrameType::kRelayRate: return check(parse_relay_rate(body), body);
    case FrameType::kRelayBind: return check(parse_relay_bind(body), body);
    case FrameType::kRelayBound: return check(parse_relay_bound(body), body);
    case FrameType::kPortSearch: return check(parse_port_search(body), body);
    case FrameType::kAddressCheck: return check(parse_address_check(body), body);
    case FrameType::kAddressChallenge: return check(parse_address_challenge(body), body);
    case FrameType::kSearchRequest: return check(parse_search_request(body), body);
    case FrameType::kSearchGrant: return check(parse_search_grant(body), body);
    case FrameType::kKcp:
    case FrameType::kKcpWindow: return void(parse_kcp_packet(body));
    case FrameType::kDatagram: return check(parse_datagram(body), body);
    case FrameType::kGossip: return check(parse_gossip(body), body);
    case FrameType::kFragment: return check_fragment(reassembler, body);
    case FrameType::kLossReport: return check(parse_loss_report(body), body);
    default: return;
  }
}

}  // namespace

// A decrypted packet of an authenticated but hostile peer.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Reassembler reassembler;
  const ConstBytes packet = std::as_bytes(std::span(data, size));
  if (inner_kind(packet) != InnerKind::kFrames) return 0;
  FrameReader frames(packet);
  while (const auto frame = frames.next()) {
    dispatch(reassembler, *frame);
  }
  return 0;
}

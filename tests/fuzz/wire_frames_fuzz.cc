#include "base/assert.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/copy.h"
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
  if (!hello) return;
  ByteVector out(body.size());
  const std::size_t size = write(*hello, out);  // omits unknown extensions
  GINNEL_ASSERT(size > 0);
  GINNEL_ASSERT(equal(Bytes(out).first(size), body.first(size)));
  const auto agreed = negotiate({}, *hello);
  if (agreed) GINNEL_ASSERT(agreed->version == std::min(hello->version_max, kWireVersion));
}

void check_fragment(Reassembler& reassembler, ConstBytes body) {
  const auto fragment = parse<Fragment>(body);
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
    case FrameType::kJoined: return check(parse<Joined>(body), body);
    case FrameType::kRejected: return check(parse<Rejected>(body), body);
    case FrameType::kGoodbye: return check(parse<Goodbye>(body), body);
    case FrameType::kPing: return check(parse<Ping>(body), body);
    case FrameType::kPong: return check(parse<Pong>(body), body);
    case FrameType::kRegister: return check(parse<Register>(body), body);
    case FrameType::kRegistered: return check(parse<Registered>(body), body);
    case FrameType::kHeartbeat: return check(parse<Heartbeat>(body), body);
    case FrameType::kHeartbeatAck: return check(parse<HeartbeatAck>(body), body);
    case FrameType::kRelayRate: return check(parse<RelayRate>(body), body);
    case FrameType::kRelayBind: return check(parse<RelayBind>(body), body);
    case FrameType::kRelayBound: return check(parse<RelayBound>(body), body);
    case FrameType::kPortSearch: return check(parse<PortSearch>(body), body);
    case FrameType::kAddressCheck: return check(parse<AddressCheck>(body), body);
    case FrameType::kAddressChallenge: return check(parse<AddressChallenge>(body), body);
    case FrameType::kSearchRequest: return check(parse<SearchRequest>(body), body);
    case FrameType::kSearchGrant: return check(parse<SearchGrant>(body), body);
    case FrameType::kDatagram: return check(parse<Datagram>(body), body);
    case FrameType::kGossip: return check(parse<Gossip>(body), body);
    case FrameType::kFragment: return check_fragment(reassembler, body);
    case FrameType::kLossReport: return check(parse<LossReport>(body), body);
    case FrameType::kOriginal: return check(parse<Original>(body), body);
    case FrameType::kCopy: return check(parse<Copy>(body), body);
    case FrameType::kCopyRequest: return check(parse<CopyRequest>(body), body);
    case FrameType::kStandby: return check(parse<Standby>(body), body);
    case FrameType::kStandbyAck: return check(parse<StandbyAck>(body), body);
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

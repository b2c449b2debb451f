// Fuzzes the Serf parsers for messages, push/pull state, ack payloads, tags and query filters.
// Parsed values must round-trip.
#include <cstdlib>

#include "proto/swim/serf/filter.h"
#include "proto/swim/serf/serf.h"
#include "proto/swim/serf/user_state.h"

namespace {

using namespace ginnel;
using namespace ginnel::swim::serf;

template <class Message>
void round_trip(ConstBytes body) {
  const auto parsed = Message::parse(body);
  if (!parsed) return;
  const ByteVector bytes = encode(*parsed);
  const auto reparsed = Message::parse(ConstBytes(bytes).subspan(1));
  if (!reparsed || encode(*reparsed) != bytes) std::abort();
}

// Delivers `message` to a member in a datagram, to cover the handlers as well as the parsers.
void deliver(ConstBytes message) {
  swim::Config config;
  config.name = "a";
  config.advertise = {Address::v4(0x7f000001), swim::kDefaultPort};
  swim::Swim member(config, Rng::from_seed(1));
  Serf layer(member, Rng::from_seed(2));
  member.start({});
  layer.start({});
  ByteVector datagram{static_cast<std::byte>(swim::MessageType::kUser)};
  datagram.insert(datagram.end(), message.begin(), message.end());
  member.handle_datagram({}, kSocket, config.advertise, datagram);
  while (const auto event = member.poll_event()) layer.handle({}, *event);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes input = std::as_bytes(std::span(data, size));
  deliver(input);
  if (input.empty()) return 0;
  const ConstBytes body = input.subspan(1);
  switch (static_cast<Type>(input[0])) {
    case Type::kLeave: round_trip<LeaveIntent>(body); break;
    case Type::kJoin: round_trip<JoinIntent>(body); break;
    case Type::kUserEvent: round_trip<UserEvent>(body); break;
    case Type::kQuery: round_trip<Query>(body); break;
    case Type::kQueryResponse: round_trip<QueryResponse>(body); break;
    case Type::kKeyRequest: round_trip<KeyRequest>(body); break;
    case Type::kKeyResponse: round_trip<KeyResponse>(body); break;
    case Type::kRelay: (void)Relay::parse(body); break;
    default: break;
  }
  if (const auto state = UserState::parse(input)) {
    const ByteVector bytes = encode(*state);
    const auto reparsed = UserState::parse(bytes);
    if (!reparsed || encode(*reparsed) != bytes) std::abort();
  }
  if (const auto event = SignedEvent::parse(input); event && !equal(event->bytes(), input))
    std::abort();
  (void)from_payload(input);
  if (const auto tags = decode_tags(input)) {
    if (decode_tags(encode_tags(*tags)) != tags) std::abort();
  }
  (void)matches_filter(input, "a", {{"role", "web"}});
  return 0;
}

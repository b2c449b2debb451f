#include <map>

#include "base/assert.h"
#include "proto/path/agent.h"

namespace {
using namespace ginnel;

template <class Body>
void round_trip(ConstBytes input) {
  const auto body = wire::parse<Body>(input);
  if (!body) return;
  ByteVector out(input.size());
  const std::size_t size = wire::write(*body, out);
  GINNEL_ASSERT(equal(ConstBytes(out).first(size), input));
}

const Endpoint kHub{Address::v4(203, 0, 113, 2), 7700};
constexpr PathId kRelay{1};

// Feeds peer frames to an agent via a relay and from varying addresses. Its state and its probes to
// unresponsive addresses must stay bounded.
void feed(ConstBytes input) {
  path::ProbeBudget budget({});
  path::PathAgent agent({}, {.is_leader = input.size() % 2 == 0}, budget, Rng::from_seed(1));
  agent.set_relays({}, {{.path = kRelay, .endpoint = kHub}});
  Instant now;
  std::map<Address, std::size_t> probes;
  ByteVector slot(1500);
  while (input.size() >= 3) {
    const auto control = std::to_integer<std::uint8_t>(input[0]);
    const std::size_t size =
        std::min<std::size_t>(std::to_integer<std::size_t>(input[1]), input.size() - 3);
    const ConstBytes body = input.subspan(3, size);
    const bool relayed = (control & 0x40) != 0;
    const Endpoint from = relayed ? kHub : Endpoint{Address::v4(198, 51, 100, control & 15), 4000};
    const PathId path = relayed ? kRelay : kSocket;
    now = now + 1ms * std::to_integer<int>(input[2]);
    if ((control & 0x30) == 0x00) (void)agent.handle_call_me_maybe(now, body);
    if ((control & 0x30) == 0x10) (void)agent.handle_probe(now, path, from, body, size);
    if ((control & 0x30) == 0x20) (void)agent.handle_probe_response(now, path, from, body);
    if ((control & 0x30) == 0x30) agent.request_direct(now);
    if ((control & 0x80) != 0) {
      agent.set_traffic(now, now, {});
      (void)agent.handle_measure(now, path, from, body);
      (void)agent.handle_measure_ack(now, path, from, body);
    }
    const auto due = agent.next_timeout();
    if (due && *due <= now) agent.handle_timeout(now);
    while (const auto t = agent.poll_transmit(now, slot)) {
      GINNEL_ASSERT(t->size <= slot.size());
      if (t->path == kSocket && slot[0] == std::byte{0x21}) ++probes[t->to.address];
    }
    while (agent.poll_event()) {
    }
    input = input.subspan(3 + size);
  }
  GINNEL_ASSERT(agent.attempts().size() <= path::PathAgent::kPairsMax + 1);
  // The fuzzer cannot guess transaction IDs, so every address is subject to the probe limit.
  if (now >= Instant{} + path::ProbeBudget::kWindow) return;
  for (const auto& [address, count] : probes) {
    GINNEL_ASSERT(count <= path::ProbeBudget::kPerUnvalidatedAddress);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto input = std::as_bytes(std::span(data, size));
  round_trip<path::CallMeMaybe>(input);
  round_trip<path::Probe>(input);
  round_trip<path::ProbeResponse>(input);
  round_trip<path::Measure>(input);
  round_trip<path::MeasureAck>(input);
  round_trip<path::TrialFrame>(input);
  feed(input);
  return 0;
}

#include "base/assert.h"
#include "proto/raft/conf_change.h"
#include "proto/raft/raft.h"
#include "proto/raft/testing/test_network.h"
#include "proto/records/codec.h"

namespace {

using namespace ginnel;
using namespace ginnel::raft;

// Parsed input must re-encode to the same bytes.
template <class Parsed>
void round_trip(const Parsed& parsed, ConstBytes input) {
  if (parsed) GINNEL_ASSERT(equal(records::encode(*parsed), input));
}

}  // namespace

// Runs every election parser, then delivers the input to a newly started hub.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes input = std::as_bytes(std::span(data, size));
  const auto message = parse_message(input);
  round_trip(message, input);
  round_trip(parse_announcement(input), input);
  (void)HardState::read(input);
  round_trip(records::decode<ConfChangeRequest>(input), input);
  round_trip(parse_external_leader(input), input);
  const auto certificate = parse_quorum_certificate(input);
  round_trip(certificate, input);
  static const TestNetwork network(3, 1);  // signed the certificates in the corpus
  if (certificate) (void)certificate->verify(network.key);
  if (!message) return 0;
  static const auto state = HardState::bootstrap(network.certificate(5, network.config(3), {1, 0}));
  Raft hub(network.members[0].id, network.key, network.members[0].key, Rng::from_seed(1));
  hub.start(Instant{1}, state);
  hub.handle_message(Instant{2}, network.members[1].id, *message);
  while (const auto save = hub.poll_persist()) hub.handle_persisted(Instant{2}, save->number);
  while (hub.poll_message()) {
  }
  return 0;
}

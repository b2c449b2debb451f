#include "base/assert.h"
#include "crypto/sign.h"
#include "proto/acl/filter.h"
#include "proto/acl/messages.h"
#include "proto/acl/network_policy.h"
#include "proto/acl/testing/rules.h"
#include "proto/wire/signing.h"

namespace {

using namespace ginnel;
using namespace ginnel::acl;

// Parsed input must re-encode to the same bytes.
template <class Parsed>
Parsed round_trip(Parsed parsed, ConstBytes input) {
  if (parsed) GINNEL_ASSERT(equal(wire::to_bytes(*parsed), input));
  return parsed;
}

}  // namespace

// Parses the input as each ACL message, as a rule selector and as an IP packet.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes input = std::as_bytes(std::span(data, size));
  if (const auto policy = round_trip(parse_network_policy(input), input)) (void)run_tests(*policy);
  (void)round_trip(parse_denied(input), input);
  if (const auto service = Service::parse(as_string_view(input)))
    GINNEL_ASSERT(Service::parse(service->text()) == service);
  (void)PrincipalSelector::parse(as_string_view(input));

  static const auto flows = std::make_shared<FlowTables>(crypto::SipKey{});
  static const Filter deny_ip({{acl::testing::rule("*", "*", "files")}, {}}, {}, flows);
  static const Filter allow_some({{acl::testing::rule("10.0.0.0/8 ::/0", "*", "udp/53 icmp")}, {}},
                                 {}, flows);
  GINNEL_ASSERT(!deny_ip.evaluate({}, Direction::kIn, input).allowed);
  (void)allow_some.evaluate({}, Direction::kIn, input);
  return 0;
}

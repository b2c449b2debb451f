#include "base/assert.h"
#include "crypto/sign.h"
#include "proto/access/amendment.h"
#include "proto/access/filter.h"
#include "proto/access/messages.h"
#include "proto/access/testing/rules.h"
#include "proto/control/signing.h"

namespace {

using namespace ginnel;
using namespace ginnel::access;

// What is read is written as the same bytes.
template <class Parsed>
Parsed round_trip(Parsed parsed, ConstBytes input) {
  if (parsed) GINNEL_ASSERT(equal(control::to_bytes(*parsed), input));
  return parsed;
}

}  // namespace

// Each of the three messages, a word of a rule, and an IP packet.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes input = std::as_bytes(std::span(data, size));
  if (const auto rules = round_trip(parse_signed_rules(input), input)) {
    GINNEL_ASSERT(fits(rules->confirmed) && fits(rules->on_trial) && !rules->is_signed_by({}));
  }
  if (const auto amendment = round_trip(parse_amendment(input), input)) {
    GINNEL_ASSERT(amendment->signed_bytes({}).size() + 64 > input.size());
  }
  (void)round_trip(parse_denied(input), input);
  if (const auto what = What::parse(text_of(input)))
    GINNEL_ASSERT(What::parse(what->text()) == what);
  (void)Who::parse(text_of(input));

  static const auto flows = std::make_shared<Flows>(crypto::SipKey{});
  static const Filter closed({{testing::rule("*", "*", "files")}, {}}, {}, flows);
  static const Filter some({{testing::rule("10.0.0.0/8 ::/0", "*", "udp/53 icmp")}, {}}, {}, flows);
  GINNEL_ASSERT(!closed.judge({}, Direction::kIn, input).passes);
  (void)some.judge({}, Direction::kIn, input);
  return 0;
}

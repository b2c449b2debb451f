#include "base/assert.h"
#include "crypto/base64.h"
#include "proto/wire/token.h"

namespace {

using namespace ginnel;
using namespace ginnel::wire;

void check(std::string_view text) {
  const auto token = parse_token(text);
  if (!token) return;
  const auto reparsed = parse_token(encode_token(*token));
  GINNEL_ASSERT(reparsed.has_value());
  GINNEL_ASSERT(*reparsed == *token);
}

}  // namespace

// Parses the input as text, then as a token body with a valid checksum, which mutation alone would
// not produce.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes bytes = std::as_bytes(std::span(data, size));
  check(as_string_view(bytes));
  const auto sum = crypto::blake2s_256({bytes_of("ginnel token v1"), bytes});
  ByteVector with_checksum = to_vector(bytes);
  with_checksum.insert(with_checksum.end(), sum.begin(), sum.begin() + 4);
  check(std::string(kTokenPrefix) + crypto::to_base64(with_checksum, crypto::Base64::kUrlSafe));
  return 0;
}

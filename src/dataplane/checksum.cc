#include "dataplane/checksum.h"

namespace ginnel::dataplane {
namespace {

// Compiles to SSE2 or NEON where available.
using WordPair = std::uint64_t __attribute__((vector_size(16)));

constexpr std::size_t kWord = sizeof(std::uint64_t);
constexpr std::size_t kStep = 4 * sizeof(WordPair);

}  // namespace

// Vector additions lose their carries, so the upper and lower halves of the words are summed
// separately (RFC 1071 section 2, "Deferred Carries").
void ChecksumSum::add(ConstBytes bytes) {
  WordPair wrapped{};
  WordPair upper{};
  const std::byte* at = bytes.data();
  std::size_t remaining = bytes.size();
  for (; remaining >= kStep; remaining -= kStep) {
    WordPair a, b, c, d;
    const auto next = [&at](WordPair& pair) {
      std::memcpy(&pair, at, sizeof pair);
      at += sizeof pair;
    };
    next(a);
    next(b);
    next(c);
    next(d);
    wrapped += (a + b) + (c + d);
    upper += ((a >> 32) + (b >> 32)) + ((c >> 32) + (d >> 32));
  }
  const WordPair lower = wrapped - (upper << 32);
  add64(lower[0] + lower[1] + upper[0] + upper[1]);
  for (; remaining >= kWord; remaining -= kWord, at += kWord) {
    std::uint64_t word;
    std::memcpy(&word, at, kWord);
    add64(word);
  }
  if (remaining > 0) {  // the remaining bytes, padded with zeros
    std::uint64_t last = 0;
    std::memcpy(&last, at, remaining);
    add64(last);
  }
}

RawChecksum ChecksumSum::sum() const {
  std::uint64_t out = (sum_ >> 32) + (sum_ & 0xffffffff);
  out = (out >> 32) + (out & 0xffffffff);
  out = (out >> 16) + (out & 0xffff);
  out = (out >> 16) + (out & 0xffff);
  return static_cast<RawChecksum>(out);
}

ChecksumSum pseudo_header(ConstBytes addresses, std::uint8_t protocol, std::size_t length) {
  ChecksumSum out;
  out.add(addresses);
  out.add_word(protocol);
  out.add_word(static_cast<std::uint16_t>(length >> 16));
  out.add_word(static_cast<std::uint16_t>(length));
  return out;
}

}  // namespace ginnel::dataplane

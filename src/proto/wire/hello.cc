#include "proto/wire/hello.h"

#include <algorithm>

#include "proto/wire/fields.h"

namespace ginnel::wire {
namespace {

constexpr std::uint16_t kCertificateAccepted = 1;
constexpr std::uint16_t kNoCertificate = 4;
constexpr std::uint16_t kReplyRequested = 8;
constexpr std::uint16_t kHelloFlags = kCertificateAccepted | kNoCertificate | kReplyRequested;

std::uint16_t encode_flags(const Hello& hello) {
  return static_cast<std::uint16_t>((hello.certificate_accepted ? kCertificateAccepted : 0) |
                                    (hello.reply_requested ? kReplyRequested : 0) |
                                    (hello.has_certificate() ? 0 : kNoCertificate));
}

}  // namespace

bool is_printable(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

Result<Hello, Drop> parse_hello(ConstBytes body) {
  Reader r(body);
  Hello hello;
  hello.version_min = r.u8();
  hello.version_max = r.u8();
  const std::uint16_t flags = r.u16le();
  hello.features = r.u64le();
  hello.epoch = r.u64le();
  const ConstBytes chain = read_blob16(r);
  if (!r.ok()) return Fail(Drop::kTooShort);
  if ((flags & ~kHelloFlags) != 0 || hello.version_min > hello.version_max) {
    return Fail(Drop::kBadField);
  }
  if (chain.empty() != ((flags & kNoCertificate) != 0)) return Fail(Drop::kBadField);
  hello.chain = chain;
  hello.records_digest = r.array<16>();
  if (!r.ok()) return Fail(Drop::kTooShort);
  hello.certificate_accepted = (flags & kCertificateAccepted) != 0;
  hello.reply_requested = (flags & kReplyRequested) != 0;
  const std::string_view software = as_string_view(read_text8(r));
  if (r.ok() && software.size() <= kSoftwareVersionBytesMax && is_printable(software))
    hello.software_version = software;
  if ((hello.features & kHasTime) != 0) {
    hello.time = r.u64le();
    if (!r.ok()) return Fail(Drop::kTooShort);
    if (hello.software_version != software) return Fail(Drop::kBadField);
  }
  return hello;  // ignore extension bytes
}

void encode(const Hello& hello, Writer& w) {
  w.u8(hello.version_min).u8(hello.version_max).u16le(encode_flags(hello));
  w.u64le(hello.features).u64le(hello.epoch);
  write_blob16(w, hello.chain);
  w.array(hello.records_digest);
  const bool has_time = (hello.features & kHasTime) != 0;
  if (has_time || !hello.software_version.empty()) write_text8(w, hello.software_version);
  if (has_time) w.u64le(hello.time);
}

std::optional<Negotiated> negotiate(const Hello& local, const Hello& remote) {
  const std::uint8_t version = std::min(local.version_max, remote.version_max);
  if (version < local.version_min || version < remote.version_min) return std::nullopt;
  return Negotiated{version, local.features & remote.features};
}

}  // namespace ginnel::wire

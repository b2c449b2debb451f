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

bool is_printable(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace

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
  // An older version has no digest, and must still be told that it is incompatible.
  if (!r.ok() && hello.version_max >= kWireVersion) return Fail(Drop::kTooShort);
  hello.certificate_accepted = (flags & kCertificateAccepted) != 0;
  hello.reply_requested = (flags & kReplyRequested) != 0;
  const std::string_view software = as_string_view(read_text8(r));
  if (r.ok() && software.size() <= kSoftwareVersionBytesMax && is_printable(software))
    hello.software_version = software;
  return hello;  // ignore extension bytes
}

void encode(const Hello& hello, Writer& w) {
  w.u8(hello.version_min).u8(hello.version_max).u16le(encode_flags(hello));
  w.u64le(hello.features).u64le(hello.epoch);
  write_blob16(w, hello.chain);
  w.array(hello.records_digest);
  if (!hello.software_version.empty()) write_text8(w, hello.software_version);
}

std::optional<Negotiated> negotiate(const Hello& local, const Hello& remote) {
  const std::uint8_t version = std::min(local.version_max, remote.version_max);
  if (version < local.version_min || version < remote.version_min) return std::nullopt;
  return Negotiated{version, local.features & remote.features};
}

Result<Rejected, Drop> parse_rejected(ConstBytes body) {
  Reader r(body);
  Rejected out;
  out.frame_type = static_cast<FrameType>(r.u8());
  out.code = static_cast<RejectCode>(r.u16le());
  out.text = as_string_view(read_text8(r));
  if (out.code == RejectCode::kBusy) out.retry_after_ms = r.u16le();
  if (!is_printable(out.text)) return parse_error(r);
  return finish(r, out);
}

void encode(const Rejected& message, Writer& w) {
  w.u8(static_cast<std::uint8_t>(message.frame_type))
      .u16le(static_cast<std::uint16_t>(message.code));
  write_text8(w, message.text);
  if (message.code == RejectCode::kBusy) w.u16le(message.retry_after_ms);
}

Result<Goodbye, Drop> parse_goodbye(ConstBytes body) {
  Reader r(body);
  const std::uint8_t reason = r.u8();
  if (reason > static_cast<std::uint8_t>(Goodbye::Reason::kRestart)) return parse_error(r);
  const Goodbye out{static_cast<Goodbye::Reason>(reason), r.u32le()};
  return finish(r, out);
}

void encode(const Goodbye& goodbye, Writer& w) {
  w.u8(static_cast<std::uint8_t>(goodbye.reason)).u32le(goodbye.downtime_ms);
}

}  // namespace ginnel::wire

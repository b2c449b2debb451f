#include "proto/wire/token.h"

#include "crypto/base64.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {
namespace {

constexpr std::uint8_t kTokenVersion = 3;
constexpr std::uint8_t kEphemeralKind = 'E';
constexpr std::size_t kChecksumBytes = 4;
constexpr std::size_t kBinaryBytesMax = kTokenTextBytesMax / 4 * 3;

// A buffer that is wiped on destruction.
class SecretBuffer {
 public:
  explicit SecretBuffer(ByteVector bytes) : bytes_(std::move(bytes)) {}
  ~SecretBuffer() { crypto::wipe(bytes_); }
  SecretBuffer(const SecretBuffer&) = delete;
  SecretBuffer& operator=(const SecretBuffer&) = delete;
  Bytes bytes() { return bytes_; }

 private:
  ByteVector bytes_;
};

crypto::Digest checksum(ConstBytes body) {
  return crypto::blake2s_256({bytes_of("ginnel token v1"), body});
}

bool read_hub(Reader& r, TokenHub& hub) {
  hub.session = read_key<crypto::SessionPublic>(r);
  const std::size_t count = r.u8();
  if (count == 0 || count > kTokenEndpointsMax) return false;
  for (std::size_t i = 0; i < count; ++i) {
    hub.endpoints.emplace_back(as_string_view(read_text8(r)));
    if (!is_host_port(hub.endpoints.back())) return false;
  }
  return true;
}

Result<Token, TokenError> parse_body(ConstBytes body) {
  Reader r(body);
  r.u8();  // version, already checked
  Token token;
  const ConstBytes kind = r.take(1);
  token.is_ephemeral = Reader(kind).u8() == kEphemeralKind;
  Reader role_reader(kind);
  const auto role = token.is_ephemeral ? Role::kPeer : read_role(role_reader);
  token.network = read_key<crypto::NetworkPublic>(r);
  token.secret = read_key<TokenSecret>(r);
  token.expiry_seconds = r.u64le();
  const std::size_t hubs = r.u8();
  if (!role || hubs == 0 || hubs > kTokenHubsMax) return Fail(TokenError::kMalformed);
  token.role = *role;
  for (std::size_t i = 0; i < hubs; ++i) {
    if (!read_hub(r, token.hubs.emplace_back())) return Fail(TokenError::kMalformed);
  }
  token.records = to_vector(read_blob16(r));
  if (!r.finished()) return Fail(TokenError::kMalformed);
  return token;
}

bool within_limits(const Token& token) {
  if (token.hubs.empty() || token.hubs.size() > kTokenHubsMax) return false;
  return std::ranges::all_of(token.hubs, [](const TokenHub& hub) {
    return !hub.endpoints.empty() && hub.endpoints.size() <= kTokenEndpointsMax &&
           std::ranges::all_of(hub.endpoints, is_host_port);
  });
}

void encode_body(const Token& token, Writer& w) {
  w.u8(kTokenVersion)
      .u8(token.is_ephemeral ? kEphemeralKind : static_cast<std::uint8_t>(token.role));
  w.put(token.network.bytes());
  w.put(token.secret.bytes()).u64le(token.expiry_seconds);
  w.u8(static_cast<std::uint8_t>(token.hubs.size()));
  for (const TokenHub& hub : token.hubs) {
    w.put(hub.session.bytes()).u8(static_cast<std::uint8_t>(hub.endpoints.size()));
    for (const std::string& endpoint : hub.endpoints) write_text8(w, endpoint);
  }
  write_blob16(w, token.records);
}

}  // namespace

Result<Token, TokenError> parse_token(std::string_view text) {
  // Mail clients wrap and quote a token, and editors encode it. The checksum detects real damage.
  SecretBuffer kept{ByteVector(text.size())};
  const auto end = std::ranges::copy_if(bytes_of(text), kept.bytes().begin(), [](std::byte b) {
                     const char c = static_cast<char>(b);
                     return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                            (c >= '0' && c <= '9') || c == '-' || c == '_';
                   }).out;
  text = as_string_view(ConstBytes(kept.bytes().begin(), end));
  text.remove_prefix(std::min(text.find(kTokenPrefix), text.size()));
  if (text.empty() || text.size() > kTokenTextBytesMax) return Fail(TokenError::kMalformed);
  text.remove_prefix(kTokenPrefix.size());
  auto decoded = crypto::from_base64(text, crypto::Base64::kUrlSafe);
  if (!decoded) {
    // Truncation can leave a partial Base64 group. If the rest decodes, report truncation rather
    // than a malformed token.
    decoded = crypto::from_base64(text.substr(0, text.size() / 4 * 4), crypto::Base64::kUrlSafe);
    return Fail(decoded ? TokenError::kChecksum : TokenError::kMalformed);
  }
  SecretBuffer binary(*std::move(decoded));
  const Bytes bytes = binary.bytes();
  if (bytes.empty()) return Fail(TokenError::kChecksum);
  if (bytes[0] == std::byte{0}) return Fail(TokenError::kMalformed);  // never a version
  if (std::to_integer<std::uint8_t>(bytes[0]) != kTokenVersion) return Fail(TokenError::kVersion);
  if (bytes.size() <= kChecksumBytes) return Fail(TokenError::kChecksum);
  const Bytes body = bytes.first(bytes.size() - kChecksumBytes);
  const auto expected = checksum(body);
  if (!equal(bytes.last(kChecksumBytes), ConstBytes(expected).first(kChecksumBytes))) {
    return Fail(TokenError::kChecksum);
  }
  return parse_body(body);
}

std::string encode_token(const Token& token) {
  if (!within_limits(token)) return {};
  SecretBuffer buffer{ByteVector(kBinaryBytesMax)};
  Writer w(buffer.bytes());
  encode_body(token, w);
  if (!w.ok()) return {};
  w.put(ConstBytes(checksum(w.written())).first(kChecksumBytes));
  if (!w.ok()) return {};
  std::string text(kTokenPrefix);
  text += crypto::to_base64(w.written(), crypto::Base64::kUrlSafe);
  return text.size() <= kTokenTextBytesMax ? text : std::string();
}

}  // namespace ginnel::wire

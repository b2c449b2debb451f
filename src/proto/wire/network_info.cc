#include "proto/wire/network_info.h"

#include "crypto/sign.h"
#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

constexpr std::size_t kRelayFlag = 0x80;

bool is_valid_candidate_kind(std::uint8_t kind) { return kind >= 1 && kind <= 3; }

ByteVector signing_input(const NetworkInfo& info, const crypto::NetworkPublic& network) {
  return make_signing_input("ginnel info v1", {network.bytes(), unsigned_bytes(info)});
}

}  // namespace

Result<NetworkInfo, Drop> parse_network_info(ConstBytes bytes) {
  Reader r(bytes);
  NetworkInfo info;
  info.epoch = r.u64le();
  info.sequence = r.u32le();
  const std::size_t field = r.u8(), count = field & ~kRelayFlag;
  info.is_relay = field != count;
  if (count > kCandidatesMax) return parse_error(r, Drop::kTooMany);
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint8_t kind = r.u8();
    const auto endpoint = read_compact_endpoint(r);
    if (!is_valid_candidate_kind(kind) || !endpoint) return parse_error(r);
    info.candidates.push_back({static_cast<CandidateKind>(kind), *endpoint});
  }
  info.signature = read_key<crypto::Signature>(r);
  return finish(r, std::move(info));
}

void encode_unsigned(const NetworkInfo& info, Writer& w) {
  if (info.candidates.size() > kCandidatesMax) return fail(w);
  w.u64le(info.epoch).u32le(info.sequence);
  w.u8(static_cast<std::uint8_t>(info.candidates.size() | (info.is_relay ? kRelayFlag : 0)));
  for (const Candidate& candidate : info.candidates) {
    w.u8(static_cast<std::uint8_t>(candidate.kind));
    write_compact_endpoint(w, candidate.endpoint);
  }
}

void encode(const NetworkInfo& info, Writer& w) {
  encode_unsigned(info, w);
  w.put(info.signature.bytes());
}

void sign_network_info(NetworkInfo& info, const crypto::IdentitySecret& identity,
                       const crypto::NetworkPublic& network) {
  info.signature = crypto::sign(identity, signing_input(info, network));
}

bool verify_network_info(const NetworkInfo& info, const crypto::IdentityPublic& identity,
                         const crypto::NetworkPublic& network) {
  return crypto::verify(identity, signing_input(info, network), info.signature);
}

}  // namespace ginnel::wire

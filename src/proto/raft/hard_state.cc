#include "proto/raft/hard_state.h"

#include "crypto/hash.h"
#include "proto/wire/fields.h"

namespace ginnel::raft {

constexpr std::size_t kChecksumBytes = sizeof(crypto::Digest);

ByteVector HardState::write() const {
  ByteVector out(kChecksumBytes + 1 + 8 + wire::kIdBytes + 2 + QuorumCertificate::kBytesMax);
  Writer w(Bytes(out).subspan(kChecksumBytes));
  w.u8(is_admitted ? 1 : 0).u64le(term);
  wire::write_id(w, vote);
  w.u16le(static_cast<std::uint16_t>(election_timeout / 1ms));
  encode(certificate, w);
  std::ranges::copy(crypto::blake2s_256({w.written()}), out.begin());
  out.resize(kChecksumBytes + w.size());
  return out;
}

std::optional<HardState> HardState::read(ConstBytes saved) {
  Reader r(saved);
  const ConstBytes checksum = r.take(kChecksumBytes);
  HardState out{r.u8() == 1, r.u64le(), wire::read_id(r).value_or(Id()),
                std::chrono::milliseconds(r.u16le()), read_quorum_certificate(r)};
  const bool is_valid = r.finished() && out.certificate.generation.contains(out.term) &&
                        equal(checksum, crypto::blake2s_256({saved.subspan(kChecksumBytes)}));
  return is_valid ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace ginnel::raft

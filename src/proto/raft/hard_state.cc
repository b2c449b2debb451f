#include "proto/raft/hard_state.h"

#include "crypto/hash.h"
#include "proto/records/codec.h"

namespace ginnel::raft {

ByteVector HardState::write() const {
  ByteVector out = records::encode(*this);
  const crypto::Digest checksum = crypto::blake2s_256({out});
  out.insert(out.begin(), checksum.begin(), checksum.end());
  return out;
}

std::optional<HardState> HardState::read(ConstBytes saved) {
  Reader r(saved);
  const ConstBytes checksum = r.take(sizeof(crypto::Digest));
  const ConstBytes body = r.take(r.remaining());
  if (!equal(checksum, crypto::blake2s_256({body}))) return std::nullopt;
  return records::decode<HardState>(body, [](const HardState& x) {
    return is_well_formed(x.certificate) && x.certificate.generation.contains(x.term);
  });
}

}  // namespace ginnel::raft

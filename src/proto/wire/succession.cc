#include "proto/wire/succession.h"

#include "crypto/sign.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

ByteVector succession_signing_input(const std::vector<Id>& predecessors,
                                    const crypto::IdentityPublic& successor,
                                    const crypto::NetworkPublic& network) {
  ByteVector ids(predecessors.size() * kIdBytes);
  Writer w(ids);
  for (const Id& id : predecessors) write_id(w, id);
  return make_signing_input("ginnel succession v1", {network.bytes(), successor.bytes(), ids});
}

}  // namespace

Succession sign_succession(std::vector<Id> predecessors, const crypto::IdentityPublic& successor,
                           const crypto::NetworkSecret& network_key) {
  while (predecessors.size() > Succession::kPredecessorsMax)
    predecessors.erase(predecessors.begin() + 1);
  const ByteVector input =
      succession_signing_input(predecessors, successor, crypto::derive_public_key(network_key));
  return {std::move(predecessors), crypto::sign(network_key, input)};
}

bool verify_succession(const Succession& succession, const crypto::IdentityPublic& successor,
                       const crypto::NetworkPublic& network) {
  const ByteVector input = succession_signing_input(succession.predecessors, successor, network);
  return crypto::verify(network, input, succession.signature);
}

std::optional<Succession> read_succession(Reader& r) {
  const std::size_t count = r.u8();
  if (count == 0 || count > Succession::kPredecessorsMax) return std::nullopt;
  Succession out;
  for (std::size_t i = 0; i < count; ++i) {
    const auto id = read_id(r);
    if (!id || id->is_hub()) return std::nullopt;
    out.predecessors.push_back(*id);
  }
  out.signature = read_key<crypto::Signature>(r);
  return out;
}

void write_succession(Writer& w, const Succession& succession) {
  w.u8(static_cast<std::uint8_t>(succession.predecessors.size()));
  for (const Id& id : succession.predecessors) write_id(w, id);
  w.put(succession.signature.bytes());
}

}  // namespace ginnel::wire

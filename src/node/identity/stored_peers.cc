#include "node/identity/stored_peers.h"

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::node {
namespace {

constexpr std::uint8_t kStoredPeersVersion = 1;

}  // namespace

ByteVector write_stored_peers(const std::vector<StoredPeer>& peers) {
  ByteVector out{std::byte{kStoredPeersVersion}};
  for (const StoredPeer& peer : peers) {
    std::array<std::byte, 53> fixed{};
    Writer w(fixed);
    w.put(peer.key.bytes()).array(peer.endpoint.address.bytes).u16be(peer.endpoint.port);
    w.u8(peer.is_relay).u16le(static_cast<std::uint16_t>(peer.chain.size()));
    out.insert(out.end(), fixed.begin(), fixed.end());
    out.insert(out.end(), peer.chain.begin(), peer.chain.end());
  }
  return out;
}

std::vector<StoredPeer> parse_stored_peers(ConstBytes stored) {
  std::vector<StoredPeer> out;
  Reader r(stored);
  if (stored.empty() || r.u8() != kStoredPeersVersion) return out;
  while (r.ok() && r.remaining() > 0) {
    const auto key = crypto::SessionPublic::from(r.take(crypto::kKeyBytes));
    const Address address{r.array<16>()};
    const std::uint16_t port = r.u16be();
    const bool is_relay = r.u8() != 0;
    const ConstBytes chain = r.take(r.u16le());
    if (r.ok() && key && port != 0)
      out.push_back({*key, {address, port}, SharedBytes(chain), is_relay});
  }
  return out;
}

}  // namespace ginnel::node

// Fuzzes the receive path with raw datagram batches, then with the same bytes encrypted under a
// valid session. TUN writes must stay within bounds.
//
// Input: segment size (u8, 0 for a single datagram), then the payload.
#include "base/assert.h"
#include "dataplane/receiver.h"
#include "dataplane/testing/table_contents.h"

namespace {

using namespace ginnel;
using namespace ginnel::dataplane;

struct Harness {
  Harness() : receiver(&shared_relay), out({.tcp = true, .udp = true}) {
    Rng rng = Rng::from_seed(1);
    const auto key = crypto::SymmetricKey::generate(rng);
    pair = std::make_unique<wireguard::KeyPair>(
        wireguard::TransportKeys{key.clone(), key.clone()},
        wireguard::KeyPair::Init{.local_index = wireguard::ReceiverIndex(1),
                                 .remote_index = wireguard::ReceiverIndex(1),
                                 .reject_after_time = 180s,
                                 .reject_after_messages = ~std::uint64_t{0},
                                 .activity = std::make_shared<wireguard::Activity>()});
    TableContents contents;
    Destination& to = contents.destinations.emplace_back();
    to.key_pair = pair.get();
    contents.routes = {{*Prefix::parse("0.0.0.0/0"), 0}, {*Prefix::parse("::/0"), 0}};
    Origin& from = contents.origins.emplace_back();
    from.key_pair = pair.get();
    from.ip_allowed = true;
    contents.relay_registrations = {{relay::Index(1), {}, PathId(16)}};
    table = std::make_unique<ForwardingTable>(contents.build());
    for (std::uint32_t i = 1; i <= 2; ++i) {
      RelayChange add;
      add.attachment.index = relay::Index(i);
      shared_relay.apply(add);
    }
  }
  void receive(Bytes bytes, std::size_t segment_size) {
    const ReceivedBatch batch{{}, {}, bytes, segment_size};
    for (std::size_t offset = 0; offset < bytes.size();) {
      const std::size_t n = receiver.handle({}, *table, batch, offset, out);
      GINNEL_ASSERT(n > 0);
      offset += n;
      for (std::size_t i = 0, writes = out.tun.finish(); i < writes; ++i) {
        std::size_t size = 0;
        for (const ConstBytes part : out.tun.parts(i)) size += part.size();
        GINNEL_ASSERT(size <= kVnetHeaderBytes + 65'535);
      }
      out.clear();
    }
  }

  std::unique_ptr<wireguard::KeyPair> pair;
  std::unique_ptr<ForwardingTable> table;
  SharedRelay shared_relay{4};
  Receiver receiver;
  ReceiveOutput out;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 1 || size > 8192) return 0;
  static Harness harness;
  const std::size_t segment_size = data[0];
  const ConstBytes input = std::as_bytes(std::span(data + 1, size - 1));
  ByteVector raw = to_vector(input);
  harness.receive(raw, segment_size);
  // Add a valid relay tag, which mutation alone would not produce.
  if (const auto header = relay::parse_header(input)) {
    raw = to_vector(input);
    relay::write_header(*header, {}, raw);
    harness.receive(raw, 0);
  }

  ByteVector sealed;
  const std::size_t chunk_size = segment_size == 0 ? input.size() : segment_size;
  for (std::size_t offset = 0; offset < input.size(); offset += chunk_size) {
    const ConstBytes plaintext = input.subspan(offset, std::min(chunk_size, input.size() - offset));
    const std::size_t begin = sealed.size();
    sealed.resize(begin + plaintext.size() + wireguard::kDataOverheadBytes);
    harness.pair->seal(wireguard::Sender::kControl, *harness.pair->reserve(1), plaintext,
                       Bytes(sealed).subspan(begin));
  }
  harness.receive(sealed, chunk_size + wireguard::kDataOverheadBytes);
  return 0;
}

// Message framing: label, encryption, checksum and compression.
//
//   datagram: label | ver nonce sealed tag | 0c crc | 09 compressed | 07 compound | message
//   stream:   label | 0a length ver nonce sealed tag     | 09 compressed         | message
//
//   Framer framer(options);
//   framer.seal_datagram(message, {.crc = true}, rng, out);
//   auto message = framer.open_datagram(datagram, scratch);
//   Unpacker(visitor).unpack(*message);   // expands compound and compressed messages
//
// Not thread-safe.
#pragma once
#include "proto/swim/key_ring.h"
#include "proto/swim/push_pull_wire.h"

namespace ginnel::swim {

struct FrameOptions {
  std::string label;  // optional; at most 255 bytes
  // To encrypt a running cluster, step through (false, false), (false, true) and (true, true).
  bool verify_incoming = true;  // reject plaintext if keys are installed
  bool verify_outgoing = true;  // encrypt if keys are installed
  bool compress = true;
  bool accept_compressed = true;
};

class Framer {
 public:
  struct SealOptions {
    bool crc = false;                     // requires p_max >= 5 at the receiver
    std::uint8_t encryption_version = 1;  // 0 for members on protocol 1
  };
  // Only the dialer of a stream sends a label header.
  enum class Side { kDialer, kListener };

  explicit Framer(FrameOptions options) : options_(std::move(options)) {}

  const FrameOptions& options() const { return options_; }
  KeyRing& keys() { return keys_; }
  const KeyRing& keys() const { return keys_; }
  void set_verify(bool incoming, bool outgoing);

  std::size_t datagram_overhead_bytes() const;
  // Appends the datagram to `out`. `message` starts with its type byte.
  void seal_datagram(ConstBytes message, const SealOptions& seal_options, Rng& rng,
                     ByteVector& out);
  // Returns the inner message, starting with its type byte, as a view into `datagram` or `scratch`.
  Result<ConstBytes, Drop> open_datagram(ConstBytes datagram, ByteVector& scratch);

  // Appends the framed message to `out`.
  void seal_stream(ConstBytes message, Side side, std::uint8_t encryption_version, Rng& rng,
                   ByteVector& out);
  // Returns the size of the label header, or nullopt if it is incomplete. Fails with kWrongLabel.
  Result<std::optional<std::size_t>, Drop> label_bytes(ConstBytes stream) const;
  // `frame` must be a complete encrypted frame, including its 5-byte header.
  Result<ConstBytes, Drop> open_stream(ConstBytes frame, ByteVector& scratch);

 private:
  ConstBytes label() const { return bytes_of(options_.label); }
  bool encrypts() const { return !keys_.empty() && options_.verify_outgoing; }
  Result<ConstBytes, Drop> decrypt(ConstBytes datagram, ByteVector& scratch);

  FrameOptions options_;
  KeyRing keys_;
};

inline constexpr std::size_t kStreamHeaderBytes = 5;  // 0a and the length, u32be

// Appends `message` as a compressed message: 09 {Algo, Buf}.
void write_compressed(ConstBytes message, ByteVector& out);
// `body` excludes the type byte.
Result<ByteVector, Drop> parse_compressed(ConstBytes body, std::size_t plain_bytes_max);

}  // namespace ginnel::swim

// FEC for the short flights of byte streams (docs/protocol.md section 9.1). A loss in a short
// flight delays its end by a whole RTT, so a few repair segments follow it.
//
//   if (fec.protect(now, policy, stream, segment)) ... send it with frg = kProtectedFrg ...
//   if (there is nothing else to send) fec.write_repair(out);
//
//   fec.handle_segment(now, segment);  // each PUSH, including repairs
//   while (const auto recovered = fec.poll_recovered(segment)) ...
//
// The code is that of link repair. Its symbols are a stream's segments, each after its length.
#pragma once
#include <map>

#include "node/channels/kcp_send_stream.h"
#include "proto/tunnel_arq/fec_codec.h"

namespace ginnel::node {

// Values of `frg` in a PUSH, which stream mode leaves unused.
inline constexpr std::uint8_t kProtectedFrg = 1;  // the receiver keeps a copy for decoding
inline constexpr std::uint8_t kRepairFrg = 2;

class TailFec {
 public:
  // Per peer and direction. Further streams rely on retransmission.
  static constexpr std::size_t kStreamsMax = 8;
  // For a smaller flight, a single repair would exceed the default overhead limit.
  static constexpr std::size_t kFlightBytesMin = std::size_t{6} << 10;
  // A larger flight takes several RTTs anyway, and one repair cannot cover more segments.
  static constexpr std::size_t kFlightBytesMax = std::size_t{256} << 10;
  static constexpr std::uint32_t kFlightSegmentsMax = 240;
  // The most memory that an encoder or a decoder can take.
  static constexpr std::size_t kCodecBytes = std::size_t{576} << 10;

  // `budget` must outlive this object.
  explicit TailFec(WindowBudget& budget) : budget_(budget) {}

  // Whether a flight that is worth protecting can begin with this PUSH of a byte stream.
  static bool can_start_flight(const KcpSendStream& stream, const kcp::Segment& segment);
  // Call for each PUSH of a byte stream, with its payload. Returns true if repairs will cover it.
  bool protect(Instant now, const TailFecPolicy& policy, const KcpSendStream& stream,
               const kcp::Segment& segment);
  // Writes a repair segment, and returns false if none is due or it does not fit.
  bool write_repair(Writer& out);
  void forget_outgoing(std::uint32_t stream) { encoders_.erase(stream); }

  void handle_segment(Instant now, const kcp::Segment& segment);
  // Returns a segment that `handled` has made decodable. It is valid until the next call.
  std::optional<kcp::Segment> poll_recovered(const kcp::Segment& handled);
  void forget_incoming(std::uint32_t stream) { decoders_.erase(stream); }

  std::optional<Instant> next_timeout() const;
  void handle_timeout(Instant now);
  bool is_empty() const { return encoders_.empty() && decoders_.empty(); }

 private:
  struct Codec {
    explicit Codec(WindowBudget& budget) : grant(&budget) { grant.set(kCodecBytes); }
    WindowGrant grant;
    Instant expires_at;
  };
  struct Encoder : Codec {
    using Codec::Codec;
    tunnel_arq::FecEncoder code;
    kcp::Sn last;
    std::uint32_t segments = 0;
    std::size_t segment_bytes_max = 0;
    std::uint32_t repairs_due = 0;  // including those sent
    std::uint32_t repairs_sent = 0;
  };
  struct Decoder : Codec {
    explicit Decoder(WindowBudget& budget);
    tunnel_arq::FecDecoder code;
  };

  bool can_add(std::size_t codecs) const;

  WindowBudget& budget_;
  std::map<std::uint32_t, Encoder> encoders_;  // by stream
  std::map<std::uint32_t, Decoder> decoders_;
};

}  // namespace ginnel::node

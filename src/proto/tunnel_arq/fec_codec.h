// Sliding-window FEC: a random linear code over GF(256), as in RFC 8681. Each repair packet is a
// linear combination of a flow's recent packets, and N repair packets recover N losses without a
// round trip.
//
//   FecEncoder encoder;                          // one per flow
//   encoder.add(seq, packet);                    // on each first transmission
//   size = encoder.write(number, flow, incarnation, out);
//
//   FecDecoder decoder;
//   decoder.add(seq, packet);                    // on each received packet
//   decoder.add_repair(frame);
//   while (const auto source = decoder.poll()) ...   // recovered packets
//
// Repair frame:
//
//   0  number u32   see frame.h
//   4  flow u16     bits 14 and 15 are set (Ordering::kFec)
//   6  last u24     sequence number of the newest source packet
//   9  count u8     number of source packets; at most 240
//  10  sum          shorter packets are zero-padded
#pragma once
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/instant.h"
#include "proto/tunnel_arq/frame.h"

namespace ginnel::tunnel_arq {

struct SourcePacket {
  std::uint32_t seq = 0;
  ConstBytes packet;
};

// The recent source symbols of a flow.
class SourceWindow {
 public:
  static constexpr std::size_t kCapacity = 256;
  static constexpr std::size_t kBytesMax = 1520;

  void add(std::uint32_t seq, ConstBytes packet);
  // Returns an empty span if absent.
  ConstBytes symbol(std::uint32_t seq) const;

 private:
  struct Symbol {
    std::uint32_t seq = UINT32_MAX;
    ByteVector bytes;
  };
  std::vector<Symbol> symbols_;  // allocated lazily, since the peer controls usage
};

class FecEncoder {
 public:
  void add(std::uint32_t seq, ConstBytes packet);
  // Returns the size, or 0 if `out` is too small.
  std::size_t write(std::uint32_t number, std::uint16_t flow, std::uint8_t incarnation, Bytes out);
  std::size_t unprotected() const { return unprotected_; }  // packets since the last write()

 private:
  SourceWindow window_;
  std::uint32_t last_ = 0;
  std::size_t count_ = 0;
  std::size_t unprotected_ = 0;
};

class FecDecoder {
 public:
  // Returns the size of a recovered packet without its padding, or 0 if it is invalid.
  using SizeOf = std::size_t (*)(ConstBytes padded);

  FecDecoder();  // for IP packets
  explicit FecDecoder(SizeOf size_of) : size_of_(size_of) {}

  void add(std::uint32_t seq, ConstBytes packet);
  // `frame` must have Ordering::kFec. Malformed frames are ignored.
  void add_repair(const Frame& frame);
  // Returns a recovered packet, valid until the next call.
  std::optional<SourcePacket> poll();
  // Total work in steps of about 10 ns.
  std::int64_t work() const { return work_; }

  // Decoding work is limited in proportion to the bytes received, so that tiny packets cannot
  // saturate a core. Packets that go undecoded are retransmitted.
  static constexpr std::int64_t kWorkPerByte = 2;
  static constexpr std::int64_t kWorkBurst = 100'000;

 private:
  static constexpr std::size_t kRowsMax = 48;  // the oldest is evicted
  struct Term {
    std::uint32_t seq = 0;
    std::uint8_t coefficient = 0;
  };
  // A linear combination of missing packets. The first term is the pivot: its coefficient is 1 and
  // it occurs in no other row.
  struct Equation {
    std::vector<Term> unknowns;
    ByteVector sum;
  };
  void add_work_credit(std::size_t bytes);
  void update_newest(std::uint32_t seq);
  void insert(Equation row);
  void solve();

  SizeOf size_of_;
  SourceWindow window_;
  std::optional<std::uint32_t> newest_;
  std::int64_t work_ = 0;
  std::int64_t work_limit_ = kWorkBurst / 4;
  std::vector<Equation> rows_;
  std::vector<std::uint32_t> recovered_;
};

}  // namespace ginnel::tunnel_arq

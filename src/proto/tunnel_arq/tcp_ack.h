// Parses pure TCP ACKs for ACK thinning.
#pragma once
#include <algorithm>
#include <array>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"
#include "proto/recovery/tunables.h"

namespace ginnel::tunnel_arq {

class TcpAck {
 public:
  // `tcp` is the header including options. Returns nullopt if it is malformed, or carries
  // information that later ACKs do not repeat, such as a D-SACK (RFC 2883).
  static std::optional<TcpAck> parse(ConstBytes tcp);

  // Whether this ACK makes `earlier`, from the same connection, redundant.
  bool supersedes(const TcpAck& earlier) const;

 private:
  // A half-open range (RFC 2018).
  struct SackBlock {
    std::uint32_t left_edge = 0;
    std::uint32_t right_edge = 0;
  };
  bool parse_options(ConstBytes options);
  bool parse_sack_blocks(ConstBytes blocks);
  bool covers(SackBlock block) const;

  std::uint32_t ack_number_ = 0;
  std::uint16_t flags_ = 0;  // excludes the data offset
  std::array<SackBlock, 4> blocks_{};
  std::size_t block_count_ = 0;
};

// TCP acknowledges every second segment. One ACK per interval conveys the same in a tenth of the
// bytes.
inline Nanoseconds ack_thinning_interval(Nanoseconds rtt) {
  return std::clamp<Nanoseconds>(rtt / 10, kTunables.queue.ack_thinning_min,
                                 kTunables.queue.ack_thinning_max);
}

}  // namespace ginnel::tunnel_arq

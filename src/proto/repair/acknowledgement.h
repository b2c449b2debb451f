// What a TCP packet without data says, and which earlier ones say nothing beyond that.
//
// Never allocates.
#pragma once
#include <algorithm>
#include <array>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel::repair {

class Acknowledgement {
 public:
  // `tcp`: the header with its options (InnerPacket::ack). nullopt: it says something that no later
  // one repeats, such as that a packet came twice (RFC 2883).
  static std::optional<Acknowledgement> parse(ConstBytes tcp);

  // Whoever gets this one has no use for `earlier`, which is of the same connection.
  bool says_more_than(const Acknowledgement& earlier) const;

 private:
  // Packets behind a hole (RFC 2018), from `first` to before `last`.
  struct Block {
    std::uint32_t first = 0;
    std::uint32_t last = 0;
  };
  bool parse_options(ConstBytes options);
  bool add_blocks(ConstBytes blocks);
  bool covers(Block block) const;

  std::uint32_t next_ = 0;   // all before it are there
  std::uint16_t flags_ = 0;  // and the size of the header
  std::array<Block, 4> blocks_{};
  std::size_t blocks_used_ = 0;
};

// TCP answers every second packet. One answer in this time says as much, for a tenth of the bytes.
inline Nanoseconds ack_gap(Nanoseconds round_trip) {
  return std::clamp<Nanoseconds>(round_trip / 10, 4ms, 16ms);
}

}  // namespace ginnel::repair

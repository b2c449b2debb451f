// ACK frame wire format.
//
//    0  largest_acked u32   low 32 bits of the packet number
//    4  ack_delay u16       in units of 32 us, saturating
//    6  range_count u8      1 to 32
//    7  ranges              length - 1, then gap - 1 (omitted for the last range)
//    .  feedback_count u8   at most 32
//    .  feedback            opaque u32 values (PathTransport::send_feedback)
//
// Lengths and gaps are varints: one byte below 128; otherwise the low seven bits with the high bit
// set, then the next eight bits. Only the shortest encoding is valid.
#pragma once
#include <ginnel/result.h>

#include <array>

#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel::recovery {

enum class Drop : std::uint8_t {
  kMalformed,    // wrong length or non-canonical encoding
  kAckOfUnsent,  // the packet number is unsent or too old
};

struct AckFrame {
  static constexpr std::size_t kRangesMax = 32;            // earlier frames covered older ranges
  static constexpr std::uint32_t kRangeLengthMax = 32768;  // a longer range or gap ends the frame
  static constexpr std::size_t kFeedbackMax = 32;
  static constexpr std::size_t kBytesMax = 8 + 4 * kRangesMax + 4 * kFeedbackMax;
  static constexpr Nanoseconds kAckDelayUnit{32'000};

  struct Range {
    std::uint32_t length = 1;  // acknowledged packets, counting down
    std::uint32_t gap = 1;     // missing packets below the range; unused in the last
  };

  std::uint32_t largest_acked = 0;
  std::uint16_t ack_delay = 0;
  std::uint8_t range_count = 1;
  std::array<Range, kRangesMax> ranges{};
  std::uint8_t feedback_count = 0;
  std::array<std::uint32_t, kFeedbackMax> feedback{};

  static Result<AckFrame, Drop> parse(ConstBytes body);
  // Returns the size, or 0 if `out` is too small.
  std::size_t write(Bytes out) const;
};

}  // namespace ginnel::recovery

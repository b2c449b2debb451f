// The receiving end: which numbered packets arrived, and when to say so.
//
//   Arrivals arrivals;
//   arrivals.add(now, number);                    // of each numbered packet
//   if (arrivals.next_receipt() <= now) size = arrivals.write_receipt(now, out);
//
// Remembers the last 32 runs of numbers, and tells each one ten times. Never allocates.
#pragma once
#include <array>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"
#include "proto/pace/number.h"
#include "proto/pace/receipt.h"

namespace ginnel::pace {

class Arrivals {
 public:
  // A receipt speaks for all that arrived meanwhile: that saves packets the other way.
  static constexpr Nanoseconds kHeldBack = 4ms;

  // Nothing is under way for so many packets.
  static constexpr Number kForgotten = 1 << 20;

  // `wire`: the number as the packet has it. False: it has come before.
  bool add(Instant now, std::uint32_t wire);

  // Goes with the next receipts.
  void add_note(std::uint32_t note);

  // When write_receipt() is due; nullopt: nothing new has arrived.
  std::optional<Instant> next_receipt() const { return due_; }
  // The bytes written; 0: nothing to say, or no room. Receipt::kBytesMax are always enough.
  std::size_t write_receipt(Instant now, Bytes out);

 private:
  static constexpr int kRunSaid = 10;  // in so many receipts after it has last grown
  struct Run {
    Number first = 0;
    Number last = 0;
    int receipts = kRunSaid;  // that still say it
  };
  bool insert(Number number);
  void erase(std::size_t at);

  static constexpr int kSaid = 3;  // in so many receipts: some are lost
  struct Note {
    std::uint32_t text = 0;
    int receipts = 0;  // that still say it
  };
  void write_notes(Receipt& receipt);

  std::array<Note, Receipt::kNotesMax> notes_{};
  std::size_t notes_at_ = 0;
  std::array<Run, Receipt::kRunsMax> runs_{};  // the newest first; apart from each other
  std::size_t used_ = 0;
  Instant newest_at_{};
  std::optional<Instant> due_;
};

}  // namespace ginnel::pace

// On a very narrow path the copies of small packets can cause the loss that calls for them, and so
// never end. Where much is lost for some time, this leaves them out for a moment. If far less is
// lost then, they stay out.
//
// Pure; never allocates.
#pragma once
#include "proto/pace/figures.h"

namespace ginnel::repair {

class CopyHarm {
 public:
  // Often, while packets are sent.
  void look(Instant now, const pace::Figures& path);
  bool forbids_copies() const { return stage_ >= Stage::kEbbing; }

 private:
  enum class Stage : std::uint8_t {
    kWatching,
    kSuspecting,  // one batch has lost much; that may have been an outage
    kEbbing,      // no copies, but their losses are still reported
    kTesting,
    kHarmful,
  };
  Stage after_batch(Instant now, double loss);

  Stage stage_ = Stage::kWatching;
  Instant since_{};  // the batch began then, at these counts
  std::uint64_t sent_ = 0;
  std::uint64_t lost_ = 0;
  double loss_with_ = 0;  // copies
  Instant until_{};       // the result of the last test holds
  Nanoseconds pause_{0};  // after the last test that found no harm
};

}  // namespace ginnel::repair

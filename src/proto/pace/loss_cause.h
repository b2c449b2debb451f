// Does loss depend on how fast we send? Two links lose 4 %: one of them at any rate, since it is
// bad, and the other one since it carries no more (a policer, a hub's quota, a buffer without
// room). Only on the second one it helps to send less. So while more than 1.5 % is lost, we send
// slower now and then for a moment, and compare.
//
//   kWatch -> kLower   1.5 % of a batch was lost
//   kLower -> kWait    as many packets were sent slower
//   kWait  -> kWatch   their outcomes are known
//
// If the slower ones lost less, the rate gets a ceiling: what arrived. It is lifted after 4 s, or
// later if it was found before, and is back as soon as that loses a few packets. If the slower ones
// still lost some, the path may have no sharp limit but lose more the more it carries (a shared
// satellite beam). Then the ceiling follows the loss, and keeps it a little below 2 %.
//
// Never allocates.
#pragma once
#include <cstdint>
#include <optional>

#include "base/instant.h"
#include "proto/pace/least_loss.h"

namespace ginnel::pace {

class LossCause {
 public:
  // Who loses so much sends far too fast, or the link is hardly worth its name.
  static constexpr double kLossSteep = 0.25;

  // For the packet that is sent now; note() gets it back. `is_steady`: the sender keeps one speed.
  std::uint8_t mark(bool is_steady);
  // `follows_lost`: the packet before it was lost, too.
  void note(std::uint8_t mark, bool is_lost, bool follows_lost);
  // After each receipt. `rate`: that of sending; `may_be_of_others`: they may cause the losses,
  // so nothing is tested.
  void steer(Instant now, double rate, Nanoseconds round_trip, bool may_be_of_others);
  // Gives up a test that runs, and counts anew.
  void watch(Instant now);
  // After each receipt too: see LeastLoss.
  void look(Instant now, Nanoseconds round_trip, bool may_overflow);
  // The rate at which packets arrived lately; 0: there was too little to send.
  void note_arrived(double rate) { arrived_ = rate; }
  // The rate at which packets left in the last round trip, pauses included.
  void note_sent(double rate) { sent_.sum += rate, ++sent_.count; }

  bool was_our_doing() const { return is_confirmed_ || ceiling_; }
  bool is_running() const { return stage_ != Stage::kWatch; }
  // The share that was lost lately, for whatever reason.
  double lately() const { return lately_; }
  // That is far more than the link is known to lose: a higher rate should wait for a test.
  bool has_risen() const;
  // A quarter is lost, and for longer than a radio link fades.
  bool stays_steep(Instant now) const;
  // What to multiply the rate with.
  double gain() const { return stage_ == Stage::kLower ? lower_gain_ * used_ : 1; }
  // The share that is lost whatever we do: 0 to kLinkLossMax.
  double link_loss() const;
  // The least that was lost lately, while no queue was full; 0 if that is not known.
  double least() const { return least_.share(); }
  // Bytes per second; nullopt: none is known.
  std::optional<double> ceiling() const { return ceiling_; }

 private:
  enum class Stage : std::uint8_t { kWatch, kLower, kWait };
  static constexpr double kLinkLossMax = 0.4;

  struct Tally {
    std::uint32_t sent = 0;
    std::uint32_t packets = 0;  // with an outcome
    std::uint32_t lost = 0;
    std::uint32_t bursts = 0;  // a row of lost packets is one
    double share() const { return packets == 0 ? 0 : static_cast<double>(lost) / packets; }
    bool is_outage() const;
    void add(const Tally& more) {
      packets += more.packets, lost += more.lost, bursts += more.bursts;
    }
  };
  // Of the tests since the last one that was clear.
  struct Evidence {
    Tally usual;
    Tally lower;
    int tests = 0;
    // The slower packets lost less, by so many standard deviations of chance.
    bool shows(double sigmas) const;
  };
  void lift(Instant now);
  bool lift_has_failed(double rate) const;
  void step_back(Instant now);
  void hold(Instant now, double ceiling);
  void end_batch(Instant now, double rate);
  bool follow_slope(Instant now, double rate);
  void set_ceiling(Instant now, double usual, double lower);
  void judge(Instant now);

  Stage stage_ = Stage::kWatch;
  std::uint8_t mark_ = 1;  // of the packets that count now; 0 counts nowhere
  std::uint8_t usual_mark_ = 1;
  Tally usual_;
  Tally lower_;
  double rate_ = 0;  // before the test
  double lower_gain_ = 1;
  double used_ = 1;  // the part of `rate_` that the sender made use of
  struct {
    double sum = 0, count = 0;
    double mean_or(double rate) const { return count > 0 ? sum / count : rate; }
  } sent_;  // in this batch
  double arrived_ = 0;
  double arrived_before_ = 0;  // the test
  Instant since_{};
  Instant next_test_{};
  LeastLoss least_;
  double lately_ = 0;
  Instant mild_at_{};  // when that was last below a quarter
  Instant looked_at_{};
  double link_loss_ = 0;
  double tested_ = 0;  // by the last test
  double recent_ = 0;
  std::optional<double> ceiling_;
  Instant ceiling_until_{};
  Nanoseconds holds_{0};   // the ceiling, before it is lifted
  double limit_ = 0;       // where it was before that
  double below_lift_ = 0;  // and before the last step
  Evidence evidence_;
  bool is_slope_ = false;
  double slope_floor_ = 0;     // a lower ceiling needs another test
  Instant slope_until_{};      // and so does a later one
  int lifts_ = 0;              // of this ceiling
  int refuted_ = 0;            // how often in a row it was not our doing
  bool is_confirmed_ = false;  // by the last test it was our doing
};

}  // namespace ginnel::pace

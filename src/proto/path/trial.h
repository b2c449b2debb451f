// One end of a trial, which finds out whether an alternative path carries more than the one in use.
// The traffic stays where it is. Its sender adds trains of filler, and the receiver reports the
// rate at which they arrive (Dovrolis et al., "What do packet dispersion techniques measure?",
// 2001).
//
// 1. For a fresh port, the initiator opens a socket and has the responder open its NAT toward it.
// 2. The initiator sends START on the alternative, and echoes the cookie of the responder's READY.
// 3. A short train rules out most alternatives, including those that share the bottleneck.
// 4. Control trains on the path in use show whether that is really full. They also empty the token
//    bucket of a policer that both paths share.
// 5. A long train measures the alternative. Its first half only empties any token bucket.
//
// TCP starts slowly, so its trial leaves out step 3 and has a longer last train.
// If the direct path is down, a fresh port only has to work while the old one still does not.
// To compare costs, the initiator sends checks from both ports instead of steps 3 to 5.
// Not thread-safe. Never allocates.
#pragma once
#include "proto/path/selection.h"
#include "proto/path/wire.h"

namespace ginnel::path {

struct TrialResult {
  bool is_answered = false;
  bool is_better = false;
  int trains = 0;              // that were completed
  std::optional<double> rate;  // of the alternative, in bytes per second
};

class Trial {
 public:
  static constexpr double kGainMin = 1.2;  // over TrialPlan::rate
  // The long train is sent at this multiple of TrialPlan::rate, so no result can be higher.
  static constexpr double kLongTrainGain = 3;

  enum class State {
    kInviting,   // the peer to open a socket
    kListening,  // for START
    kMapping,    // until offer() or start()
    kOffering,
    kStarting,
    kSending,
    kReceiving,
    kCheckingOldPort,
    kComparingCosts,
    kDone,
  };
  enum class Via { kAlternative, kCurrent, kDirect };
  struct Output {
    Via via;
    TrialFrame frame;
  };

  // `state` is kInviting, kListening, kMapping or kStarting. `cookie` is random, and not zero.
  Trial(Instant now, State state, std::uint32_t id, const TrialPlan& plan, std::uint32_t cookie);

  void offer(Instant now, std::uint16_t mapped_port);
  void start(Instant now) { enter(now, State::kStarting); }
  // Call once the fresh port is known to work.
  void check_old_port(Instant now) { enter(now, State::kCheckingOldPort); }
  void abort(Instant now) { enter(now, State::kDone); }
  void handle_frame(Instant now, const TrialFrame& frame);
  // Also applies timeouts. A finished trial still answers repeated frames.
  std::optional<Output> poll(Instant now);
  std::optional<Instant> next_timeout() const;

  TrialFrame frame(TrialFrame::Step step, std::uint32_t value = 0) const;
  State state() const { return state_; }
  std::uint32_t id() const { return id_; }
  const TrialPlan& plan() const { return plan_; }
  const TrialResult& result() const { return result_; }

 private:
  enum class Train { kShort, kControl, kLong };
  struct Shape {
    int packets;
    int warm_up;  // packets that do not count
    Nanoseconds gap;
  };

  // The checks of both ports, which alternate. Enough to prove a loss of 15 %.
  static constexpr std::uint32_t kChecks = 128;

  void enter(Instant now, State state);
  Output next_check(Instant now);
  void handle_check_reply(Instant now, std::uint32_t check);
  Quality quality_of(Via port) const;
  void handle_start(Instant now, std::uint32_t cookie);
  void handle_ready(Instant now, std::uint32_t cookie);
  void handle_train(Instant now, const TrialFrame& frame);
  void start_train(Instant now);
  void finish_train(Instant now, double rate);
  Output next_in_train(Instant now);
  Shape shape() const;

  State state_;
  std::uint32_t id_, cookie_;
  TrialPlan plan_;
  TrialResult result_;
  Train train_ = Train::kShort;
  double rate_to_beat_ = kGainMin * plan_.rate;
  std::uint32_t value_ = 0;                             // of the frame that is being repeated
  int packets_ = 0;                                     // of this train, sent or received
  std::array<std::uint16_t, kChecks> check_rtts_ms_{};  // rounded up; 0 without a reply
  Instant first_check_;
  Instant first_arrival_, last_arrival_, next_send_, deadline_;
  std::optional<Output> reply_, last_report_;
};

}  // namespace ginnel::path

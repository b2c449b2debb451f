// One run of `ginnel bench PEER`: fills the path with TCP, there and back, without repair and with
// it. Where TCP does not get through the tunnel, it takes streams. The caller
// gets notes meanwhile, and the findings at the end.
//
// If it is destroyed early, everything is as it was before. Lives on the loop's thread.
#pragma once
#include "daemon/control_server/message.h"
#include "daemon/link_bench/plan.h"
#include "daemon/link_bench/steady_rate.h"
#include "daemon/link_bench/stream_load.h"
#include "daemon/link_bench/talk.h"
#include "daemon/link_bench/tcp_load.h"

namespace ginnel::runtime {

class Daemon;

namespace bench {

class Measurement {
 public:
  // The peer must do its part within this time.
  static constexpr Nanoseconds kAnswerMax = 10s;

  // In so many round trips TCP and the pace have found their rate, and it is measured for as long.
  static constexpr int kTripsUsual = 60;
  // With fewer, the findings say that the time was too short.
  static constexpr int kTripsLeast = 30;

  // `time`: of each transfer.
  Measurement(Daemon& daemon, const control_api::Responder& caller, const Id& peer,
              Nanoseconds time);
  ~Measurement();
  Measurement(const Measurement&) = delete;
  Measurement& operator=(const Measurement&) = delete;

  // True: the event is ours.
  bool handle(const node::Event& event);
  void tick(Instant now);
  bool is_over() const { return is_over_; }

 private:
  struct Sample {
    Instant at;
    std::uint64_t bytes = 0;
  };

  void hear(Instant now, const Message& message);
  void begin(Instant now);
  bool dial(std::uint16_t port);
  void handle_opened(const node::StreamOpened& opened);
  Load::Task task() const;
  void begin_second_half();
  void stop(Instant now);
  void note(Instant now, const Message& done);
  void tell_progress(Instant now) const;
  void leave(Instant now);
  void finish();
  void fail(const Error& why);

  Daemon& daemon_;
  const control_api::Responder caller_;
  const Id peer_;
  const std::string name_;
  const Nanoseconds time_;
  std::uint64_t call_ = 0;  // opens a stream: the first one to talk, later ones to measure
  std::optional<Talk> talk_;
  Plan plan_;
  Leg leg_;
  std::size_t begun_ = 0;
  bool awaits_ready_ = false;       // each transfer begins once, whatever the peer says
  std::optional<Address> address_;  // of the peer; nullopt: by stream
  Instant deadline_;
  node::LossMeter::Count before_;
  std::unique_ptr<Load> load_;
  StreamLoad* stream_load_ = nullptr;  // load_, if it is one
  std::optional<Sample> first_;
  std::optional<SteadyRate> second_half_;
  control::Losses losses_;    // of what came here meanwhile
  Nanoseconds round_trip_{};  // 0: not known
  bool is_leaving_ = false;
  bool is_over_ = false;
};

}  // namespace bench
}  // namespace ginnel::runtime

// One invocation of `ginnel bench PEER`. Saturates the path with TCP in both directions, with and
// without link repair, falling back to ginnel streams if TCP is unavailable. Sends the caller
// progress notes and then the results.
//
// Destroying it cancels the benchmark cleanly. Event loop thread only.
#pragma once
#include "daemon/link_bench/control_stream.h"
#include "daemon/link_bench/plan.h"
#include "daemon/link_bench/steady_rate.h"
#include "daemon/link_bench/stream_load.h"
#include "daemon/link_bench/tcp_load.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

namespace bench {

class Measurement {
 public:
  static constexpr Nanoseconds kResponseTimeout = 10s;

  // Default transfer duration in RTTs: half for TCP and the pacer to converge, and half to measure.
  static constexpr int kDefaultRoundTrips = 60;
  // Shorter transfers are flagged as `too_short`.
  static constexpr int kMinRoundTrips = 30;

  // `duration` is per transfer.
  Measurement(Daemon& daemon, const local_api::Responder& caller, const Id& peer,
              Nanoseconds duration);
  ~Measurement();
  Measurement(const Measurement&) = delete;
  Measurement& operator=(const Measurement&) = delete;

  // Returns true if the event was consumed.
  bool handle(const node::Event& event);
  void tick(Instant now);
  bool is_finished() const { return is_finished_; }

 private:
  struct Sample {
    Instant at;
    std::uint64_t bytes = 0;
  };

  void handle_message(Instant now, const Message& message);
  void start_next_transfer(Instant now);
  bool dial(std::uint16_t port);
  void handle_opened(const node::StreamOpened& opened);
  Load::Mode mode() const;
  void end_warmup();
  void stop(Instant now);
  void record_result(Instant now, const Message& done);
  void report_progress(Instant now) const;
  void close(Instant now);
  void finish();
  void fail(const Error& error);

  Daemon& daemon_;
  const local_api::Responder caller_;
  const Id peer_;
  const std::string name_;
  const Nanoseconds duration_;
  std::uint64_t call_ = 0;  // call ID for opening the control and data streams
  std::optional<ControlStream> control_;
  Plan plan_;
  Transfer transfer_;
  std::size_t transfers_started_ = 0;
  bool awaits_ready_ = false;       // guards against duplicate kReady
  std::optional<Address> address_;  // peer address; unset when using streams
  Instant deadline_;
  node::LossMeter::Snapshot loss_baseline_;
  std::unique_ptr<Load> load_;
  StreamLoad* stream_load_ = nullptr;  // load_, if it is a StreamLoad
  std::optional<Sample> first_;
  std::optional<SteadyRate> steady_rate_;
  wire::LossReport losses_;  // inbound
  Nanoseconds rtt_{};        // zero if unknown
  bool is_closing_ = false;
  bool is_finished_ = false;
};

}  // namespace bench
}  // namespace ginnel::daemon

// A model of a Linux TCP bulk transfer: BBR or CUBIC (RFC 9438) with HyStart, SACK with RACK-like
// loss detection (RFC 8985), a 200 ms minimum RTO with spurious-timeout undo, and delayed ACKs. One
// object implements both ends and emits IPv4 packets that the tunnel can parse.
//
//   TcpFlow flow(scheduler, {.port = 5001}, to_receiver, to_sender);
//   flow.start();
//   flow.handle_data(packet);   // at the receiver
//   flow.handle_ack(packet);    // at the sender
#pragma once
#include <deque>
#include <functional>
#include <map>

#include "base/bytes.h"
#include "sim/links/lossy_link.h"
#include "sim/links/scheduler.h"
#include "sim/links/tcp_bbr.h"

namespace ginnel::sim::links {

class TcpFlow {
 public:
  using Send = std::function<void(ConstBytes)>;
  struct Config {
    std::uint16_t port = 5001;
    std::uint32_t segment_bytes = 1340;  // MSS for an MTU of 1392
    double window_max = 4e6;             // bytes; the Linux default
    bool uses_bbr = false;
    std::uint64_t bytes = 0;   // transfer size; 0 for unlimited
    double initial_cwnd = 10;  // segments
  };

  TcpFlow(Scheduler& scheduler, Config config, Send to_receiver, Send to_sender);
  TcpFlow(const TcpFlow&) = delete;
  TcpFlow& operator=(const TcpFlow&) = delete;

  void start() { send(); }
  void handle_data(ConstBytes packet);
  void handle_ack(ConstBytes packet);

  std::uint64_t received_bytes() const { return std::uint64_t{rcv_nxt_} * config_.segment_bytes; }
  double cwnd() const { return cwnd_; }
  Nanoseconds rtt() const { return srtt_; }

  struct Counts {
    std::uint64_t cwnd_reductions = 0;
    std::uint64_t timeouts = 0;
    std::uint64_t spurious = 0;  // spurious timeouts
    std::uint64_t retransmits = 0;
    std::uint64_t duplicates = 0;
  } counts;

 private:
  enum class State : std::uint8_t { kInFlight, kSacked, kLost };
  struct Segment {
    Instant sent{};
    State state = State::kInFlight;
    bool is_retransmitted = false;
    std::uint32_t sacked_until = 0;  // lets repeated SACK blocks be skipped
    TcpBbr::Snapshot snapshot;
  };

  // The sender.
  void send(double quota = UINT32_MAX);  // segments
  void transmit(std::uint32_t index);
  void acknowledge(std::uint32_t cumulative_ack);
  void handle_sack(std::uint32_t first, std::uint32_t last);
  void mark_delivered(const Segment& segment);
  void update_rtt(Nanoseconds sample);
  void end_slow_start();
  void detect_losses();
  void enter_recovery();
  void grow_cwnd(std::uint32_t acknowledged);
  void handle_rto();
  void restart_timer();

  // The receiver.
  void send_ack();

  Scheduler& scheduler_;
  Config config_;
  Send to_receiver_;
  Send to_sender_;
  Timer timer_;
  Timer delayed_ack_timer_;
  Timer pacing_timer_;
  TcpBbr bbr_;
  Segment newest_acked_;  // by the current ACK, like acked_
  std::uint32_t acked_ = 0;
  std::deque<std::pair<Instant, std::uint32_t>> transmissions_;  // time and segment, oldest first

  std::deque<Segment> segments_;  // starting at snd_una_
  std::uint32_t snd_una_ = 0;     // oldest unacknowledged segment
  std::uint32_t in_flight_ = 0;
  std::uint32_t lost_ = 0;
  double cwnd_ = config_.initial_cwnd;  // segments
  double ssthresh_ = 1e9;
  double w_max_ = 0;
  Instant epoch_start_{};
  double w_est_ = 0;
  double cubic_k_ = 0;  // seconds
  bool in_recovery_ = false;
  std::uint32_t recovery_point_ = 0;
  Instant newest_delivered_{};
  std::uint32_t sacked_ = 0;
  Nanoseconds srtt_{0};
  Nanoseconds rttvar_{0};
  Nanoseconds min_rtt_ = Nanoseconds::max();
  Nanoseconds round_min_rtt_ = Nanoseconds::max();
  int round_samples_ = 0;
  Instant round_start_{};
  Instant last_train_ack_{};
  std::uint32_t round_end_ = 0;
  int backoff_ = 0;
  Instant deadline_{};
  double prior_cwnd_ = 0;
  double prior_ssthresh_ = 0;
  Instant timed_out_at_{};

  std::uint32_t rcv_nxt_ = 0;
  std::map<std::uint32_t, std::uint32_t> out_of_order_;  // [start, end) ranges
  std::uint32_t last_out_of_order_ = 0;
  int unacked_ = 0;
  Instant echo_{};
};

}  // namespace ginnel::sim::links

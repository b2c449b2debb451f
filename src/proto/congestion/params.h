// Every tunable of congestion control and pacing, with its source:
//
//   BBRv1   draft-cardwell-iccrg-bbr-congestion-control-00
//   BBRv3   draft-ietf-ccwg-bbr
//   Linux   net/ipv4/tcp_bbr.c
//   Ginnel  chosen on the tuning set and on constant links (docs/design/transport.md)
#pragma once
#include <cstddef>

#include "base/instant.h"

namespace ginnel::congestion {

struct Params {
  static constexpr double kPacketBytes = 1500;

  // --- Path model
  std::size_t max_bw_filter_rounds = 10;  // BBRv1 BtlBwFilterLen; also Linux's extra_acked window
  Nanoseconds min_rtt_filter_len = 10s;   // BBRv1 RTpropFilterLen
  Nanoseconds extra_acked_max = 100ms;    // Linux bbr_extra_acked_max_us
  double queue_thresh = kPacketBytes;     // bytes; Ginnel: less is only serialization delay
  double full_queue_ratio = 0.5;          // of the recent maximum delay; Ginnel: allows for noise
  double standing_queue_min = 1. / 3;     // of the base RTT; Ginnel: more than most jitter leaves
  double peak_queue_ratio = 1.5;          // to the standing queue; Ginnel
  double hidden_queue_ratio = 0.65;       // of the maximum; Ginnel: more than the mean of jitter
  double jitter_gain = 1. / 16;           // RFC 3550 section 6.4.1
  double jitter_margin = 5;           // Ginnel: the delay that jitter can explain, as a multiple
  Nanoseconds base_rtt_period = 30s;  // Ginnel: several ProbeRTTs
  int steady_events = 5;              // Ginnel: reductions that must have moved a queue
  double steady_inflight = 16 * kPacketBytes;  // Ginnel: a smaller window's reductions count less
  Nanoseconds steady_range_min = 500us;        // Ginnel: timer noise

  // --- Startup and Drain
  double initial_cwnd = 32 * kPacketBytes;  // bytes; Chromium's QUIC
  double startup_gain = 2.77;               // BBRv3 StartupPacingGain; also for cwnd, as in BBRv1
  double drain_pacing_gain = 0.5;           // BBRv3 DrainPacingGain
  double full_bw_growth = 1.25;             // BBRv1 BBRCheckFullPipe
  int full_bw_rounds = 3;                   // BBRv1 BBRCheckFullPipe
  int drain_rounds_max = 3;                 // BBRv3 CheckDrainDone
  double drained_cwnd = 2 * kPacketBytes;   // bytes; RFC 9002 kMinimumWindow; also for ProbeRTT

  // --- ProbeBW
  double cwnd_gain = 2;                     // BBRv1
  double probe_up_gain = 1.25;              // BBRv1 pacing_gain_cycle
  double probe_down_gain = 0.75;            // BBRv1 pacing_gain_cycle
  int cruise_rounds = 6;                    // BBRv1 pacing_gain_cycle
  double pacing_margin = 0.01;              // BBRv3 PacingMarginPercent
  double min_pipe_cwnd = 4 * kPacketBytes;  // bytes; BBRv1 BBRMinPipeCwnd
  double probe_growth = 1.125;            // Ginnel: a probe succeeds with half of its possible gain
  int probes_before_startup = 3;          // Ginnel: the bandwidth has about doubled
  double probe_extra = 6 * kPacketBytes;  // bytes per round; Ginnel: additive increase
  double probe_up_gain_max = 1.5;         // Ginnel: limits probe_extra on a small BDP
  double probe_down_bytes = 8 * kPacketBytes;  // Ginnel: enough to drain a queue and measure loss

  // --- ProbeRTT
  double probe_rtt_cwnd_gain = 0.5;        // BBRv3 ProbeRTTCwndGain
  double probe_rtt_queued_gain = 0.25;     // Ginnel: behind a queue, min_rtt may be inflated too
  Nanoseconds probe_rtt_duration = 200ms;  // BBRv1 ProbeRTTDuration
  Nanoseconds probe_rtt_gap_min = 1s;      // Ginnel: before joining that of another flow
  Nanoseconds stale_rtt_time = 1s;         // Ginnel: longer than a scheduling delay
  int stale_rtt_rounds = 4;                // Ginnel: longer than a pause and its burst

  // --- Loss
  double loss_memory = 1000;            // packets; Ginnel: ten losses at 1%
  double burst_memory = 50;             // lost packets; Ginnel
  double random_loss_gain = 0.25;       // per sample, at most; Ginnel
  Nanoseconds random_loss_memory = 5s;  // Ginnel: longer than a competitor's Startup
  double max_filter_sigmas = 1.5;       // the expected maximum of ten normal samples
  double random_loss_max = 1. / 3;      // Ginnel: limits the compensation to a factor of 1.5
  double loss_thresh = 0.02;            // BBRv3 LossThresh, beyond the random loss
  double heavy_loss_thresh = 0.2;       // Linux bbr_lt_loss_thresh, beyond the random loss
  double usual_loss_max = 0.1;          // Ginnel: more may be a policer, which has no queue
  double excess_loss_sigmas = 3;        // Ginnel: the random loss is only an estimate
  double loss_sample_packets = 32;      // Ginnel: the fewest that give a usable loss rate
  int policer_intervals = 2;            // Linux bbr_lt_bw_interval_done
  Nanoseconds policer_probe_wait = 2s;  // BBRv3 bw_probe_wait
  double policer_bw_ratio = 0.25;  // Ginnel: twice Linux bbr_lt_bw_ratio, for shorter intervals
  double beta = 0.7;               // BBRv3 Beta
  double policed_gain = 0.9;       // BBRv3 ProbeBW_DOWN pacing gain

  // --- Queue overflow
  double cubic_c = 0.4 * kPacketBytes;      // bytes per second cubed; RFC 9438 C
  double cubic_alpha = 0.3 * kPacketBytes;  // bytes per round; Ginnel: see inflight_hi.cc
  double drained_bdp = 0.9;                 // Ginnel: below 1, because max_bw overestimates a share
  double retained_bdp = 0.45;               // Ginnel: keeps about a fifth of a link against BBRv1
  double random_loss_margin = 2;            // Ginnel: the random loss is only an estimate
  double overflow_losses = 10;              // packets; Ginnel: more than most bursts of random loss
  double clean_prior = 20;          // packets; Ginnel: a few samples do not prove random loss
  double clean_packets_min = 100;   // Ginnel: enough to rule out heavy loss
  double hidden_queue_loss = 0.13;  // Ginnel: more is rarely random
  Nanoseconds inflight_hi_duration = 10s;  // after the last overflow; Ginnel

  // --- Pacing
  Nanoseconds send_quantum = 1ms;        // BBRv3 SetSendQuantum
  Nanoseconds late_burst_max = 10ms;     // Ginnel: credit for a late timer, about one time slice
  Nanoseconds lag_time_constant = 25ms;  // Ginnel: this much lag doubles the rate
  Nanoseconds lag_max = 250ms;           // Ginnel: enough for a host that runs a tenth of the time
  double pacing_rate_min = 3000;         // bytes per second; Ginnel: two packets
  std::size_t urgent_bytes = 16 * 1024;  // Ginnel: per round, beyond cwnd
  Nanoseconds urgent_debt_max = 200ms;  // Ginnel: how far urgent packets may run ahead of the pacer
  Nanoseconds ack_hold_max = 25ms;      // RFC 9000 max_ack_delay; or one packet's pacing interval

  // --- Probe timeout
  Nanoseconds timer_granularity = 4ms;  // RFC 9002 kGranularity, raised to a scheduler tick
  int pto_backoff_divisor = 8;          // Ginnel: the backoff prolongs an outage by at most 1/8
  Nanoseconds pto_max = 1s;             // Ginnel: an RTT sample can be as long as a pause
  int outage_pto_count = 2;             // Ginnel: one timeout is only a tail loss
  Nanoseconds outage_pto_max = 200ms;   // Ginnel: on a lossy path, several probes in a row can fail
  Nanoseconds outage_probe_duration = 15s;  // Ginnel: longer than a radio pause; then pto_max
};

inline constexpr Params kParams;

}  // namespace ginnel::congestion

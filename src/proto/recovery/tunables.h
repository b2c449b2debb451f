// The tunables of the transport, by component. Those of the congestion controller and the pacer are
// in congestion/params.h. Wire formats and resource limits are defined where they are enforced.
//
// "Empirical" marks a value that was chosen by hand and has no published source. Loss rates are
// fractions from 0 to 1. This header is in the transport's lowest layer, and outside that layer's
// namespace, because all layers use it.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>

#include "base/instant.h"

namespace ginnel {

struct TransportTunables {
  // Acknowledgments and loss detection.
  struct Recovery {
    Nanoseconds initial_rtt = 100ms;  // empirical; RFC 9002 has 333 ms
    // ACKs are spaced this far apart, unless ack_threshold packets are waiting.
    Nanoseconds max_ack_delay = 4ms;       // empirical; RFC 9000 has 25 ms
    int ack_threshold = 24;                // packets; empirical
    int range_repeats = 10;                // ACK frames after a range's last change; empirical
    int feedback_repeats = 3;              // ACK frames; empirical
    std::uint64_t packet_threshold = 3;    // packets; RFC 9002 kPacketThreshold
    Nanoseconds reorder_window_min = 2ms;  // empirical
    Nanoseconds reorder_half_life = 10s;   // empirical
    // Covers the peer's ACK delay and scheduling latency at both ends.
    Nanoseconds ack_slack = 6ms;  // empirical
  } recovery;

  // Flow queues of managed IP packets.
  struct Queue {
    Nanoseconds codel_target = 40ms;     // plus one RTT; empirical; RFC 8289 has 5 ms
    Nanoseconds codel_interval = 100ms;  // RFC 8289 INTERVAL
    std::int64_t quantum_bytes = 1514;   // RFC 8290 quantum
    std::size_t weight_max = 32;         // quanta per turn of a non-TCP flow; empirical
    std::size_t bytes_min = 512 * 1024;  // while the rate is unknown; empirical
    // Flows up to this rate are sparse: terminals, voice calls and connection setup.
    double sparse_rate = 16'000;          // bytes per second; empirical
    float sparse_bucket_bytes = 8'000;    // empirical
    Nanoseconds excess_sojourn_max = 2s;  // beyond CoDel's max_sojourn; empirical
    // After this many consecutive sparse bytes, bulk flows get a third as many.
    std::size_t sparse_burst_bytes = 4500;  // empirical
    std::size_t sparse_weight = 3;          // ratio; empirical
    Nanoseconds ack_thinning_min = 4ms;     // between TCP ACKs; empirical
    Nanoseconds ack_thinning_max = 16ms;    // empirical
  } queue;

  // Retransmission and reordering of IP packets.
  struct Arq {
    Nanoseconds initial_rtt = 200ms;       // until the path reports one; empirical
    Nanoseconds retransmit_age_max = 30s;  // for TCP; empirical
    Nanoseconds retransmit_slack = 50ms;   // for other flows, beyond 2.5 RTTs; empirical
    int probes_max = 2;                    // per packet; empirical
    Nanoseconds peer_timeout = 3s;         // without an ACK, beyond two RTTs; empirical
    // Above this loss rate, repeatedly lost packets are duplicated.
    double high_loss = 0.02;                      // empirical
    std::uint64_t feedback_repeat_interval = 16;  // duplicate packets; empirical
    int long_wait_rtts = 6;                       // at a gap in a TCP flow; empirical
    Nanoseconds long_wait_min = 400ms;            // empirical
    Nanoseconds long_wait_max = 5s;               // empirical
    // Added to the reorder timeout to cover loss detection, which takes up to 10 ms.
    Nanoseconds short_wait_slack = 15ms;  // empirical
    // Releasing more at once would overflow the application's socket buffer (208 KB on Linux
    // including overhead, about 90 packets).
    std::uint32_t short_wait_bytes_max = 48 * 1024;  // empirical
  } arq;

  // Shared by FEC and duplication.
  struct Redundancy {
    // Minimum loss rate at which redundancy is worth its overhead.
    double loss_min = 0.003;            // empirical
    double default_ratio = 0.2;         // of the data sent; empirical
    double bucket_bytes = 100'000;      // empirical
    double refill_rate = 10'000;        // bytes per second; empirical
    double dense_refill_rate = 30'000;  // bytes per second; empirical
  } redundancy;

  // Forward error correction.
  struct Fec {
    // The FEC ratio must exceed the loss rate, or unrecovered packets accumulate.
    double ratio_min = 0.025;            // empirical
    double ratio_per_loss = 1.25;        // empirical
    double loss_max = 0.16;              // empirical: more would exceed the decoder's row limit
    double baseline_burst_length = 1.2;  // packets, for independent losses; empirical
    int tail_max = 6;                    // repair packets after a flow pauses; empirical
    double second_tail_loss = 0.03;      // empirical
    double third_tail_loss = 0.08;       // empirical
    Nanoseconds tail_gap = 1ms;          // empirical
    Nanoseconds flush_delay_min = 4ms;   // empirical
    Nanoseconds flush_delay_max = 20ms;  // empirical
    Nanoseconds eviction_age = 500ms;    // empirical: longer than most RTTs
    // A low loss rate takes about a thousand packets to measure. Until then, a long path that is
    // not slow gets FEC for an assumed rate, because one retransmission would end TCP's slow start.
    double prior_loss = 0.01;               // empirical
    std::uint64_t prior_bytes = 2'000'000;  // empirical
    Nanoseconds prior_rtt_min = 100ms;      // empirical
    double prior_rate_min = 250'000;        // bytes per second; empirical
    // Packets this large indicate a bulk flow, which may use FEC.
    std::size_t bulk_packet_bytes = 1000;  // empirical
    // Longer than a single stall or the backlog that follows it.
    int stall_rtts = 3;  // empirical
    // FEC wastes up to 1/20 of the bandwidth, so that much idle time is acceptable.
    int idle_divisor = 20;  // empirical
  } fec;

  // Copies of small packets.
  struct Duplication {
    std::size_t message_bytes_max = 400;  // empirical
    double second_copy_loss = 0.005;      // empirical; see copies_for_loss()
    double third_copy_loss = 0.046;       // the cube root of a residual loss of 1e-4
    // Spaced copies follow the original after 5, 13 and 30 ms. Dense copies, for loss bursts that
    // span a number of packets rather than a time, follow every 5 ms up to 30 ms. A last one at 60
    // ms limits head-of-line blocking of later messages.
    std::array<Nanoseconds, 4> gaps = {5ms, 8ms, 17ms, 30ms};  // empirical
    std::uint8_t spaced_copies = 3;                            // empirical
    std::uint8_t dense_copies = 7;                             // empirical
    // Loss counts as bursty if its bursts are this many times as long as those of independent
    // losses.
    double bursty_ratio = 1.25;  // empirical
    // Longer bursts are outages, where duplication cannot help.
    double dense_burst_max = 12;  // packets; empirical
    // Above this loss rate or queueing delay, duplicates could overload the path.
    double dense_loss_max = 0.12;        // empirical
    Nanoseconds dense_queue_max = 35ms;  // empirical
    // Cooldown after congestion, longer if it recurs immediately. Both are short, since a bulk
    // transfer may have caused the queue.
    Nanoseconds short_cooldown = 2s;  // empirical
    Nanoseconds relapse_window = 2s;  // empirical
    Nanoseconds long_cooldown = 15s;  // empirical
    // On a saturated path, copies would displace data.
    Nanoseconds saturation_holdoff = 1s;  // empirical
  } duplication;

  // Suspends duplication that causes loss.
  struct Guard {
    // A path counts as slow up to this rate, in bytes per second. On faster paths, duplicates are a
    // small fraction of the traffic.
    double slow_rate = 250'000;            // empirical
    std::uint64_t batch_packets_min = 80;  // empirical
    Nanoseconds batch_time_min = 1500ms;   // empirical
    double suspect_loss = 0.16;            // empirical
    double improvement_ratio = 0.6;        // of the loss with copies; empirical
    // Long enough for the loss estimate to decay.
    Nanoseconds suppression_time = 3min;  // empirical
    Nanoseconds retest_delay_min = 5s;    // empirical
    Nanoseconds retest_delay_max = 2min;  // empirical
  } guard;

  // Loss measurement for unmanaged IP packets.
  struct Meter {
    Nanoseconds sample_interval = 200ms;  // empirical: TCP backs off every RTT meanwhile
    // A single loss burst may be a brief outage or a slow start overshoot, so require loss in
    // several samples.
    int lossy_samples_min = 3;       // empirical
    std::uint32_t packets_min = 50;  // empirical
    // Counts reset after this. For sparse traffic such as a terminal, but not for heartbeats
    // alone, the window extends to sparse_packets_max packets.
    Nanoseconds window = 10s;                 // empirical
    std::uint32_t sparse_packets_max = 1000;  // empirical
    // Probes per second that may be lost on the path that a detour avoids.
    int stray_loss_rate = 1;  // empirical
  } meter;

  // Reasons to manage IP packets.
  struct Mode {
    // Repair is not worthwhile if TCP achieves this many bytes per second unaided.
    double tcp_rate_enough = 300e6 / 8;  // empirical
    // The RTT assumed for an unmeasured path. Link repair then measures the path, and stops if it
    // is not needed.
    Nanoseconds default_rtt = 50ms;  // empirical
    // Higher loss indicates an outage or a path switch.
    double outage_loss = 0.4;  // empirical
    // Above this RTT, one early loss slows a TCP connection for seconds.
    Nanoseconds high_rtt = 40ms;  // empirical
    // Saturation counts only in this range of rates, in bytes per second. Voice calls use less, and
    // faster traffic stays on the forwarding threads.
    double saturation_rate_min = 32'000;     // empirical
    double saturation_rate_max = 150e6 / 8;  // empirical
    double saturation_exit_ratio = 1.25;     // of saturation_rate_max; empirical
    // Below this RTT, the bottleneck is usually a host.
    Nanoseconds lan_rtt_max = 5ms;             // empirical
    Nanoseconds standing_queue_min = 25ms;     // empirical
    Nanoseconds saturation_time_min = 2400ms;  // empirical
    std::uint8_t measured_hold_seconds = 60;   // loss and saturation; empirical
    std::uint8_t known_hold_seconds = 3;       // other reasons; empirical: outlasts a loss report
  } mode;

  // When repair steps aside.
  struct StepAside {
    Nanoseconds speed_interval = 2s;  // empirical: longer than the overshoot of Startup
    float rate_gain = 0.5;            // per sample; empirical
    // The control thread is saturated if it is this busy in two consecutive intervals.
    double busy_ratio = 0.75;            // empirical
    Nanoseconds load_interval = 300ms;   // empirical
    Nanoseconds saturation_memory = 3s;  // empirical: outlasts the first trial
    Nanoseconds hold_time = 60s;         // empirical
    Nanoseconds relapse_time = 10s;      // empirical: returning paths saturate the thread sooner
    Nanoseconds loss_memory = 2s;        // empirical: several loss reports
    // In a trial, unaided traffic must keep this part of its managed rate. Slower traffic than
    // lossy_rate_min, in bytes per second, is cheap to repair.
    double kept_ratio = 0.75;       // empirical
    double lossy_rate_min = 1e6;    // empirical
    Nanoseconds slow_time = 450ms;  // plus two RTTs; empirical: longer than BBR's ProbeRTT
    // A trial has passed after this many loss reports, or after this time.
    std::uint32_t trial_reports = 3;  // at least seven losses, which leave CUBIC a tenth
    Nanoseconds trial_time = 5s;      // empirical
    Nanoseconds trial_spacing = 10s;  // until one has passed; empirical
    std::array<Nanoseconds, 4> retry_delays = {1min, 4min, 16min, 64min};  // empirical
  } step_aside;

  // Whether repair pays for bulk traffic.
  struct Benefit {
    double gain_min = 2;         // over plain TCP; empirical: CUBIC can exceed the formula
    double backlog_ratio = 0.5;  // of the time, for traffic to be bulk; empirical
    Nanoseconds warm_up = 1s;    // empirical
    Nanoseconds period = 2s;     // empirical
    int unpaid_periods = 2;      // consecutive, before stepping aside; empirical
    Nanoseconds gap_max = 1s;    // between samples; empirical
    // Afterward, the node's goodput must keep this part of what it was, in every such period.
    double kept_ratio = 0.75;           // empirical
    double congested_kept_ratio = 0.6;  // empirical: it has had more than its share
    Nanoseconds unmanaged_period = 3s;  // empirical: outlasts TCP's recovery from the switch
    // One session may fall below this part only if the others take this part of what it lost.
    double collapsed_ratio = 0.2;  // empirical
    double taken_ratio = 0.25;     // empirical
  } benefit;

  // The joint slowdown of a node's sessions.
  struct Slowdown {
    double rate_ratio = 0.25;       // of the goodput; empirical: outweighs one session that is late
    Nanoseconds duration = 1200ms;  // after the rates have settled; empirical
    Nanoseconds rtt_max = 500ms;    // limits the time for settling; empirical
    std::array<Nanoseconds, 3> spacings = {3s, 12s, 30s};  // the last repeats; empirical
    // The loss has vanished if at most this part of the expected packets was lost.
    double vanished_ratio = 0.25;  // empirical
    double expected_min = 4;       // lost packets; empirical
  } slowdown;

  // A session's transport state and status.
  struct Link {
    // A hub has many idle sessions, and old estimates are of little use.
    Nanoseconds idle_timeout = 3s;  // empirical
    // The status shows no rate until this many packets have been sent with repair on.
    std::uint64_t rate_packets_min = 1000;      // empirical
    Nanoseconds recommendation_lifetime = 60s;  // of the advice to enable repair; empirical
    // The IP sender and receiver are freed after this.
    Nanoseconds ip_idle_timeout = 60s;  // empirical
    Nanoseconds backlog_lifetime = 1s;  // of the KCP streams' last backlog; empirical
  } link;

  // Traffic through a rate-limited relay.
  struct Shaper {
    // These three must sum to less than a relay's burst size of 25 ms.
    Nanoseconds burst_quantum = 1ms;      // empirical: limits timer overhead
    Nanoseconds catch_up = 10ms;          // credit after idling or a late timer; empirical
    Nanoseconds total_borrow_max = 10ms;  // across all sessions; empirical
    // Maximum delay that unqueued path probes can impose on other packets.
    Nanoseconds debt_max = 1s;         // empirical
    std::size_t quantum_bytes = 1500;  // one packet, as in deficit round robin
    // A relay announces our fair share five times per second while we use it. Once that expires,
    // the total rate applies.
    Nanoseconds fair_share_lifetime = 1s;  // empirical
    // Throughput limit of the control thread, which handles shaped IP packets, in bytes per second.
    // At higher rates they use the fast path, and TCP finds the limit through loss.
    std::uint64_t ip_rate_max = 500'000'000 / 8;  // empirical
  } shaper;
};

inline constexpr TransportTunables kTunables{};

}  // namespace ginnel

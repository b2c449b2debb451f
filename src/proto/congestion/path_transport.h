// The transport of one path, structured as in QUIC (RFC 9002): one RTT estimator, one loss
// detector, one congestion controller and one pacer. It never sees payloads. Its users number their
// packets and learn which of them were acknowledged or lost.
//
// Guarantees:
// - No packet number is used twice, and each packet has at most one outcome.
// - Silence alone is not loss. A packet is lost only once a later one has been acknowledged, or at
//   a restart().
// - While packets are in flight, a timer is set or a probe is due, so a lost tail is discovered.
//
//   // Sending:
//   while (path.may_send(now) || path.wants_probe()) {
//     ... write a packet with the low 32 bits of path.next_number(); break if there is none ...
//     path.on_packet_sent(now, bytes, is_app_limited);
//   }
//   path.handle_ack(now, body);
//   if (path.next_timeout() <= now) path.handle_timeout(now);
//   while (auto outcome = path.poll_outcome()) ... release or retransmit ...
//
//   // Receiving:
//   path.on_packet_received(now, number);
//   if (path.next_ack() <= now) path.write_ack(now, out);  // unnumbered
//
// Not thread-safe. Uses about 3 KB plus 48 bytes per packet in flight (at most 65536), and constant
// work per packet.
#pragma once
#include <memory>

#include "proto/congestion/pacer.h"
#include "proto/congestion/path_stats.h"
#include "proto/congestion/send_permit.h"
#include "proto/recovery/received_packet_tracker.h"
#include "proto/recovery/sent_packet_tracker.h"

namespace ginnel::congestion {

class CongestionController;

class PathTransport {
 public:
  // `rtt` is an initial estimate and `first` the first packet number. A transport that replaces
  // another must start at a higher number.
  explicit PathTransport(std::optional<Nanoseconds> rtt = std::nullopt,
                         recovery::PacketNumber first = 1);
  ~PathTransport();

  // -- Sending

  // The earliest time for the next packet, or nullopt if blocked until an ACK or timeout.
  std::optional<Instant> next_send(Instant now) const;
  bool may_send(Instant now) const { return next_send(now) == now; }
  // Whether a small latency-sensitive packet may be sent ahead of schedule, delaying later packets.
  bool may_send_urgent(Instant now) const;
  // Whether a packet that is exempt from congestion control may be sent.
  bool may_send_unpaced() const { return !sent_packets_.is_full(); }
  // Whether the probe timeout (PTO) has expired. The caller should send one numbered packet, even
  // an empty one, regardless of may_send().
  bool wants_probe() const { return wants_probe_; }
  // Whether the probe should repeat recent data. During an outage, probes are empty.
  bool wants_data_in_probe() const;
  SendPermit permit(Instant now) const;

  recovery::PacketNumber next_number() const { return sent_packets_.next_number(); }
  // Consumes next_number(). `bytes` includes the IP and UDP headers. `is_app_limited` means that
  // nothing else is queued.
  void on_packet_sent(Instant now, std::size_t bytes, bool is_app_limited);
  // Pauses for `bytes` that were sent outside this transport, possibly through its bottleneck.
  void yield(Instant now, std::size_t bytes);
  // Paces at no more than `rate` bytes per second, which must be positive, until `until` or a
  // restart(). Meanwhile the sender counts as app-limited, so the bandwidth estimate survives.
  void limit_rate(double rate, Instant until) { rate_limit_ = {rate, until}; }
  // On error, the state is unchanged.
  Result<void, recovery::Drop> handle_ack(Instant now, ConstBytes body);
  // Reports each packet once. A packet reported as lost may still arrive if it was reordered.
  std::optional<recovery::PacketOutcome> poll_outcome() { return sent_packets_.poll_outcome(); }
  // Returns a value from the peer's send_feedback(), carried by the last ACK frame.
  std::optional<std::uint32_t> poll_feedback();

  // Call after a path change. Declares all in-flight packets lost (RFC 9000 section 9.4).
  void restart();
  // Like restart(), but the packets stay in flight, so nothing is retransmitted until a probe is
  // acknowledged. Their loss is not reported to the new controller.
  void reset_controller();
  // Call when a silent peer is heard again. Probes without waiting for the backoff.
  void resume();
  // Seeds the loss rate (0 to 1) from an outside measurement.
  void set_initial_loss(double loss);

  // The deadline for handle_timeout(). The driver must also wake for next_send() and next_ack().
  std::optional<Instant> next_timeout() const;
  void handle_timeout(Instant now);

  // -- Receiving

  // Takes the packet number from the wire. Returns false for a duplicate.
  bool on_packet_received(Instant now, std::uint32_t number) {
    return received_packets_.add(now, number);
  }
  // Piggybacks an opaque value on the next ACK frames. It is delivered zero to three times.
  void send_feedback(std::uint32_t value) { received_packets_.add_feedback(value); }
  // When an ACK is due, or nullopt if none is pending. write_ack() may be called earlier to
  // piggyback it.
  std::optional<Instant> next_ack() const;
  // Returns the size, or 0 if no ACK is pending or it does not fit. AckFrame::kBytesMax always
  // suffices.
  std::size_t write_ack(Instant now, Bytes out) { return received_packets_.write_ack(now, out); }

  PathStats stats() const;
  Instant saturated_at() const { return saturated_at_; }  // as in PathStats
  Nanoseconds smoothed_rtt() const { return sent_packets_.rtt().smoothed_rtt(); }
  // The number of packets that were acknowledged after the last lost one.
  std::uint64_t packets_since_loss() const {
    return last_counted_ > last_lost_ ? last_counted_ - last_lost_ : 0;
  }
  bool is_idle() const { return sent_packets_.bytes_in_flight() == 0 && !next_ack(); }

 private:
  struct MovingAverage {
    double value = 0;
    double weight = 0;  // in samples
    void add(bool sample, double weight_max);
  };

  struct RateLimit {
    double rate = 0;
    Instant until{};
  };

  double pacing_rate(Instant now) const;
  void count_outcomes();
  std::optional<Instant> probe_time() const;

  recovery::SentPacketTracker sent_packets_;
  recovery::ReceivedPacketTracker received_packets_;
  std::unique_ptr<CongestionController> controller_;
  Pacer pacer_;
  RateLimit rate_limit_;
  Nanoseconds lowest_rtt_;  // never rises, so a pause cannot inflate it; 0 without an initial RTT
  recovery::PacketNumber first_after_outage_ = 0;
  recovery::PacketNumber last_counted_ = 0;
  std::size_t bytes_beyond_cwnd_ = 0;  // in this round
  Instant waiting_since_{};            // for the next ACK
  int pto_count_ = 0;
  bool wants_probe_ = false;
  bool was_app_limited_ = false;         // at the last packet
  std::vector<std::uint32_t> feedback_;  // from the last ACK frame

  // Statistics.
  Instant saturated_at_{};
  MovingAverage loss_;
  MovingAverage consecutive_loss_;  // P(a loss follows another)
  recovery::PacketNumber last_lost_ = 0;
};

}  // namespace ginnel::congestion

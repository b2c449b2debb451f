// Tracks in-flight packets, detects losses and samples the delivery rate.
//
// Each packet stays in flight until it has exactly one outcome. "Lost" is final: if the packet is
// acknowledged after all, that only makes the detection of later losses more patient.
//
// Loss detection uses a packet threshold of 3 (RFC 9002 section 6.1.1) and a time threshold of 9/8
// RTT (section 6.1.2; RFC 8985). Both are extended by the observed reordering delay. Rate sampling
// follows draft-cheng-iccrg-delivery-rate-estimation.
//
// Uses 48 bytes per packet in a ring that grows to 65536 packets, and constant work per packet.
#pragma once
#include <array>
#include <optional>
#include <span>
#include <vector>

#include "base/instant.h"
#include "proto/recovery/ack_frame.h"
#include "proto/recovery/packet_number.h"
#include "proto/recovery/rtt_estimator.h"

namespace ginnel::recovery {

// Measurements from one ACK frame.
struct RateSample {
  std::optional<Nanoseconds> rtt;  // set if the largest acked packet is new
  std::size_t newly_acked = 0;     // bytes
  double rate = 0;                 // delivery rate in bytes per second; 0 if unknown
  double loss = 0;                 // fraction of bytes lost in the interval
  bool is_app_limited = false;     // if set, `rate` is a lower bound
  bool is_round_start = false;
};

class SentPacketTracker {
 public:
  static constexpr std::size_t kPacketsMax = 1 << 16;  // sending blocks at this limit

  struct Packet {
    Instant sent_at{};
    Instant first_sent_at{};  // start of the send interval
    Instant delivered_at{};   // start of the ACK interval
    std::uint64_t delivered = 0;
    std::uint64_t lost = 0;  // bytes
    std::uint16_t bytes_in_flight = 0;
    std::uint16_t resolved_before = 0;  // preceding packets known to have an outcome
    std::uint8_t mark = 0;              // see CongestionController::mark()
    bool is_app_limited = false;
    bool in_flight = false;
  };

  explicit SentPacketTracker(PacketNumber first, std::optional<Nanoseconds> rtt = std::nullopt)
      : first_(first), rtt_(rtt.value_or(RttEstimator::kInitialRtt)) {}

  PacketNumber next_number() const { return next_number_; }
  PacketNumber packets_sent() const { return next_number_ - first_; }
  bool is_full() const { return next_number_ - oldest_ >= kPacketsMax; }
  void on_packet_sent(Instant now, std::size_t bytes_in_flight, bool is_app_limited,
                      std::uint8_t mark);

  // Returns false if the frame acknowledges an unsent packet.
  bool is_valid_ack(const AckFrame& ack) const;
  // Requires is_valid_ack().
  RateSample on_ack(Instant now, const AckFrame& ack);
  // Call at loss_time(). Also run by on_ack().
  void detect_losses(Instant now);
  // When the time threshold expires for the oldest packet.
  std::optional<Instant> loss_time() const;
  // Declares all in-flight packets lost, and resets the RTT and reordering estimates.
  void declare_all_lost();

  std::optional<PacketOutcome> poll_outcome();
  // Returns the outcomes since the last call, without consuming them from poll_outcome(). Valid
  // until the next call.
  std::span<const PacketOutcome> take_new_outcomes();
  const Packet& packet(PacketNumber number) const {
    return packets_[static_cast<std::size_t>(number & (packets_.size() - 1))];
  }

  std::size_t bytes_in_flight() const { return bytes_in_flight_; }
  std::uint64_t packets_lost() const { return packets_lost_; }
  std::uint64_t spurious_losses() const { return spurious_losses_; }
  std::uint64_t steps() const { return steps_; }  // for complexity tests
  Instant last_sent() const { return last_sent_; }
  const RttEstimator& rtt() const { return rtt_; }

 private:
  Packet& at(PacketNumber number) {
    return packets_[static_cast<std::size_t>(number & (packets_.size() - 1))];
  }
  void grow();
  void ack_range(Instant now, PacketNumber first, PacketNumber last, std::optional<Packet>& newest);
  void resolve(PacketNumber number, bool is_lost);
  RateSample make_sample(Instant now, const Packet& largest_acked, Nanoseconds ack_delay);
  void detect_spurious_losses(const AckFrame& ack, PacketNumber largest_acked);
  Nanoseconds loss_delay() const;

  std::vector<Packet> packets_;
  PacketNumber first_;
  PacketNumber next_number_ = first_;
  PacketNumber oldest_ = first_;  // all earlier packets have an outcome
  PacketNumber largest_acked_ = first_ - 1;
  std::size_t bytes_in_flight_ = 0;
  std::uint64_t delivered_ = 0;
  std::uint64_t lost_ = 0;  // bytes
  Instant delivered_at_{};
  Instant first_sent_at_{};
  Instant last_sent_{};
  std::uint64_t round_ends_at_ = 0;  // a value of delivered_, as is app_limited_until_
  std::uint64_t app_limited_until_ = 0;
  std::uint64_t packets_lost_ = 0;
  std::uint64_t spurious_losses_ = 0;
  std::uint64_t steps_ = 0;
  std::array<PacketNumber, 64> last_lost_{};  // for spurious loss detection; 0 if unused
  Nanoseconds reorder_window_{0};
  Instant reordered_at_{};
  RttEstimator rtt_;
  std::vector<PacketOutcome> outcomes_;  // bounded by the packets in flight
  std::size_t outcomes_read_ = 0;
  std::size_t outcomes_seen_ = 0;  // by take_new_outcomes()
};

}  // namespace ginnel::recovery

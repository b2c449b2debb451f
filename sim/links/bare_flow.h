// A sender on the link itself that always has data, and whose packets are answered one by one.
// What is lost is not sent again, so only its share of the link is of interest.
//
//   const auto flow = make_bbr_flow(agenda, there, back, seed);
//   flow->send();
#pragma once
#include <deque>
#include <memory>

#include "sim/links/tunnel.h"

namespace ginnel::sim::links {

class BareFlow {
 public:
  BareFlow(Agenda& agenda, Wire& there, Wire& back)
      : agenda_(agenda), there_(there), back_(back), alarm_(agenda, [this] { send(); }) {}
  virtual ~BareFlow() = default;

  // Starts the flow.
  void send();
  std::uint64_t received_bytes() const { return delivered_; }

 protected:
  struct Packet {
    Instant sent{};
    std::uint64_t delivered = 0;  // when it was sent,
    Instant delivered_at{};       // and since when
  };
  static constexpr std::size_t kDataBytes = 1340;

  // `now`: a packet is sent. Later: ask again then. nullopt: after the next answer.
  virtual std::optional<Instant> admit(Instant now) = 0;
  virtual void answered(Instant now, const Packet& packet) = 0;
  std::size_t in_flight() const { return packets_.size() * kDataBytes; }

 private:
  void answer(std::uint64_t number);

  Agenda& agenda_;
  Wire& there_;
  Wire& back_;
  Alarm alarm_;
  std::deque<Packet> packets_;  // under way, from first_ on
  std::uint64_t first_ = 0;
  std::uint64_t delivered_ = 0;
  Instant delivered_at_{};
};

// BBR version 1, as Linux has it (draft-cardwell-iccrg-bbr-congestion-control-00).
std::unique_ptr<BareFlow> make_bbr_flow(Agenda& agenda, Wire& there, Wire& back,
                                        std::uint64_t seed);
// A stream of ours on a path that is not repaired (node::PathWindow).
std::unique_ptr<BareFlow> make_lane_flow(Agenda& agenda, Wire& there, Wire& back);

}  // namespace ginnel::sim::links

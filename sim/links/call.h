// UDP at a steady rate in both directions of a tunnel, as a call or a game sends it. It takes all
// that comes out of the tunnel, so the Trial has Load::kNone.
#pragma once
#include "base/reader.h"
#include "sim/links/trial.h"

namespace ginnel::sim::links {

class Call {
 public:
  // Shares of the packets that were sent.
  struct Quality {
    double lost = 0;
    double late = 0;  // by more than 100 ms
  };

  Call(Trial& trial, std::size_t packet_bytes, Nanoseconds each)
      : trial_(trial), packet_bytes_(packet_bytes), each_(each) {
    trial.near.deliver = trial.far.deliver = [this](ConstBytes packet) { hear(packet); };
    speak();
  }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  Quality run(Nanoseconds time) {
    sent_ = heard_ = late_ = 0;
    trial_.run(time);
    return {1 - heard_ / sent_, late_ / sent_};
  }

 private:
  void speak() {
    const Instant now = trial_.agenda.now();
    for (const bool is_back : {false, true}) {
      TunnelEnd& end = is_back ? trial_.far : trial_.near;
      end.push(packet(17, 5004, is_back, packet_bytes_, static_cast<std::uint64_t>(now.ns)));
      ++sent_;
    }
    trial_.agenda.at(now + each_, [this] { speak(); });
  }
  void hear(ConstBytes packet) {
    constexpr std::size_t kStampAt = 28;
    const Instant sent{static_cast<std::int64_t>(Reader(packet.subspan(kStampAt)).u64be())};
    ++heard_;
    late_ += trial_.agenda.now() - sent > trial_.there.link.config().delay + 100ms;
  }

  Trial& trial_;
  std::size_t packet_bytes_;
  Nanoseconds each_;
  double sent_ = 0, heard_ = 0, late_ = 0;
};

}  // namespace ginnel::sim::links

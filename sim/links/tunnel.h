// A minimal tunnel endpoint that combines congestion control and link repair as a node does.
//
//   TunnelEnd near(scheduler, uplink), far(scheduler, downlink);
//   near.connect(far);
//   far.connect(near);
//   far.deliver = [&](ConstBytes packet) { … };
//   near.push(packet);
#pragma once
#include <array>
#include <functional>

#include "proto/congestion/path_transport.h"
#include "proto/tunnel_arq/receiver.h"
#include "proto/tunnel_arq/sender.h"
#include "sim/links/lossy_link.h"
#include "sim/links/scheduler.h"
#include "sim/world/starvation.h"

namespace ginnel::sim::links {

// One direction of a link that several senders share.
class SharedLink {
 public:
  SharedLink(Scheduler& scheduler, const LossyLinkConfig& config, std::uint64_t seed)
      : link(config, Rng::from_seed(seed)), scheduler_(scheduler) {}
  // Calls `on_arrival` on delivery, unless the packet is dropped.
  void send(std::size_t bytes, std::function<void()> on_arrival) {
    if (const auto at = link.enter(scheduler_.now(), bytes))
      scheduler_.schedule(*at, std::move(on_arrival));
  }
  LossyLink link;

 private:
  Scheduler& scheduler_;
};

class TunnelEnd {
 public:
  TunnelEnd(Scheduler& scheduler, SharedLink& out, std::uint64_t seed = 1);
  TunnelEnd(const TunnelEnd&) = delete;
  TunnelEnd& operator=(const TunnelEnd&) = delete;
  void connect(TunnelEnd& peer) { peer_ = &peer; }

  // Returns false if the sender dropped the packet.
  bool push(ConstBytes packet);
  std::function<void(ConstBytes)> deliver;

  congestion::PathTransport path;
  tunnel_arq::Sender sender;
  tunnel_arq::Receiver receiver;
  std::uint64_t acks_sent = 0;
  bool is_suspended = false;
  Nanoseconds scheduling_jitter{0};  // maximum delay added to each event
  Starvation starvation;
  void resume();

 private:
  // IP and UDP, WireGuard, and inner frame headers.
  static std::size_t wire_size(std::size_t body) { return 28 + 32 + (3 + body + 15) / 16 * 16; }

  void run_with_jitter(std::function<void()> callback);
  void run();
  void send_packets(Instant now);
  void transmit(std::size_t size, bool is_ack);
  void receive(ConstBytes body, bool is_ack);

  Scheduler& scheduler_;
  SharedLink& out_;
  TunnelEnd* peer_ = nullptr;
  Timer timer_;
  Rng rng_;
  // Socket buffer used while suspended. Entries are (body, is_ack).
  static constexpr std::size_t kSocketPackets = 20;
  std::vector<std::pair<ByteVector, bool>> socket_;
  tunnel_arq::DuplicationPolicy duplication_estimator_;
  Instant busy_until_{};
  std::array<std::byte, 2048> buffer_{};
};

}  // namespace ginnel::sim::links

// Two ends of a session with repair, and the bad link between them: all that a node does with
// proto/pace and proto/repair, in its simplest form.
//
//   Tunnel tunnel(agenda, up, down, seed);
//   tunnel.end(0).deliver = [&](ConstBytes packet) { … };
//   tunnel.end(1).push(packet);
#pragma once
#include <array>
#include <functional>

#include "proto/pace/pace.h"
#include "proto/repair/receiver.h"
#include "proto/repair/sender.h"
#include "sim/links/agenda.h"
#include "sim/links/bad_link.h"

namespace ginnel::sim::links {

// One direction of a link that several senders share.
class Wire {
 public:
  Wire(Agenda& agenda, const BadLinkConfig& config, std::uint64_t seed)
      : link(config, Rng::from_seed(seed)), agenda_(agenda) {}
  // `arrive` is called when the packet comes out, if it does.
  void send(std::size_t bytes, std::function<void()> arrive) {
    if (const auto at = link.enter(agenda_.now(), bytes)) agenda_.at(*at, std::move(arrive));
  }
  BadLink link;

 private:
  Agenda& agenda_;
};

class TunnelEnd {
 public:
  TunnelEnd(Agenda& agenda, Wire& out, std::uint64_t seed = 1);
  TunnelEnd(const TunnelEnd&) = delete;
  TunnelEnd& operator=(const TunnelEnd&) = delete;
  void connect(TunnelEnd& other) { other_ = &other; }

  // False: the sender dropped it.
  bool push(ConstBytes packet);
  std::function<void(ConstBytes)> deliver;

  pace::Pace pace;
  repair::Sender sender;
  repair::Receiver receiver;
  std::uint64_t bytes = 0;  // on the wire
  std::uint64_t receipts = 0;
  bool is_asleep = false;   // the host stands still
  Nanoseconds lateness{0};  // of a busy host: it does everything so much later, at most
  void wake();

 private:
  // IP and UDP, WireGuard, an inner frame's type and length.
  static constexpr std::size_t kDatagramBytes = 28 + 32 + 3;
  static std::size_t on_wire(std::size_t body) { return 28 + 32 + (3 + body + 15) / 16 * 16; }

  void when_awake(std::function<void()> what);
  void run();
  void send_packets(Instant now);
  void transmit(std::size_t size, bool is_receipt);
  void arrive(ConstBytes body, bool is_receipt);

  Agenda& agenda_;
  Wire& out_;
  TunnelEnd* other_ = nullptr;
  Alarm alarm_;
  Rng rng_;
  // What has come while it slept, and whether that is a receipt.
  static constexpr std::size_t kSocketPackets = 20;
  std::vector<std::pair<ByteVector, bool>> socket_;
  repair::CopyGauge copy_gauge_;
  Instant busy_until_{};
  std::array<std::byte, 2048> buffer_{};
};

}  // namespace ginnel::sim::links

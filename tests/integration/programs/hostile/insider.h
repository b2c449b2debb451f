// A malicious node with a valid certificate. It authenticates normally, then sends hostile
// encrypted traffic. As a peer it attacks its hub, and as a hub its peer.
//
//   Insider insider({identity, target_key, target, seeds}, rng);
//   insider.handle_datagram(now, bytes);
//   while (auto size = insider.poll_transmit(now, slot)) ...   // legitimate traffic
//   if (insider.is_accepted()) size = insider.attack(now, slot);
//
// Restarts with a new epoch after kAttacksPerIncarnation attacks or when the target stops
// responding. Not thread-safe.
#pragma once
#include <memory>

#include "node/core/identity/local_identity.h"
#include "node/testing/channels_path.h"
#include "proto/relay/wire.h"
#include "proto/wire/fragment.h"
#include "proto/wireguard/device.h"
#include "seeds.h"

namespace ginnel::hostile {

class Insider {
 public:
  struct Options {
    node::LocalIdentity identity;
    crypto::SessionPublic target_key;
    Endpoint target;
    Seeds* seeds = nullptr;
  };
  struct Counts {
    std::uint64_t incarnations = 0;  // accepted by the target
    std::uint64_t attacks = 0;       // hostile packets sent
    std::uint64_t pongs = 0;
  };

  Insider(Options options, Rng rng);

  void handle_datagram(Instant now, Bytes bytes);
  std::optional<std::size_t> poll_transmit(Instant now, Bytes slot);
  // Returns true once the target has accepted our certificate.
  bool is_accepted() const { return accepted_; }
  // Writes one hostile datagram and returns its size, or 0 if none is available.
  std::size_t attack(Instant now, Bytes slot);
  const Counts& counts() const { return counts_; }

 private:
  static constexpr std::uint64_t kAttacksPerIncarnation = 4000;
  static constexpr Nanoseconds kIncarnationMin = 300ms;
  static constexpr Nanoseconds kPingInterval = 50ms;
  // Time without a pong before restarting. Doubles after each failed attempt, to allow for a busy
  // target.
  static constexpr Nanoseconds kTimeout = 1500ms;
  static constexpr Nanoseconds kTimeoutMax = 12s;
  static constexpr std::size_t kQueueMax = 64;

  void restart(Instant now);
  void handle_frames(Instant now, ConstBytes plaintext);
  void handle_frame(Instant now, const wire::Frame& frame);
  void handle_hello(const wire::Frame& frame);
  void handle_register(const wire::Frame& frame);
  void drain_channel_events();
  template <class Body>
  void push(const Body& body);
  void push_hello();
  void push_register();
  void push_ping(Instant now);
  std::size_t seal(Instant now, ConstBytes plaintext, Bytes slot);
  void avoid_self_lockout(Bytes plaintext) const;
  std::size_t attack_by_frames(Instant now, Bytes slot);
  std::size_t attack_by_kcp(Instant now, Bytes slot);
  std::size_t attack_by_relay(Bytes slot);
  std::size_t attack_by_ip(Instant now, Bytes slot);

  Options options_;
  Rng rng_;
  node::MemoryBudget budget_{std::size_t{16} << 20};
  std::unique_ptr<wireguard::Device> device_;  // recreated on restart
  wireguard::PeerHandle peer_;
  node::ChannelsPath path_;
  std::unique_ptr<node::Channels> channels_;
  wire::Reassembler fragments_;
  std::vector<ByteVector> queue_;  // legitimate frames
  bool established_ = false;
  bool accepted_ = false;
  std::uint64_t epoch_;
  std::uint32_t sequence_ = 0;
  std::uint64_t attacks_ = 0;  // in this incarnation
  Instant started_at_;
  Instant last_pong_;
  Nanoseconds timeout_ = kTimeout;
  Instant last_ping_;
  relay::Index relay_index_;
  crypto::SipKey relay_key_{};
  Counts counts_;
};

}  // namespace ginnel::hostile

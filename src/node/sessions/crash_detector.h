// Finds out quickly that a peer's process has died while its host is still up.
//
// The host then answers our packets with ICMP "port unreachable". Such an error can be forged, and
// a firewall can send it for a single path, so it only starts a confirmation: authenticated probes
// on that path and through the relays. The peer is gone if all of them stay unanswered. An outage
// can look the same, so this never ends an established stream.
//
//   kReported --> kProbing --> kReported   no answer: its calls and pending opens fail
//       '------------'-------> kRefuted    it is alive: further errors are ignored
//
// See docs/design/paths.md, "Killed peers".
#pragma once
#include "base/timers.h"
#include "node/messaging/messaging.h"
#include "node/paths/link/relay_shaper.h"
#include "node/paths/path_manager.h"
#include "node/sessions/packet_builder.h"

namespace ginnel::node {

class CrashDetector : Component {
 public:
  CrashDetector(const NodeContext& context, const PathManager& paths, RelayShaper& relay_shaper,
                PacketBuilder& packets, Messaging& messaging)
      : Component(context),
        paths_(paths),
        relay_shaper_(relay_shaper),
        packets_(packets),
        messaging_(messaging) {}

  // `quote` is the start of the datagram that was sent to `to`, as the ICMP error quotes it.
  void handle_port_unreachable(Instant now, const Endpoint& to, ConstBytes quote);
  // Call when an application may have started to wait for the peer. Cheap.
  void review(Instant now, const Session& session);
  void forget(wireguard::PeerHandle handle);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return timers_.next(); }

 private:
  enum class Phase : std::uint8_t { kReported, kProbing, kRefuted };
  // Kept outside of the Session, since few sessions ever have one.
  struct Report {
    Endpoint endpoint;
    std::uint64_t epoch = 0;  // of the peer
    Instant first_error, last_error;
    Phase phase = Phase::kReported;
    Instant last_round = {};
    int unanswered_rounds = 0;
    int rounds = 0;       // that a confirmation needs
    int refutations = 0;  // in this series of errors
  };

  Report* find_report(const Session& session);
  static bool is_refuted(const Session& session, const Report& report);
  void advance(Instant now, Session& session, Report& report);
  // Returns false if a relay's rate limit forbids it.
  bool probe(Instant now, Session& session, const wireguard::Route& route);
  Nanoseconds round_interval(const Session& session, std::span<const path::Relay> relays) const;

  const PathManager& paths_;
  RelayShaper& relay_shaper_;
  PacketBuilder& packets_;
  Messaging& messaging_;
  std::map<wireguard::PeerHandle, Report> reports_;
  std::map<Endpoint, wireguard::PeerHandle> by_endpoint_;  // the route may have moved since
  DeadlineQueue<wireguard::PeerHandle> timers_;
  std::uint32_t last_sequence_ = 0;
};

}  // namespace ginnel::node

// Keeps all that we send through a hub's relay, to whomever, at the rate that the hub has told us
// (RELAY_RATE, docs/wire/ginnel.md section 21). What waits here costs no uplink; what the hub drops
// has cost it.
//
//   const pace::Share may = rates.share(now, session);   // before a packet is composed
//   rates.sent(now, route, bytes);                       // after it is sealed
//
// A session that has to wait is woken when it may go on. Sessions take turns, so they share evenly.
#pragma once
#include <map>
#include <set>

#include "node/part.h"
#include "proto/control/registration.h"

namespace ginnel::node {

class HubRates : Part {
 public:
  explicit HubRates(const Surroundings& node) : Part(node) {}
  // A hub tells our part five times a second while we use it. After this time the whole rate holds.
  static constexpr Nanoseconds kPartHolds = 1s;
  // IP packets that are shaped pass the control thread, which moves no more than this (bytes per
  // second). Above it they take the fast way, and TCP finds the limit by its losses.
  static constexpr std::uint64_t kShapedIpMax = 500'000'000 / 8;

  void handle_frame(Instant now, const Session& hub, ConstBytes body);
  void forget(wg::PeerHandle session);

  // What the session may send now. Packets of somebody who sends little go a little early.
  pace::Share share(Instant now, const Session& session);
  // `bytes`: of the datagram, with its relay headers.
  void sent(Instant now, const wg::Route& route, std::size_t bytes);
  // True: the session's IP packets have to pass here.
  bool shapes_ip(const Session& session) const;
  // True: it may send nothing until it is woken, whatever is due.
  bool has_stopped(const Session& session) const { return stopped_.contains(session.handle); }
  // Bytes per second that we may send on the way to this node; nullopt: no hub limits it.
  std::optional<std::uint64_t> rate_to(Instant now, const Id& peer) const;

  std::optional<Instant> next_timeout() const { return wake_at_; }
  void handle_timeout(Instant now);

 private:
  struct Shaper {
    control::RelayRate told;
    Instant told_at;
    Instant free_at;  // all that we have sent has left then, at the present rate
    std::uint64_t rate(Instant now) const {
      return now - told_at < kPartHolds ? told.part : told.whole;
    }
  };
  using Shapers = std::map<wg::PeerHandle, Shaper>;  // by hub

  // Calls visit(shaper) for each hub on the route that has a limit.
  template <class Map, class Visit>
  void along(Map& shapers, std::optional<wg::Route> route, Visit visit) const;

  Shapers shapers_;
  std::set<wg::PeerHandle> waiting_;
  std::set<wg::PeerHandle> stopped_;  // of waiting_
  std::optional<Instant> wake_at_;
};

}  // namespace ginnel::node

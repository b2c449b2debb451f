// Keeps all that we send through a hub's relay, to whomever, at the rate that the hub has told us
// (RELAY_RATE, docs/wire/ginnel.md section 21). What waits here costs no uplink; what the hub drops
// has cost it.
//
//   const pace::Share may = rates.share(now, session);   // before a packet is composed
//   rates.sent(now, session, route, bytes);              // after it is sealed
//   rates.rest(now, session);                            // it has nothing more to send now
//
// While the rate is used up, sessions stand in a line and get one packet in turn (deficit round
// robin). Each may send a little before its turn, so that small messages do not wait; that is taken
// from its next turns. A session is woken when its turn has come.
#pragma once
#include <deque>
#include <map>

#include "base/allowance.h"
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

  // What the session may send now.
  pace::Share share(Instant now, const Session& session);
  // Probes and their answers wait for no turn. False: the session has sent too many of them through
  // a hub with a rate, and this one is dropped.
  bool may_probe(Instant now, const Session& session, const wg::Route& route);
  // `bytes`: of the datagram, with its relay headers.
  void sent(Instant now, const Session& session, const wg::Route& route, std::size_t bytes);
  void rest(Instant now, const Session& session);
  // True: the session's IP packets have to pass here.
  bool shapes_ip(const Session& session) const;
  // True: it may send nothing until it is woken, whatever is due.
  bool has_stopped(const Session& session) const;
  // Bytes per second that we may send on the way to this node; nullopt: no hub limits it.
  std::optional<std::uint64_t> rate_to(const Id& peer) const;

  std::optional<Instant> next_timeout() const;
  void handle_timeout(Instant now);

 private:
  struct Waiting {
    wg::PeerHandle session;
    std::size_t ahead = 0;    // bytes that it has sent beyond its turns
    bool is_stopped = false;  // share() has allowed it nothing
  };
  struct Shaper {
    control::RelayRate rate;
    std::optional<Instant> part_ends;
    Instant free_at;  // all that we have sent has left then, at the present rate
    std::optional<Instant> next_turn;
    std::deque<Waiting> line;  // each session at most once

    bool is_first(wg::PeerHandle session) const {
      return !line.empty() && line.front().session == session;
    }
  };

  // Calls each(hub) for the hubs on the route that have a limit.
  void for_limits_on(std::optional<wg::Route> route, const auto& each) const;
  std::optional<wg::PeerHandle> slowest_on(const std::optional<wg::Route>& route) const;
  void set_rate(Shaper& shaper, const control::RelayRate& rate);
  void call_next(Instant now, Shaper& shaper);
  void wake_all(const Shaper& shaper);

  static constexpr Allowance kProbes{32, 50ms};

  std::map<wg::PeerHandle, Shaper> shapers_;  // by hub
  Allowances<wg::PeerHandle> probes_{kProbes};
};

}  // namespace ginnel::node

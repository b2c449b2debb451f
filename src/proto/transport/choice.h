// Chooses UDP or TCP for one session. One of its two nodes leads and has a Choice; the other one
// answers checks and follows their mode.
//
//   const Choice::Actions todo = choice.step(now, facts);   // a few times a second
//   ... dial, close, send checks ...
//   choice.mode();
//
// UDP is the rule. TCP carries the session while there is no direct way by UDP, and where it has
// won a Contest. The old way stays open after a change, so no packet is lost. Never allocates.
#pragma once
#include "proto/transport/contest.h"
#include "proto/transport/frames.h"
#include "proto/transport/order.h"

namespace ginnel::transport {

class Choice {
 public:
  struct Facts {
    bool can_check = false;  // the session is ready, and the other node answers checks
    bool is_direct = false;  // its way by UDP passes no relay
    bool is_busy = false;    // there was traffic in the last seconds
    // Only of a hub. Between peers the path agent knows whether UDP works: see is_direct.
    bool is_offline = false;
    bool is_late = false;  // with the answer to a heartbeat
    std::optional<Instant> heard{};
    std::optional<Instant> receipt{};  // the last one for our data
    Load load{};
  };
  struct Actions {
    bool dial = false;
    bool close = false;
    bool check_udp = false;
    bool check_tcp = false;
    int burst = 0;  // padded checks over UDP
    std::optional<Fill> fill;
  };

  Choice(Instant now, bool to_hub) : to_hub_(to_hub), fine_at_(now) {}

  Actions step(Instant now, const Facts& facts);
  Mode mode() const { return mode_; }
  bool is_to_hub() const { return to_hub_; }
  // Something is being decided: call step() ten times a second.
  bool is_urgent(Instant now) const;
  Nanoseconds tcp_round_trip() const { return tcp_.round_trip; }
  const Contest& contest() const { return contest_; }

  void handle_open(Instant now);
  void handle_closed(Instant now);
  // A check that was sent at `sent` is answered. `path`: kSocket, kTcp, or that of a relay.
  void handle_answer(Instant now, PathId path, Instant sent, bool is_padded);
  void handle_filled(Instant now) { contest_.handle_filled(now); }
  // The other node has begun the session anew in this way.
  void follow(Instant now, Mode mode) { set_mode(now, mode); }
  // Keeps a connection open for a while, whatever carries the session.
  void want_connection(Instant now) { wanted_at_ = now; }
  // This host is in another network: what was found out counts no more.
  void network_changed(Instant now);

 private:
  // The checks over one transport.
  struct Checks {
    std::optional<Instant> sent;
    std::optional<Instant> unanswered_since;
    Instant answered{};  // when the last answered one was sent
    int answers = 0;     // in a row
    Nanoseconds round_trip{};

    bool take_due(Instant now, Nanoseconds every);
    // For how much longer than three round trips no answer has come.
    Nanoseconds silence(Instant now) const;
  };
  bool lacks_udp(Instant now, const Facts& facts, Nanoseconds silence) const;
  bool is_tcp_dead(Instant now, const Facts& facts) const;
  Mode best_mode(Instant now, const Facts& facts) const;
  void set_mode(Instant now, Mode mode);
  bool wants_tcp(Instant now, const Facts& facts) const;
  bool take_dial(Instant now, const Facts& facts);
  std::optional<Nanoseconds> udp_pace(Instant now, const Facts& facts) const;
  Nanoseconds tcp_pace(const Facts& facts) const;
  bool needed_tcp_lately(Instant now) const;

  bool to_hub_;
  Mode mode_ = Mode::kUdp;
  Instant changed_;
  bool is_told_ = true;  // a check with this mode was answered
  Contest contest_;
  Checks udp_, tcp_;
  bool is_open_ = false;
  Instant fine_at_;  // when the hub was last online, or the peer not relayed
  std::optional<Instant> wanted_at_, left_tcp_at_;
  std::optional<Instant> dialled_;
  int dials_ = 0;  // since the last answer over TCP
  int flaps_ = 0;  // how often in a row UDP failed as soon as it had the traffic
};

}  // namespace ginnel::transport

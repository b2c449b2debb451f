// Runs the trials of all sessions (see proto/path/trial.h). A path agent requests one when its path
// is saturated. This class adds those of a fresh source port for a direct path that is down.
//
// Any member can ask for a trial, and filler is not congestion controlled. A session therefore has
// one trial at a time, requests are rate limited, and a peer gets at most about twice as much
// filler as it has been sent data. may_send_filler() explains the one exception.
#pragma once
#include <map>

#include "node/paths/port_search/port_search_manager.h"
#include "node/paths/tcp_fallback/transport_manager.h"
#include "proto/path/trial.h"

namespace ginnel::node {

class TrialManager : Component {
 public:
  TrialManager(const NodeContext& context, PathManager& paths, PortSearchManager& sockets,
               TransportManager& transports, Rng& rng)
      : Component(context),
        paths_(paths),
        sockets_(sockets),
        transports_(transports),
        frame_sender_(context.services.frame_sender),
        rng_(rng) {}

  // Starts a trial if the session needs one. Cheap.
  void review(Instant now, Session& session);
  void handle_frame(Instant now, Session& session, const wireguard::Route& from, ConstBytes body);
  void handle_stun_response(Instant now, const Endpoint& from, ConstBytes bytes);
  // Returns the session that has moved to a fresh port, if any.
  Session* handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return next_timeout_; }

 private:
  struct Run {
    path::Trial trial;
    std::optional<wireguard::Route> current;
    std::optional<wireguard::Route> alternative;  // the responder learns it from START
    bool is_requested_here = false;
    bool is_finished = false;
  };
  // Exists for sessions that have needed a trial.
  struct History {
    std::optional<Run> run;  // the latest
    std::optional<path::TrialPlan> awaiting_tcp;
    Instant dial_deadline, next_dial;
    Instant requests_full_at, sockets_full_at, tcp_full_at;  // token buckets
    std::uint64_t filler_bytes = 0;
    bool swaps_roles = false;   // the end that was expected to get through did not
    Instant down_at, retry_at;  // of the direct path
    Nanoseconds retry_interval{};
  };
  struct Socket {
    wireguard::PeerHandle session;
    Id peer;
    std::array<std::uint8_t, 16> transaction;
    std::vector<Endpoint> hub_endpoints;  // to test with STUN, if the hub answers no handshake
    bool is_open = false;
    Instant next_request;
  };

  static bool is_running(const History& history) {
    return history.run && !history.run->is_finished;
  }
  bool may_use_fresh_port() const { return config_.punch && config_.port_search; }
  bool should_invite(const Session& session, const History& history) const;
  void review_outage(Instant now, Session& session);
  bool request(Instant now, Session& session, const path::TrialRequest& request);
  void request_tcp(Instant now, Session& session, const path::TrialPlan& plan);
  void try_tcp_on_first_hop(Instant now, const Session& session, const path::TrialPlan& plan);
  void await_tcp(Instant now, Session& session, History& history);
  static bool may_send_filler(const Session& session, const History& history);
  void charge_filler(Instant now, const Session& session, const Run& run);
  bool accept(Instant now, Session& session, const path::TrialFrame& frame);
  Run& begin(Instant now, Session& session, path::Trial::State state, std::uint32_t id,
             const path::TrialPlan& plan);
  bool begin_with_socket(Instant now, Session& session, std::uint32_t id,
                         const path::TrialPlan& plan);
  void map_socket(Instant now, Run& run);
  void send_stun(Instant now, PathId path, const std::vector<Endpoint>& servers);
  void handle_hub_response(Instant now, Run& run, const Endpoint& from);
  void punch(Instant now, Session& session, const path::Trial& trial, std::uint16_t port);
  void advance(Instant now, Session& session, History& history);
  bool finish(Instant now, Session& session, History& history);
  void close_socket();
  void send(Instant now, Session& session, const wireguard::Route& route,
            const path::TrialFrame& frame, std::uint8_t ttl = 0);

  PathManager& paths_;
  PortSearchManager& sockets_;
  TransportManager& transports_;
  Service<FrameSender> frame_sender_;
  Rng& rng_;
  std::map<wireguard::PeerHandle, History> histories_;
  std::optional<Socket> socket_;  // kTrialSocket serves one session at a time
  Instant sockets_full_at_;
  std::optional<Instant> next_timeout_;
};

}  // namespace ginnel::node

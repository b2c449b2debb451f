// Runs port searches with peers that hole punching cannot reach because of a symmetric NAT. A
// successful search leaves a punched socket, which is kept while the peer uses it.
//
// A search looks like a port scan and fills NAT tables. This class therefore runs one at a time,
// only while the session has traffic, and after a pause that grows with each search for the same
// peer. As the opener, it also needs a hub's grant. A result only becomes a candidate, which the
// path agent validates like any other.
#pragma once
#include <deque>
#include <map>

#include "base/pop_front.h"
#include "node/paths/path_manager.h"
#include "node/paths/port_search/socket_command.h"
#include "proto/port_search/site_budget.h"

namespace ginnel::node {

class PortSearchManager : Component {
 public:
  // At this limit, further peers stay relayed. These count toward port_search::kSocketsMax.
  static constexpr std::size_t kPunchedMax = 64;
  // The pause after a search with a peer, which triples each time.
  static constexpr Nanoseconds kBackoffMin = 10s;
  static constexpr Nanoseconds kBackoffMax = 30min;

  PortSearchManager(const NodeContext& context, const LocalEndpoints& local_endpoints,
                    const PathManager& paths, Rng& rng)
      : Component(context),
        local_endpoints_(local_endpoints),
        paths_(paths),
        frame_sender_(context.services.frame_sender),
        rng_(rng) {}

  // Asks a hub for a search if the session needs one. Cheap.
  void review(Instant now, Session& session);
  void handle_request(Instant now, Session& opener, ConstBytes body);  // hubs only
  void handle_grant(Instant now, ConstBytes body);
  void handle_search(Instant now, Session& session, ConstBytes body);
  void handle_address_check(Instant now, Session& requester, ConstBytes body);  // hubs only
  void handle_address_challenge(Instant now, ConstBytes body);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

  // --- The socket of a trial, which may become a punched socket
  void open_trial_socket() { commands_.emplace_back(OpenTrialSocket{}); }
  void close_trial_socket() { commands_.emplace_back(ClosePunchedSocket{kTrialSocketKey}); }
  bool can_keep(const Id& peer, const Endpoint& remote) const;
  void keep_trial_socket(Instant now, Session& session, const Endpoint& remote);

  // --- Driver API (Config::port_search)
  // Handles a datagram that arrived on a search socket.
  void handle_datagram(Instant now, const port_search::Flow& flow, ConstBytes bytes);
  // Drain this before Node::poll_transmit().
  std::optional<SocketCommand> poll_command() { return pop_front(commands_); }

 private:
  struct Backoff {
    Instant since;
    Nanoseconds delay{};
    bool predict = true;
  };
  struct Request {
    wireguard::PeerHandle hub;
    wire::SearchRequest frame;
    Instant repeat_at;
  };
  struct Punched {
    Endpoint remote;
    Instant created;
    Instant last_received;
  };

  bool is_wanted(Instant now, const Session& session, Nanoseconds idle_max) const;
  bool is_busy(Instant now) const { return search_ || now < next_start_; }
  bool is_symmetric() const { return stun::is_symmetric(local_endpoints_.nat_class().mapping); }
  Backoff backoff_of(const Id& peer) const;
  std::vector<Session*> shared_hubs(const Id& peer) const;
  Session* coordinating_hub(const Id& peer) const;
  bool should_open(Instant now, const Session& session) const;
  void end_request();
  void handle_offer(Instant now, Session& session, std::uint64_t id);
  void start(Instant now, port_search::Search::Options options);
  void advance(Instant now);
  void send_output(Instant now, Session& session);
  void finish(Instant now);
  void keep(Instant now, Session& session, const port_search::Flow& flow);
  void add_punched(Instant now, Session& session, const Endpoint& remote);
  bool is_used_by_another(const Id& peer, const Endpoint& remote) const;
  void expire_punched(Instant now);

  const LocalEndpoints& local_endpoints_;
  const PathManager& paths_;
  Service<FrameSender> frame_sender_;
  Rng& rng_;
  std::unique_ptr<port_search::Search> search_;
  std::optional<Request> request_;       // until the granted search stops probing
  port_search::SiteBudget site_budget_;  // hubs only
  Instant next_start_;
  Instant spent_until_;             // advances by kSustainedProbeInterval per probe
  std::map<Id, Backoff> backoffs_;  // outlives sessions, so that reconnecting does not reset it
  std::map<Id, Punched> punched_;
  Instant next_expiry_;
  std::deque<SocketCommand> commands_;
};

}  // namespace ginnel::node

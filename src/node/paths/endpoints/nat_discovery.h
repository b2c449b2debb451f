// NAT behavior discovery (RFC 8489, RFC 5780) against each hub's main and probe ports. Runs after
// every network change and then periodically.
//
// Each server has one request outstanding, sent up to kAttemptsMax times:
//
//   kMain --response--> kProbePort --response--> kFilter --response or timeout--> kDone
//     |  timeout: retry after kRetryInterval
//
// kFilter uses the dedicated kProbeSocket. On a Linux NAT whose INPUT chain accepts it, the
// unsolicited response occupies the tuple that our own packets to that port would use, which can
// remap the socket's external port for all destinations.
#pragma once
#include <optional>
#include <vector>

#include "base/core.h"
#include "base/rng.h"
#include "node/core/sockets.h"
#include "proto/stun/nat_classifier.h"
#include "proto/stun/request.h"

namespace ginnel::node {

// The STUN ports of a hub.
struct StunServer {
  Endpoint main;
  std::uint16_t probe_port = 0;  // 0 if unknown
  friend bool operator==(const StunServer&, const StunServer&) = default;
};

class NatDiscovery {
 public:
  struct Changed {};  // nat(), mapped() or udp_blocked() has changed
  using Event = Changed;

  static constexpr std::size_t kServersMax = 8;  // further ones are ignored
  static constexpr int kAttemptsMax = 3;
  // RFC 8489 section 6.2.1: an RTO of 500 ms.
  static constexpr Nanoseconds kResponseTimeout = 500ms;
  static constexpr Nanoseconds kRetryInterval = 30s;
  // Exceeds the mapping lifetime recommended by RFC 4787 (REQ-5), so that the filter has closed
  // again.
  static constexpr Nanoseconds kRefreshInterval = 600s;

  explicit NatDiscovery(Rng rng) : rng_(std::move(rng)) {}

  // Takes effect on the next network_changed().
  void set_local(std::vector<Address> addresses, std::uint16_t port);
  // Restarts discovery if the list changed.
  void set_servers(Instant now, std::vector<StunServer> servers);
  void network_changed(Instant now);
  // Reruns finished queries, keeping current results, to distinguish a dead hub from blocked UDP.
  void reprobe(Instant now);
  // Sets the minimum interval between rounds. Lowering it shortens the current wait.
  void set_backoff(Instant now, Nanoseconds backoff);

  // Returns true if the datagram matched a pending request's random transaction id.
  bool handle_response(Instant now, PathId path, const Endpoint& from, ConstBytes datagram);
  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Event> poll_event();
  std::optional<Instant> next_timeout() const;

  const stun::NatClass& nat() const { return published_.nat; }
  // Distinct server-reflexive endpoints.
  const std::vector<Endpoint>& mapped() const { return published_.mapped; }
  // The last response from a server's main port.
  struct Response {
    std::optional<Wall> clock;  // not authenticated
    Instant at;
  };
  std::optional<Response> last_response(const Endpoint& main) const;
  // Returns true if no server responded in the last round.
  bool udp_blocked() const { return published_.udp_blocked; }
  // The probe ports that did not respond in their last test, although the main ports did.
  std::vector<Endpoint> closed_probe_ports() const;
  bool has_tested_probe_ports() const;

 private:
  enum class Step : std::uint8_t { kMain, kProbePort, kFilter, kDone };
  struct Query {
    StunServer server;
    Step step = Step::kMain;
    int attempts = 0;       // of this step
    bool send_due = false;  // a request is ready to send
    std::array<std::uint8_t, 16> transaction{};
    Instant deadline;  // request timeout, or next round
    Instant finished_at;
    std::optional<Endpoint> mapped;    // as seen by the hub's main port
    std::optional<Response> response;  // from the main port; cleared on timeout
    bool is_probe_port_closed = false;
  };
  struct Published {
    stun::NatClass nat;
    std::vector<Endpoint> mapped;
    bool udp_blocked = false;
    friend bool operator==(const Published&, const Published&) = default;
  };

  void start_step(Instant now, Query& query, Step step);
  void restart_query(Instant now, Query& query);
  void advance(Instant now, Query& query, const std::optional<Endpoint>& response);
  void finish(Instant now, Query& query);
  Instant next_round(const Query& query) const;
  void publish();
  static PathId socket_of(Step step);
  static Endpoint expected_source(const Query& query);

  Rng rng_;
  Nanoseconds backoff_{};
  std::vector<Address> local_addresses_;
  std::uint16_t local_port_ = 0;
  std::vector<StunServer> servers_;
  std::vector<Query> queries_;  // one per server
  stun::NatClassifier classifier_;
  bool was_settled_ = false;  // suppresses partial results
  Published published_;
  bool changed_ = false;
};
static_assert(TimedCore<NatDiscovery>);

}  // namespace ginnel::node

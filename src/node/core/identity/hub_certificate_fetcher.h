// Fetches the certificate chains of hubs with unknown keys, using STUN Binding requests with the
// GINNEL-CERT attribute. Responses are unauthenticated: the caller verifies the chain, and the
// handshake proves key ownership.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "base/core.h"
#include "base/retry.h"
#include "base/rng.h"
#include "proto/stun/request.h"

namespace ginnel::node {

struct HubCertificate {
  std::size_t hub = 0;  // query id passed to start()
  ByteVector chain;
};

class HubCertificateFetcher {
 public:
  explicit HubCertificateFetcher(Rng rng) : rng_(std::move(rng)) {}

  // Queries the endpoints round-robin until stop(). Replaces the endpoints of an active query.
  void start(Instant now, std::size_t hub, std::vector<Endpoint> endpoints);
  // Suspends requests until `at`, e.g. after an unusable response.
  void pause(std::size_t hub, Instant at);
  // If `at` is one of the query's endpoints, sends the next request there immediately over TCP.
  void fetch_over_tcp(Instant now, std::size_t hub, const Endpoint& at);
  // Sets the pause after each round of endpoints, or 0 for none. Lowering it retries immediately.
  void set_backoff(Instant now, Nanoseconds backoff);
  void stop(std::size_t hub) { queries_.erase(hub); }

  // Returns nullopt unless the datagram answers a pending request with a certificate.
  std::optional<HubCertificate> handle_response(Instant now, const Endpoint& from,
                                                ConstBytes datagram);
  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Instant> next_timeout() const;

 private:
  struct Query {
    std::vector<Endpoint> endpoints;
    std::size_t next = 0;   // index into endpoints
    PathId path = kSocket;  // for the next request
    std::size_t request_bytes = stun::kCertRequestBytes;
    RetrySchedule retry{{.initial_delay = 500ms, .max_delay = 5s}};
    std::optional<Instant> paused_until;
    std::array<std::uint8_t, 16> transaction{};
    Endpoint sent_to;  // where that transaction was sent
  };

  Rng rng_;
  Nanoseconds backoff_{};
  std::map<std::size_t, Query> queries_;
};

}  // namespace ginnel::node

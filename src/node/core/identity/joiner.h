// Sans-I/O enrollment client that redeems a join token. It is independent of Node so that `ginnel
// join` needs no daemon.
//
//   Joiner joiner({.token = …, .endpoints = resolved}, identity, rng, now, wall);
//   drain(joiner, now, sink, deliver);  // until joiner.outcome()
//
// Hubs are tried in token order, moving on after a rejection or a short timeout. The first JOINED
// wins.
//
// The token does not know the key of a hub in Options::via. That hub first presents its
// certificate, which must belong to the token's network, and is tried after the token's hubs.
#pragma once
#include <deque>
#include <map>

#include "base/core.h"
#include "base/retry.h"
#include "node/core/identity/hub_certificate_fetcher.h"
#include "node/core/identity/local_identity.h"
#include "node/core/identity/trust_store.h"
#include "proto/wire/fragment.h"
#include "proto/wire/join.h"
#include "proto/wire/token.h"
#include "proto/wireguard/device.h"

namespace ginnel::node {

struct JoinResult {
  ByteVector chain;
  PeerRecord self;
  Prefix overlay_v4;
  std::string network_name;
  std::vector<wire::HubEntry> hubs;
};

class Joiner {
 public:
  struct Via {
    std::optional<crypto::SessionPublic> key;  // if set, the certificate must have it
    std::vector<Endpoint> endpoints;
  };
  struct Options {
    wire::Token token;
    std::vector<std::vector<Endpoint>> endpoints;  // resolved, per hub in the token
    std::string name;
    std::vector<Via> via{};
  };
  struct NoEvent {};
  using Event = NoEvent;
  using Outcome = Result<JoinResult, Rejection>;

  // `identity` must outlive the joiner.
  Joiner(Options options, const LocalIdentity& identity, Rng rng, Instant now, Wall wall);

  void handle_datagram(Instant now, PathId path, const Endpoint& from, Bytes bytes);
  // Reports the state of the driver's TCP connection to `at`.
  void set_connected(Instant now, const Endpoint& at, bool is_connected);
  void handle_timeout(Instant now);
  std::optional<Transmit> poll_transmit(Instant now, Bytes slot);
  std::optional<Event> poll_event() { return std::nullopt; }
  std::optional<Instant> next_timeout() const;

  // Set once a hub accepts or all hubs reject. On timeout, use last_rejection().
  const std::optional<Outcome>& outcome() const { return outcome_; }
  const std::optional<Rejection>& last_rejection() const { return last_rejection_; }
  // Why certificates were refused, by index in Options::via. The responses are unauthenticated.
  const std::map<std::size_t, std::string>& refusals() const { return refusals_; }

 private:
  struct Attempt {
    crypto::SessionPublic key;
    std::vector<Endpoint> endpoints;  // not empty
    std::size_t endpoint = 0;         // current index
    PathId path = kSocket;
    Instant retry_at;  // unless established
    bool established = false;
    bool rejected = false;  // permanently
    bool busy = false;      // retry in a new session
    RetrySchedule join{{.initial_delay = 250ms, .max_delay = 1s}};
    wire::Reassembler fragments;
    std::deque<ByteVector> outgoing;  // the packets of one JOIN
  };
  // How long to try each of a hub's endpoints.
  static constexpr Nanoseconds kEndpointTimeout = 1s;
  // When to try the next hub, before and after the handshake completes.
  static constexpr Nanoseconds kHandshakeTimeout = 1500ms;
  static constexpr Nanoseconds kResponseTimeout = 5s;

  Wall wall(Instant now) const { return wall_at_start_ + (now - start_); }
  Wall validation_time(Instant now, const records::Membership& membership) const;
  void try_next_hub(Instant now);
  void handle_certificate(Instant now, PathId path, const Endpoint& from,
                          const HubCertificate& found);
  void add_hub(const crypto::SessionPublic& key, PathId path, const Endpoint& at);
  void handle_device_events(Instant now);
  void handle_frames(Instant now, wireguard::PeerHandle peer, ConstBytes plaintext);
  void handle_joined(Instant now, Attempt& attempt, const wire::Joined& joined);
  void handle_rejected(Instant now, Attempt& attempt, const wire::Rejected& rejected);
  void queue_join(Attempt& attempt);
  std::vector<wire::HubEntry> hub_entries(const Attempt& responder,
                                          const records::Authority& authority) const;
  void fail(Attempt& attempt, Rejection rejection);
  void end_if_all_rejected();

  Options options_;
  const LocalIdentity& identity_;
  ByteVector enrollment_;
  Instant start_;
  Wall wall_at_start_;
  wireguard::Device device_;
  HubCertificateFetcher fetcher_;
  std::map<std::size_t, std::string> refusals_;
  // Until then, a rejection is not final while a certificate is outstanding. The limit keeps a dead
  // address from delaying the error for the whole timeout.
  std::optional<Instant> await_certificates_until_;
  std::deque<Attempt> next_hubs_;
  Instant next_hub_at_;
  std::uint32_t next_fragment_ = 0;
  std::map<wireguard::PeerHandle, Attempt> attempts_;
  std::optional<Rejection> last_rejection_;
  std::optional<Outcome> outcome_;
};

static_assert(ProtocolCore<Joiner>);

}  // namespace ginnel::node

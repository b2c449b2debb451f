// Tracks the pings of `ginnel ping`. A pong is accepted once, and only from the pinged peer. The
// RTT is measured locally rather than from the echoed timestamp.
#pragma once
#include <deque>

#include "node/core/component.h"
#include "proto/wire/ping.h"

namespace ginnel::node {

class Pings : Component {
 public:
  // Beyond this, the oldest ping is evicted and its pong ignored.
  static constexpr std::size_t kPingsMax = 1024;

  explicit Pings(const NodeContext& node)
      : Component(node), names_(node.services.names), opener_(node.services.opener) {}

  // `id`: the number of this run of `ginnel ping`. PongReceived follows if an answer comes. Errors:
  // those of NameResolver::resolve, kUnreachable.
  Result<void, Error> send(Instant now, std::string_view peer, std::uint64_t id,
                           std::uint32_t sequence, std::size_t size);
  void handle_pong(Instant now, const Session& session, const wire::Ping& ping);

 private:
  struct Key {
    Id peer;
    std::uint64_t id = 0;
    std::uint32_t sequence = 0;
    friend bool operator==(const Key&, const Key&) = default;
  };
  struct PendingPing {
    Key key;
    Instant sent_at;
  };
  Service<NameResolver> names_;
  Service<SessionOpener> opener_;
  std::deque<PendingPing> pending_;
};

}  // namespace ginnel::node

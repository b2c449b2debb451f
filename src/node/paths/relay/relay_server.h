// The relay service of a hub or peer relay: assigns slots, forwards packets between them and
// enforces the rate limit. The caller decides who gets a slot.
//
// A node has at most one slot, whose index and key stay the same until it is released. Only move()
// changes where its packets go, so the source of a relayed packet cannot redirect them.
#pragma once
#include "dataplane/shared_relay.h"
#include "node/core/component.h"
#include "proto/relay/index_allocator.h"

namespace ginnel::node {

class RelayServer : Component {
 public:
  RelayServer(const NodeContext& context, Rng& rng) : Component(context), rng_(rng) {}
  // Requires capacity() > 0.
  void start();

  // The number of slots; 0 if this node does not relay.
  std::size_t capacity() const;
  std::size_t slots_in_use() const { return slots_.size(); }
  // The aggregate limit in bytes per second.
  std::uint64_t rate() const { return capacity() > 0 ? config_.relay_rate : relay::kUnlimited; }

  // Returns the node's slot, creating it with `route` if necessary. Null if all are in use.
  const RelaySlot* acquire(const Id& id, const wireguard::Route& route);
  const RelaySlot* find_slot(const Id& id) const;
  void move(const Id& id, const wireguard::Route& route);
  // Sets where copies for the node's standby uplink go. Requires a validated address.
  void set_standby(const Id& id, const Endpoint& to, Instant until);
  void release(const Id& id);
  // Schedules release(), replacing any earlier schedule.
  void release_at(const Id& id, Instant at) { expiry_.set(id, at); }
  void cancel_release(const Id& id) { expiry_.stop(id); }

  // Returns the next hop, or nullopt to drop the datagram. Unused with forwarding threads.
  std::optional<Transmit> forward(Instant now, Bytes datagram);
  // Call after the configured rate has changed.
  void apply_rate();
  // Sends a node its fair share of the rate.
  void send_rate_advice(Instant now, const relay::RateUpdate& advice);
  void send_rate(const Id& id, std::uint64_t fair_rate = UINT64_MAX);

  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return expiry_.next(); }

 private:
  void change_table(const dataplane::RelayChange& change);

  Rng& rng_;
  std::optional<relay::IndexAllocator> indices_;
  std::optional<dataplane::SharedRelay> table_;
  std::map<Id, RelaySlot> slots_;
  DeadlineQueue<Id> expiry_;
  Instant next_rate_notice_;
};

}  // namespace ginnel::node

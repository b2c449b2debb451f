// Test fixture that runs complete nodes on a simulated network in virtual time. It starts with one
// hub.
//
//   class MyTest : public NodeTest {};
//   const auto alice = join_and_start("alice");
//   ASSERT_TRUE(wire_.run(3s, [&] { return sees_online(*alice, "hub"); }));
#pragma once
#include <gtest/gtest.h>

#include <functional>

#include "base/drain.h"
#include "node/identity/bootstrap.h"
#include "node/identity/joiner.h"
#include "node/node.h"
#include "node/testing/impostor.h"

namespace ginnel::node {

inline constexpr Wall kEpoch{1'700'000'000'000'000'000};
inline constexpr Nanoseconds kOneWayDelay = 25ms;  // relayed RTT = 100 ms
inline const Prefix kOverlay = *Prefix::parse("10.66.0.0/16");

// A type-erased endpoint on the simulated network, such as a Node or a Joiner.
struct TestHost {
  Endpoint endpoint;
  std::function<void(Instant, const Endpoint&, Bytes)> receive;
  std::function<void(Instant)> timeout;
  std::function<std::optional<Instant>(Instant)> pump;  // drains; returns the next deadline
  std::optional<Instant> deadline;
  bool down = false;
};

// The endpoint of a node's kProbeSocket.
inline Endpoint probe_socket_endpoint(Endpoint at) {
  at.port = static_cast<std::uint16_t>(at.port + (at.port == 7700 ? 1 : 1000));
  return at;
}

class Wire {
 public:
  struct Slot {
    Wire& wire;
    Endpoint from;
    std::array<std::byte, 2048> buffer{};
    std::span<std::byte> slot() { return buffer; }
    void commit(const Transmit& t) {
      Endpoint source = from;
      if (t.path == kProbeSocket) source = probe_socket_endpoint(source);
      wire.send(source, t.to, ConstBytes(buffer).first(t.size));
    }
  };

  void add(std::shared_ptr<TestHost> host) { hosts_.push_back(std::move(host)); }
  // Destroys the hosts with this address, so that they no longer cost time or memory.
  void remove(const Address& address) {
    std::erase_if(hosts_, [&](const auto& host) { return host->endpoint.address == address; });
  }
  void send(const Endpoint& from, const Endpoint& to, ConstBytes bytes) {
    ++sent_;
    if (tap) tap(from, to, bytes);
    constexpr std::size_t kIpAndUdpBytes = 28;
    if (bytes.size() + kIpAndUdpBytes > mtu_bytes || (drop && drop(from, to))) return;
    const Nanoseconds delay = kOneWayDelay + (extra_delay ? extra_delay(from, to) : 0ns);
    in_flight_.emplace(std::pair(now_ + delay, sent_), Packet{from, to, to_vector(bytes)});
  }
  // Runs until the predicate holds. Returns false if `limit` elapses first.
  bool run(Nanoseconds limit, const std::function<bool()>& until) {
    const Instant end = now_ + limit;
    for (;;) {
      pump();
      if (until()) return true;
      Instant next = end;
      if (!in_flight_.empty()) next = std::min(next, in_flight_.begin()->first.first);
      for (const auto& s : hosts_) {
        if (!s->down && s->deadline) next = std::min(next, std::max(*s->deadline, now_));
      }
      if (next >= end) {
        now_ = end;
        return false;
      }
      now_ = next;
      step();
    }
  }
  Instant now() const { return now_; }

  std::function<bool(const Endpoint&, const Endpoint&)> drop;
  std::size_t mtu_bytes = 65'535;  // of an IPv4 packet; larger ones are dropped
  std::function<Nanoseconds(const Endpoint&, const Endpoint&)> extra_delay;
  std::function<void(const Endpoint&, const Endpoint&, ConstBytes)> tap;  // sees each datagram

 private:
  struct Packet {
    Endpoint from, to;
    ByteVector bytes;
  };
  void pump() {
    for (const auto& s : hosts_) {
      if (!s->down) s->deadline = s->pump(now_);
    }
  }
  void step() {
    for (const auto& s : hosts_) {
      if (!s->down && s->deadline && *s->deadline <= now_) s->timeout(now_);
    }
    while (!in_flight_.empty() && in_flight_.begin()->first.first <= now_) {
      Packet packet = std::move(in_flight_.begin()->second);
      in_flight_.erase(in_flight_.begin());
      for (const auto& s : hosts_) {
        if (s->endpoint == packet.to && !s->down) s->receive(now_, packet.from, packet.bytes);
      }
    }
  }

  Instant now_{1'000'000'000};
  std::uint64_t sent_ = 0;
  std::vector<std::shared_ptr<TestHost>> hosts_;
  std::map<std::pair<Instant, std::uint64_t>, Packet> in_flight_;
};

struct TestNode {
  Config config;
  LocalIdentity identity;
  std::unique_ptr<Node> node;
  std::shared_ptr<TestHost> host;
  std::map<std::string, ByteVector> disk;
  bool fail_stores = false;
  // Overrides storage. Must report the result to the node.
  std::function<void(const StoreRequest&)> store;
  std::vector<Event> events;
  std::vector<std::pair<std::string, std::string>> messages;  // from, text
  std::vector<AckCompleted> acks;
  int pongs = 0;
};

class NodeTest : public ::testing::Test {
 protected:
  explicit NodeTest(const Endpoint& hub_endpoint = {Address::v4(203, 0, 113, 9), 7700})
      : kHubEndpoint(hub_endpoint) {}
  void SetUp() override {
    identity_ = create_network({"hub", kOverlay}, rng_, wall()).value();
    PersistentState stored;
    stored.election = bootstrap_election(identity_);
    hub_ = start_hub(identity_, 1, stored);
  }
  Wall wall() const { return kEpoch + (wire_.now() - Instant{}) + clock_error_; }

  std::shared_ptr<TestNode> start(Config config, LocalIdentity identity, const Endpoint& at,
                                  std::uint64_t epoch, const PersistentState& stored = {}) {
    auto out = std::make_shared<TestNode>();
    config.gossip = gossip_;
    out->config = config;
    out->identity = identity.clone();
    out->node = std::make_unique<Node>(std::move(config), std::move(identity), stored, epoch,
                                       rng_.fork("node"), wire_.now(), wall());
    out->host = std::make_shared<TestHost>();
    out->host->endpoint = at;
    TestNode* self = out.get();
    out->host->receive = [self](Instant now, const Endpoint& from, Bytes bytes) {
      self->node->handle_datagram(now, kSocket, from, bytes);
    };
    out->host->timeout = [self](Instant now) { self->node->handle_timeout(now); };
    out->host->pump = [this, self](Instant now) {
      Wire::Slot outbox{wire_, self->host->endpoint};
      std::optional<Instant> next;
      for (std::size_t before = 0;;) {
        next =
            drain(*self->node, now, outbox, [&](Event event) { handle(*self, std::move(event)); });
        if (self->events.size() == before) return next;
        before = self->events.size();
      }
    };
    wire_.add(out->host);
    add_probe_socket(out);
    return out;
  }
  void add_probe_socket(const std::shared_ptr<TestNode>& node) {
    auto host = std::make_shared<TestHost>();
    host->endpoint = probe_socket_endpoint(node->host->endpoint);
    host->receive = [self = node.get()](Instant now, const Endpoint& from, Bytes bytes) {
      if (!self->host->down) self->node->handle_datagram(now, kProbeSocket, from, bytes);
    };
    host->pump = [node](Instant) { return std::optional<Instant>(); };
    wire_.add(host);
  }
  void handle(TestNode& test_node, Event event) {
    if (auto* store = std::get_if<StoreRequest>(&event)) {
      if (test_node.store) return test_node.store(*store);
      if (test_node.fail_stores) return test_node.node->handle_store_failed(store->ticket);
      test_node.disk[store->name] = store->bytes;
      if (store->bytes.empty()) test_node.disk.erase(store->name);
      test_node.node->handle_stored(store->ticket);
    } else if (auto* ready = std::get_if<MessageReady>(&event)) {
      while (auto message =
                 test_node.node->receiver().take(wire_.now(), ready->from, ready->channel)) {
        const auto info = test_node.node->status().peer_info(wire_.now(), ready->from);
        test_node.messages.emplace_back(info ? info->name : "?",
                                        std::string(as_string_view(message->first_message())));
        test_node.node->receiver().acknowledge(*message);
      }
    } else if (auto* ack = std::get_if<AckCompleted>(&event)) {
      test_node.acks.push_back(*ack);
    } else if (std::get_if<PongReceived>(&event)) {
      ++test_node.pongs;
    }
    test_node.events.push_back(std::move(event));
  }
  std::shared_ptr<TestNode> start_hub(const LocalIdentity& identity, std::uint64_t epoch,
                                      const PersistentState& stored = {}) {
    Config config;
    config.network_name = "home";
    config.overlay_v4 = kOverlay;
    config.hub = HubConfig{.public_endpoint = kHubEndpoint,
                           .probe_port = static_cast<std::uint16_t>(kHubEndpoint.port + 1)};
    return start(std::move(config), identity.clone(), kHubEndpoint, epoch, stored);
  }
  // Runs a Joiner to completion. `hub_endpoint` is that of the token's first hub.
  Joiner::Outcome join(const std::string& token_text, LocalIdentity& identity,
                       const std::string& name, std::optional<Endpoint> hub_endpoint = {}) {
    const auto token = wire::parse_token(token_text);
    identity.network = token->network;
    Joiner::Options options{
        .token = {}, .endpoints = {{hub_endpoint.value_or(kHubEndpoint)}}, .name = name};
    options.token = *wire::parse_token(token_text);
    for (std::size_t i = 1; i < options.token.hubs.size(); ++i) {
      options.endpoints.push_back({*Endpoint::parse(options.token.hubs[i].endpoints.front())});
    }
    const Endpoint at{Address::v4(198, 51, 100, 99), ++port_};
    auto joiner = std::make_shared<Joiner>(std::move(options), identity, rng_.fork("join"),
                                           wire_.now(), wall());
    auto host = std::make_shared<TestHost>();
    host->endpoint = at;
    host->receive = [joiner](Instant now, const Endpoint& from, Bytes bytes) {
      joiner->handle_datagram(now, kSocket, from, bytes);
    };
    host->timeout = [joiner](Instant now) { joiner->handle_timeout(now); };
    host->pump = [this, joiner, at](Instant now) {
      Wire::Slot outbox{wire_, at};
      return drain(*joiner, now, outbox, [](auto) {});
    };
    wire_.add(host);
    wire_.run(10s, [&] { return joiner->outcome().has_value(); });
    host->down = true;
    if (joiner->outcome()) return *joiner->outcome();
    return Fail(joiner->last_rejection().value_or(Rejection{}));
  }
  std::shared_ptr<TestNode> join_and_start(const std::string& name) {
    auto [config, identity] = enroll(name);
    return start(std::move(config), std::move(identity), next_endpoint(), 5);
  }
  // A new endpoint for a peer. If the hub has a loopback address, the peer has the same one.
  Endpoint next_endpoint() {
    ++last_host_;
    if (!kHubEndpoint.address.is_loopback()) return {Address::v4(198, 51, 100, last_host_), 4000};
    return {kHubEndpoint.address, static_cast<std::uint16_t>(4000 + last_host_)};
  }
  // Joins the network; returns the configuration and identity for a new node.
  std::pair<Config, LocalIdentity> enroll(const std::string& name, Role role = Role::kPeer) {
    const std::string token = hub_->node->admin().invite(wire_.now(), {.role = role}).value();
    LocalIdentity identity = make_identity(role, identity_.network, rng_);
    auto joined = join(token, identity, name);
    if (!joined) {
      ADD_FAILURE() << joined.error().text;
      return {Config(), std::move(identity)};
    }
    identity.chain = joined->chain;
    Config config;
    config.network_name = joined->network_name;
    config.overlay_v4 = joined->overlay_v4;
    for (const auto& hub : joined->hubs) config.hubs.push_back({hub.session, {kHubEndpoint}});
    return {std::move(config), std::move(identity)};
  }
  // Appoints a new admin key that `holder` has.
  void make_admin(TestNode& holder) {
    const auto& key = holder.identity.admin_key.emplace(records::SigningKey::generate(rng_));
    holder.node->admin_signer().set_key(key.clone());
    ASSERT_TRUE(holder.node->admin_keys().appoint(wire_.now(), *identity_.root_key,
                                                  crypto::derive_public_key(key),
                                                  holder.node->self().name));
  }
  // Connects an Impostor at `at` to `target`.
  std::shared_ptr<Impostor> start_impostor(const LocalIdentity& identity, const TestNode& target,
                                           const Endpoint& at) {
    const Impostor::Target destination{target.node->self().session_key, target.host->endpoint};
    auto out = std::make_shared<Impostor>(identity, destination, wire_.now(), wall());
    auto host = std::make_shared<TestHost>();
    host->endpoint = at;
    host->receive = [out](Instant now, const Endpoint& from, Bytes bytes) {
      out->receive(now, from, bytes);
    };
    host->timeout = [out](Instant now) { out->timeout(now); };
    host->pump = [this, out, at](Instant now) {
      Wire::Slot outbox{wire_, at};
      return out->pump(now, outbox);
    };
    wire_.add(host);
    return out;
  }
  bool sees_online(const TestNode& observer, const std::string& name) {
    const auto id = observer.node->resolve(name);
    if (!id) return false;
    const auto info = observer.node->status().peer_info(wire_.now(), *id);
    return info && info->state == PeerState::kOnline;
  }

  const Endpoint kHubEndpoint;
  Rng rng_ = Rng::from_seed(42);
  Wire wire_;
  LocalIdentity identity_;
  std::shared_ptr<TestNode> hub_;
  std::uint16_t port_ = 1000;
  std::uint8_t last_host_ = 0;
  std::optional<swim::Config> gossip_;  // for nodes started later
  Nanoseconds clock_error_{};           // for nodes started later
};

}  // namespace ginnel::node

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
#include "node/admin/admin_keys.h"
#include "node/core/identity/bootstrap.h"
#include "node/core/identity/joiner.h"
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
  void send(const Endpoint& from, const Endpoint& to, ConstBytes bytes);
  // Runs until the predicate holds. Returns false if `limit` elapses first.
  bool run(Nanoseconds limit, const std::function<bool()>& until);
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
  void pump();
  void step();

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
  void SetUp() override;
  Wall wall() const { return kEpoch + (wire_.now() - Instant{}) + clock_error_; }

  std::shared_ptr<TestNode> start(Config config, LocalIdentity identity, const Endpoint& at,
                                  std::uint64_t epoch, const PersistentState& stored = {});
  void add_probe_socket(const std::shared_ptr<TestNode>& node);
  void handle(TestNode& test_node, Event event);
  std::shared_ptr<TestNode> start_hub(const LocalIdentity& identity, std::uint64_t epoch,
                                      const PersistentState& stored = {});
  // Runs a Joiner to completion. `hub_endpoint` is that of the token's first hub.
  Joiner::Outcome join(const std::string& token_text, LocalIdentity& identity,
                       const std::string& name, std::optional<Endpoint> hub_endpoint = {});
  std::shared_ptr<TestNode> join_and_start(const std::string& name);
  // A new endpoint for a peer. If the hub has a loopback address, the peer has the same one.
  Endpoint next_endpoint() {
    ++last_host_;
    if (!kHubEndpoint.address.is_loopback()) return {Address::v4(198, 51, 100, last_host_), 4000};
    return {kHubEndpoint.address, static_cast<std::uint16_t>(4000 + last_host_)};
  }
  // Joins the network; returns the configuration and identity for a new node.
  std::pair<Config, LocalIdentity> enroll(const std::string& name, Role role = Role::kPeer);
  // Appoints a new admin key that `holder` has.
  void make_admin(TestNode& holder, const std::string& key_name = "");
  void remove_admin(Node& on, const std::string& key, const RemovalOptions& options);
  // Connects an Impostor at `at` to `target`.
  std::shared_ptr<Impostor> start_impostor(const LocalIdentity& identity, const TestNode& target,
                                           const Endpoint& at);
  bool sees_online(const TestNode& observer, const std::string& name);

  const Endpoint kHubEndpoint;
  Rng rng_ = Rng::from_seed(42);
  Wire wire_;
  LocalIdentity identity_;
  std::shared_ptr<TestNode> hub_;
  std::uint16_t port_ = 1000;
  std::uint8_t last_host_ = 0;
  std::optional<swim::Config> gossip_;                // for nodes started later
  std::uint32_t watch_limit_ = Config().watch_limit;  // for nodes started later
  Nanoseconds clock_error_{};                         // for nodes started later
};

}  // namespace ginnel::node

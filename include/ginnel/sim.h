/// @file
/// An in-process simulated network for testing applications. It runs in virtual time, so an hour
/// takes seconds, and is deterministic for a given seed.
///
/// @code
///   ginnel::sim::Network net;
///   net.link("a", "b", {.loss = .05, .rtt = 80ms});
///   auto chat = net["b"].on_message("chat", [](const ginnel::Message& m) { ... });
///   net["a"].send("b", "chat", "hello").value();
///   net.run_for(10s);
/// @endcode
///
/// Nodes run the production code, apart from sockets. A hub named "hub" is created automatically.
/// Time advances, and handlers run, only inside run_for(), run_until() and the blocking calls of a
/// Node, such as Future::get(). Unlike on a real node, these return immediately if called from a
/// handler.
///
/// Not thread-safe. Link with ginnel::sim.
#pragma once
#include <ginnel/node.h>

#include <memory>

namespace ginnel::sim {
/// Avoids a symbol clash with the simulator's internal Network class.
inline namespace library {

/// Link characteristics, applied in both directions.
struct LinkOptions {
  double loss = 0;                     ///< Packet loss probability, 0 to 1.
  std::chrono::nanoseconds rtt{0};     ///< Round-trip time.
  std::chrono::nanoseconds jitter{0};  ///< Maximum random extra one-way delay.
  std::uint64_t bits_per_second = 0;   ///< 0 is unlimited.
};

/// The type of NAT in front of a node.
enum class Nat {
  kNone,       ///< No NAT.
  kHome,       ///< Endpoint-independent mapping; hole punching works.
  kSymmetric,  ///< Endpoint-dependent mapping; two of these need a relay.
};

/// A simulated network of nodes. See sim.h.
class Network {
 public:
  /// Limited by the simulator's address space. Exceeding it fails an assertion.
  static constexpr std::size_t kNodesMax = 200;

  /// Creates a network with one hub. `seed` determines all random choices.
  explicit Network(std::uint64_t seed = 1);
  ~Network();  ///< Closes all nodes.
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  /// Adds a node and returns once it has joined. `name` is 1 to 63 characters from a-z, 0-9 and
  /// "-".
  Node& add(std::string_view name, Nat nat = Nat::kNone);
  /// Returns the named node, adding it without a NAT if necessary. The reference is valid for the
  /// lifetime of the network.
  Node& operator[](std::string_view name);

  /// Configures the link between two nodes, adding them if necessary. Traffic is relayed through
  /// "hub" initially and whenever the direct link is down, so impair the links to the hub as well
  /// to degrade all paths.
  void link(std::string_view a, std::string_view b, const LinkOptions& link);

  /// Runs the network for `duration` of virtual time.
  void run_for(std::chrono::nanoseconds duration);
  /// Runs in 1 ms steps until `predicate` returns true. Returns false if `limit` elapses first.
  bool run_until(const std::function<bool()>& predicate,
                 std::chrono::nanoseconds limit = std::chrono::minutes(1));
  /// Returns the virtual time elapsed since construction.
  std::chrono::nanoseconds now() const;

 private:
  struct World;
  std::unique_ptr<World> world_;
};

}  // namespace library
}  // namespace ginnel::sim

// Runs a TcpStack in a sandboxed child process, which starts with the first packet or dial() and is
// replaced when it fails. Its messages are validated, but in Mode::kHost a compromised child can
// forge connections to served ports. See docs/design/userspace.md.
//
// Event loop thread only, unless noted. The child is killed when that thread ends.
#pragma once
#include "base/per_peer_quota.h"
#include "base/token_bucket.h"
#include "daemon/tcp_switch/stack_link.h"
#include "daemon/tcp_switch/tcp_stack.h"
#include "io/linux/child_process.h"
#include "io/linux/tun.h"

namespace ginnel::tcp_switch {

class StackProcess {
 public:
  /// Packets and new connections wait for a start that this delays.
  static constexpr TokenBucket kStartRate{5, 5s};
  /// A peer whose packet crashes the stack is ignored for this long.
  static constexpr Nanoseconds kQuarantineTime = 10min;
  /// Further addresses are not quarantined.
  static constexpr std::size_t kQuarantinedMax = 1024;
  /// Beyond this, dial() fails and inbound connections are reset.
  static constexpr std::size_t kFlowsMax = 16'000;
  /// The stack reports ended and refused flows only at a tick. One peer may therefore have this
  /// many flows beyond the connection limit, after which its SYNs are dropped.
  static constexpr std::size_t kEndedFlowsPerPeerMax = 1024;

  enum class Role : std::uint8_t { kClient, kServer };

  struct Options {
    TcpStack::Mode mode;
    std::size_t connection_limit = kConnectionLimitMin;
    std::function<void(const BoundFlow&, std::unique_ptr<Connection>)> on_accepted;
    /// The last chance to read a flow's packets from device() while role_in() finds it.
    std::function<void()> before_flow_ends;
    std::function<void(const std::string& reason)> on_failure;
  };

  /// Errors: kInternal (out of descriptors).
  static Result<std::unique_ptr<StackProcess>, Error> open(io::EventLoop& loop, DropCounters& drops,
                                                           Options options);
  ~StackProcess();
  /// Gives the child a moment to reset its connections, and ends it.
  void stop();

  /// Sets this node's addresses, and the listening ports for Mode::kHost.
  void configure(std::vector<Address> addresses, std::set<std::uint16_t> ports);
  /// Errors: ENOBUFS. The connection reports those of TcpStack::dial().
  DialResult dial(const Address& source, const Endpoint& to);
  /// Makes the transparent stack accept the connection that the packet `syn` opens.
  void accept(ConstBytes syn);
  /// Call at the end of each loop iteration. May wake connections.
  void flush();

  std::size_t connection_limit() const { return options_.connection_limit; }
  /// Exchanges packets with the stack, across restarts. Thread-safe.
  const io::Tun& device() const { return *packets_.second; }
  /// Whether any connection is open. Thread-safe.
  bool has_flows() const { return has_flows_; }
  /// The stack's side of a flow, unless that is unknown or has ended. Thread-safe.
  std::optional<Role> role_in(const BoundFlow& flow) const;

 private:
  struct FlowEntry {
    Role role;
    Address peer;  // whose share it uses
  };

  StackProcess(io::EventLoop& loop, DropCounters& drops, Options options, io::Tun::Pair packets);
  Result<void, Error> start_on_demand();
  void discard_traffic();
  void schedule_start();
  void send_configuration();
  void start();
  Result<void, Error> spawn();
  bool handle_message(const LinkMessage& message);
  bool handle_accepted(const LinkMessage& message);
  const Address& peer_of(const BoundFlow& flow) const;
  bool has_space_for(const BoundFlow& flow) const;
  void add_flow(const BoundFlow& flow, Role role);
  void remove_flow(const BoundFlow& flow);
  std::string kill_child();
  void restart(const std::string& reason);

  io::EventLoop& loop_;
  DropCounters& drops_;
  const Options options_;
  const io::Tun::Pair packets_;  // the child gets the first
  const std::uint32_t first_port_;
  std::uint32_t port_counter_ = 0;
  std::uint64_t next_id_ = 0;
  std::vector<Address> addresses_;
  std::set<std::uint16_t> ports_;
  std::map<Address, Instant> quarantined_;  // until then

  bool is_needed_ = false;    // the child is running or scheduled to start
  bool has_started_ = false;  // the current child has sent kStarted
  Instant starts_full_at_;
  io::Alarm start_ = loop_.add_alarm([this] { start(); });
  std::optional<io::ChildProcess> child_;
  StackLink link_;
  PerPeerQuota<Address> flow_quota_;

  std::atomic<bool> has_flows_{false};
  mutable std::mutex mutex_;  // held to change flows_, and by other threads to read it
  std::map<BoundFlow, FlowEntry> flows_;
  // Counts the flows by a hash of their ports, to keep almost all other traffic away from the lock.
  std::array<std::atomic<std::uint16_t>, 32768> flow_counts_{};
};

}  // namespace ginnel::tcp_switch

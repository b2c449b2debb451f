// Carries TCP between sockets, the userspace stack and streams, on its own thread. See
// docs/design/ports.md and userspace.md.
//
// Public methods are thread-safe, except for stop().
#pragma once
#include <set>
#include <thread>

#include "base/fair_share.h"
#include "daemon/tcp_switch/drops.h"
#include "daemon/tcp_switch/packet_filter.h"
#include "daemon/tcp_switch/session.h"
#include "daemon/tcp_switch/stream_pipe.h"
#include "io/linux/tun.h"
#include "runtime/forwarding/packet_diverter.h"

namespace ginnel::tcp_switch {

class StackProcess;
class TunBridge;

class TcpSwitch final : Overlay {
 public:
  struct Options {
    /// The kernel's TUN device. If null, the TCP switch runs the userspace stack.
    const io::Tun* tun;
    /// Runs the following functions. Must stay alive until stop() returns.
    io::EventLoop& control_loop;
    std::function<void(const std::string&, std::function<void(NameInfo)> done)> look_up;
    /// With a `source`, the destination is a published port of this node.
    std::function<void(const std::optional<Address>& source, const Endpoint&,
                       std::shared_ptr<StreamPipe>)>
        open_stream;
    /// With a TUN device: whether to accept a SYN of this host, to which a marker has responded, in
    /// the place of its destination. Without one: whether the stack is to get a SYN from the
    /// tunnel.
    std::function<bool(ConstBytes syn)> takes_syn;
    std::function<void(const std::string& reason)> on_stack_failure;
  };
  struct Settings {
    std::vector<Address> addresses{};          ///< This node's overlay addresses.
    std::shared_ptr<io::TcpListener> proxy{};  ///< Null if the proxy is off.
  };

  /// Errors: kInternal (out of descriptors).
  static Result<std::unique_ptr<TcpSwitch>, Error> start(Options options);
  ~TcpSwitch();
  /// Resets all connections and joins the thread. stack_device() and diverter() stay valid.
  void stop();

  /// The userspace stack's replacement for the TUN device, or null if the kernel's is used.
  const io::Tun* stack_device() const;
  /// Must see all packets from and to the device.
  forwarding::PacketDiverter* diverter() { return diverter_.get(); }
  std::map<std::string_view, std::uint64_t> drops() const { return drops_.by_name(); }
  /// Applies to new connections.
  void configure(Settings settings);
  /// Sets the targets of the entries of ports.serve that are published.
  void set_served(std::map<std::uint16_t, Endpoint> targets);
  /// Connects a socket that was accepted on a published port to its target or its program.
  void accept_published(io::TcpStream client);
  /// Connects the stream socket `client` to `target`, after sending it the outcome in `format`.
  void connect(io::Fd client, Target target, ResponseFormat format);
  /// Likewise for a stream. If `target` has sources, it must be this node.
  std::shared_ptr<StreamPipe> accept_stream(Target target, ResponseFormat format);

 private:
  // Whose share of the limit a connection uses: the address of the remote node, and the port of the
  // server. The clients of the proxy and of connect() all use the default.
  struct Claimant {
    Address peer{};
    std::uint16_t port = 0;
  };
  struct Entry {
    std::unique_ptr<Session> session;
    io::Alarm alarm;
    Claimant claimant;
  };

  TcpSwitch(Options options, std::unique_ptr<io::EventLoop> loop);
  Result<void, Error> open_stack();
  void look_up(const std::string& name, std::function<void(NameInfo)> done) override;
  DialResult dial(const Endpoint& to) override;
  DialResult dial_preferring_stream(const Endpoint& to) override;
  DialResult dial_as(const Address& source, const Endpoint& to) override;
  DialResult dial_served(const Address& source, const Endpoint& to);
  DialResult dial_stream(const std::optional<Address>& source, const Endpoint& to);
  bool is_own(const Address& address) const;

  void run();
  void forward_from_stack();
  void offer_syn(ByteVector syn);
  void configure_stack();
  void apply(const Settings& settings);
  void watch_proxy();
  void pause_proxy();
  void accept_proxy_client();
  void accept_from_stack(const BoundFlow& flow, std::unique_ptr<Connection> client);
  void accept_inbound(const Address& source, const Endpoint& to,
                      std::unique_ptr<Connection> client);
  void accept_request(std::unique_ptr<Connection> client, const Target& target,
                      const ResponseFormat& format, bridge::Splice::Framing framing);
  bool has_capacity(const Claimant& claimant) const;
  template <class... Arguments>
  void add_session(const Claimant& claimant, Arguments&&... arguments);
  void advance_sessions();

  const Options options_;
  std::unique_ptr<io::EventLoop> loop_;
  DropCounters drops_;
  std::unique_ptr<StackProcess> stack_;
  std::shared_ptr<forwarding::PacketDiverter> diverter_;
  TunBridge* bridge_ = nullptr;               // diverter_, if there is a TUN device
  std::atomic<std::size_t> offered_syns_{0};  // that wait in the control loop
  // Only the TCP switch's thread uses the following members.
  Settings settings_;
  std::map<std::uint16_t, Endpoint> served_;
  io::Alarm resume_proxy_ = loop_->add_alarm([this] { watch_proxy(); });
  std::uint64_t next_id_ = 0;
  std::set<std::uint64_t> woken_;
  std::map<std::uint64_t, Entry> sessions_;
  FairQuota<Address, std::uint16_t> quota_;  // counts sessions_

  std::thread thread_;
};

}  // namespace ginnel::tcp_switch

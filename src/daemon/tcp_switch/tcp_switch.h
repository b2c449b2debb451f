// Carries TCP between sockets, the userspace stack and streams, on its own thread. See
// docs/design/ports.md and userspace.md.
//
// Public methods are thread-safe, except for stop().
#pragma once
#include <set>
#include <thread>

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
  /// Connections of local clients. Further clients of the proxy wait in the listen backlog.
  static constexpr std::size_t kOutboundMax = 512;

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
    /// Whether the address is that of a node, possibly this one.
    std::function<bool(const Address&)> is_member;
    std::function<void(ConstBytes packet)> send_packet;
    std::function<void(const std::string& reason)> on_stack_failure;
  };
  struct Settings {
    std::vector<Address> addresses{};            ///< This node's overlay addresses.
    std::map<std::uint16_t, Endpoint> served{};  ///< The target of each inbound port.
    std::shared_ptr<io::TcpListener> proxy{};    ///< Null if the proxy is off.
  };

  /// Errors: kInternal (out of descriptors).
  static Result<std::unique_ptr<TcpSwitch>, Error> start(Options options);
  ~TcpSwitch();
  /// Resets all connections and joins the thread. stack_device() and diverter() stay valid.
  void stop();

  /// The userspace stack's replacement for the TUN device, or null if the kernel's is used.
  const io::Tun* stack_device() const;
  /// Must see all packets from and to the kernel's TUN device. Null without one.
  forwarding::PacketDiverter* diverter();
  std::map<std::string_view, std::uint64_t> drops() const { return drops_.by_name(); }
  /// Applies to new connections.
  void configure(Settings settings);
  /// Sets the ports that listeners have published at this node's addresses.
  void set_published(std::set<std::uint16_t> ports);
  /// Connects the stream socket `client` to `target`, after sending it the outcome in `format`.
  void connect(io::Fd client, Target target, ResponseFormat format);
  /// Likewise for a stream. If `target` has a source, it must be one of this node's addresses.
  std::shared_ptr<StreamPipe> accept_stream(Target target, ResponseFormat format);

 private:
  struct Entry {
    std::unique_ptr<Session> session;
    io::Alarm alarm;
    std::optional<Address> source;  // set for inbound connections
    // Set if the stack has accepted a connection of this host in that node's place.
    std::optional<Address> destination{};
    std::uint16_t port = 0;  // of the server, if there is a source or a destination
  };

  TcpSwitch(Options options, std::unique_ptr<io::EventLoop> loop);
  Result<void, Error> open_stack();
  void look_up(const std::string& name, std::function<void(NameInfo)> done) override;
  DialResult dial(const Endpoint& to) override;
  DialResult dial_preferring_stream(const Endpoint& to) override;
  DialResult dial_as(const Address& source, const Endpoint& to) override;
  DialResult dial_after_refusal(const std::optional<Address>& source, const Endpoint& to) override;
  DialResult dial_served(const Address& source, const Endpoint& to);
  DialResult dial_stream(const std::optional<Address>& source, const Endpoint& to);
  bool is_own(const Address& address) const;
  bool may_use_published(const Address& source);

  void run();
  void open_bridge();
  void forward_from_stack();
  void take_over(ByteVector syn);
  void configure_stack();
  void apply(const Settings& settings);
  void watch_proxy();
  void pause_proxy();
  void accept_proxy_client();
  void accept_inbound(const BoundFlow& flow, std::unique_ptr<Connection> client);
  template <class... Arguments>
  Entry& add_session(const std::optional<Address>& source, Arguments&&... arguments);
  std::size_t count_sessions(const std::optional<Address>& source) const;
  void advance_sessions();

  const Options options_;
  std::unique_ptr<io::EventLoop> loop_;
  DropCounters drops_;
  std::unique_ptr<StackProcess> stack_;
  std::unique_ptr<TunBridge> bridge_;  // null without a TUN device
  // Only the TCP switch's thread uses the following members.
  Settings settings_;
  std::set<std::uint16_t> published_;
  io::Alarm resume_proxy_ = loop_->add_alarm([this] { watch_proxy(); });
  std::uint64_t next_id_ = 0;
  std::set<std::uint64_t> woken_;
  std::map<std::uint64_t, Entry> sessions_;

  std::thread thread_;
};

}  // namespace ginnel::tcp_switch

// Carries TCP between this host's sockets and the overlay, on its own thread: outbound for the
// proxy and `ginnel nc`, and inbound for the streams of other proxies and, without a TUN device,
// for the served ports. See docs/design/userspace.md.
//
// Public methods are thread-safe, except for stop().
#pragma once
#include <thread>

#include "daemon/gateway/session.h"
#include "daemon/gateway/stack_driver.h"
#include "daemon/gateway/stream_pipe.h"
#include "daemon/gateway/tun_dialer.h"

namespace ginnel::gateway {

class Gateway final : Overlay {
 public:
  /// Connections of local clients. Further clients of the proxy wait in the listen backlog.
  static constexpr std::size_t kOutboundMax = 512;

  struct Options {
    /// The kernel's TUN device. If null, the gateway runs the userspace stack.
    const io::Tun* tun;
    /// Runs the following functions. Must stay alive until stop() returns.
    io::EventLoop& control_loop;
    std::function<NameInfo(const std::string&)> look_up;
    std::function<void(const Endpoint&, std::shared_ptr<StreamPipe>)> open_stream;
  };
  struct Settings {
    std::vector<Address> addresses{};            ///< This node's overlay addresses.
    std::map<std::uint16_t, Endpoint> served{};  ///< The target of each inbound port.
    std::shared_ptr<io::TcpListener> proxy{};    ///< Null if the proxy is off.
  };

  /// Errors: kInternal (out of descriptors).
  static Result<std::unique_ptr<Gateway>, Error> start(Options options);
  ~Gateway() { stop(); }
  /// Resets all connections and joins the thread. stack_device() and diverter() stay valid.
  void stop();

  /// The userspace stack's replacement for the TUN device, or null if the kernel's is used.
  const io::Tun* stack_device() const { return driver_ ? &driver_->device() : nullptr; }
  /// Must see all packets from the kernel's TUN device. Null without one.
  forwarding::PacketDiverter* diverter() { return tun_dialer_.get(); }
  std::map<std::string_view, std::uint64_t> drops() const { return drops_.by_name(); }
  /// Applies to new connections.
  void configure(Settings settings);
  /// Connects the stream socket `client` to `target`, after sending it the outcome in `format`.
  void connect(io::Fd client, Target target, ResponseFormat format);
  /// Likewise for a stream from the peer at `source`. `to` must have one of this node's addresses.
  std::shared_ptr<StreamPipe> accept_stream(const Address& source, const Endpoint& to,
                                            ResponseFormat format);

 private:
  struct Entry {
    std::unique_ptr<Session> session;
    io::Alarm alarm;
    std::optional<Address> source;  // set for inbound connections
  };

  Gateway(Options options, std::unique_ptr<io::EventLoop> loop)
      : options_(std::move(options)), loop_(std::move(loop)) {}
  void look_up(const std::string& name, std::function<void(NameInfo)> done) override;
  DialResult dial(const Endpoint& to) override;
  DialResult dial_preferring_stream(const Endpoint& to) override;
  DialResult dial_as(const Address& source, const Endpoint& to) override;
  DialResult dial_served(std::uint16_t port);

  void run();
  void flush();
  void apply(const Settings& settings);
  void watch_proxy();
  void pause_proxy();
  void accept_proxy_client();
  void accept_inbound(TcpStack::Accepted accepted);
  template <class... Arguments>
  void add_session(const std::optional<Address>& source, Arguments&&... arguments);
  std::size_t count_sessions(const std::optional<Address>& source) const;
  void advance_sessions();

  const Options options_;
  std::unique_ptr<io::EventLoop> loop_;
  DropCounters drops_;
  std::unique_ptr<StackDriver> driver_;    // null with a TUN device
  std::unique_ptr<TunDialer> tun_dialer_;  // null without one
  // Only the gateway's thread uses the following members.
  Settings settings_;
  io::Alarm resume_proxy_ = loop_->add_alarm([this] { watch_proxy(); });
  std::uint64_t next_id_ = 0;
  std::set<std::uint64_t> woken_;
  std::map<std::uint64_t, Entry> sessions_;

  std::thread thread_;
};

}  // namespace ginnel::gateway

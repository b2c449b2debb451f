// Publishes the ports of ports.serve and of attached programs. With a TUN device, that binds them
// on the overlay addresses, so the kernel gives each port one owner. See docs/design/ports.md.
// Event loop thread only.
#pragma once
#include <functional>
#include <map>
#include <set>

#include "api/broker/port_binder.h"
#include "daemon/tcp_switch/tcp_switch.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

// Returns the member that holds the address, which may be this node.
std::optional<Id> member_at(const node::Node& node, const Address& address);

class PublishedPorts final : public broker::PortBinder {
 public:
  // Receives the sockets that ports.serve has bound, whenever they may have changed.
  using OnServed = std::function<void(std::set<Endpoint>)>;

  // `tun` is null for userspace networking. All arguments outlive this object.
  PublishedPorts(runtime::Engine& engine, tcp_switch::TcpSwitch& tcp_switch, const io::Tun* tun,
                 OnServed on_served)
      : engine_(engine), tcp_switch_(tcp_switch), tun_(tun), on_served_(std::move(on_served)) {}
  ~PublishedPorts();
  PublishedPorts(const PublishedPorts&) = delete;

  // Call when the configuration or the node's addresses change. Retries what has failed.
  void update();
  Result<void, Error> bind(std::uint16_t port) override;
  void release(std::uint16_t port) override;
  // Whether an entry of ports.serve has published the port.
  bool is_served(std::uint16_t port) const;
  // See TcpSwitch::Options::takes_syn.
  bool takes_syn(ConstBytes syn);
  std::vector<Error> problems() const;
  // The number of connections that were refused because their source has no Id.
  std::uint64_t non_member_drops() const { return non_member_drops_; }

 private:
  struct Served {
    Endpoint target;
    enum class State : std::uint8_t { kWaiting, kPublished, kFailed } state = State::kWaiting;
    std::optional<io::TcpStream> probe{};  // of the target, while waiting
    bool has_logged_wait = false;
  };

  Result<void, Error> open(std::uint16_t port);
  Result<void, Error> listen(std::uint16_t port);
  void close_listeners(std::uint16_t port);
  void rebind();
  void accept(io::TcpListener& listener);
  void set_accepting(bool is_accepting);
  void update_served();
  void probe_targets();
  void handle_probe(std::uint16_t port);
  void end_probe(Served& entry);
  void publish(std::uint16_t port, Served& entry);
  void report_targets();
  void report(std::uint16_t port, const std::string& context, Error error);

  runtime::Engine& engine_;
  io::EventLoop& loop_ = engine_.loop();
  tcp_switch::TcpSwitch& tcp_switch_;
  const io::Tun* const tun_;
  const OnServed on_served_;
  std::vector<Address> addresses_ = engine_.node().self().addresses;
  // All published ports. A list is empty without a TUN device, and after a failure to rebind.
  std::map<std::uint16_t, std::vector<std::unique_ptr<io::TcpListener>>> listeners_;
  std::map<std::uint16_t, Served> served_;
  std::map<std::uint16_t, Error> problems_;
  const io::Alarm probe_alarm_ = loop_.add_alarm([this] { probe_targets(); });
  const io::Alarm accept_alarm_ = loop_.add_alarm([this] { set_accepting(true); });
  std::uint64_t non_member_drops_ = 0;
};

}  // namespace ginnel::daemon

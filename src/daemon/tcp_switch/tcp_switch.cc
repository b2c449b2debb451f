#include "daemon/tcp_switch/tcp_switch.h"

#include <fcntl.h>
#include <pthread.h>

#include "bridge/socket_connection.h"
#include "daemon/tcp_switch/connection_count.h"
#include "daemon/tcp_switch/tun_bridge.h"
#include "io/clock.h"
#include "io/host.h"
#include "io/linux/descriptor_limit.h"
#include "io/signals_blocked.h"

namespace ginnel::tcp_switch {
namespace {

constexpr Nanoseconds kAcceptRetryDelay = 50ms;

}  // namespace

Result<std::unique_ptr<TcpSwitch>, Error> TcpSwitch::start(Options options) {
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  std::unique_ptr<TcpSwitch> out(new TcpSwitch(std::move(options), *std::move(loop)));
  if (const auto opened = out->open_stack(); !opened) return Fail(opened.error());
  out->thread_ = io::thread_without_signals([self = out.get()] { self->run(); });
  ::pthread_setname_np(out->thread_.native_handle(), "ginnel-switch");
  return out;
}

TcpSwitch::TcpSwitch(Options options, std::unique_ptr<io::EventLoop> loop)
    : options_(std::move(options)), loop_(std::move(loop)) {}

TcpSwitch::~TcpSwitch() { stop(); }

Result<void, Error> TcpSwitch::open_stack() {
  const auto report_failure = [this](const std::string& reason) {
    options_.control_loop.post(std::bind_front(options_.on_stack_failure, reason));
  };
  auto stack = StackProcess::open(
      *loop_, drops_,
      {.mode = options_.tun ? TcpStack::Mode::kTransparent : TcpStack::Mode::kHost,
       .limits = ConnectionLimits::derive(io::memory_limit_bytes(), io::spare_descriptors()),
       .on_accepted = std::bind_front(&TcpSwitch::accept_inbound, this),
       .before_flow_ends = [this] { forward_from_stack(); },
       .on_failure = report_failure});
  if (!stack) return Fail(stack.error());
  stack_ = *std::move(stack);
  if (!options_.tun) return {};
  open_bridge();
  return loop_->watch(stack_->device().fd(), {.read = true},
                      [this](io::Ready) { forward_from_stack(); });
}

// A full queue drops the packet, which TCP then repeats.
void TcpSwitch::open_bridge() {
  io::EventLoop& control = options_.control_loop;
  TunBridge::Handlers handlers;
  // A router or an exit node can send the marker from any number of addresses.
  handlers.on_use_stream = [this, &control](const ByteVector& syn) {
    control.post([this, syn] {
      const Address node = dataplane::IpPacket::parse(syn)->destination;
      if (!options_.is_member(node)) return drops_.count(Drop::kUnsupported);
      bridge_->remember_embedded(node);
      take_over(syn);
    });
  };
  handlers.on_no_listener = [this, &control](const ByteVector& syn, const ByteVector& reset) {
    control.post([this, syn, reset] {
      if (may_use_published(dataplane::IpPacket::parse(syn)->source)) return take_over(syn);
      options_.send_packet(reset);
    });
  };
  handlers.send_to_peer = [this, &control](std::vector<ByteVector> packets) {
    control.post([this, segments = std::move(packets)] {
      for (const ByteVector& segment : segments) options_.send_packet(segment);
    });
  };
  bridge_ = std::make_unique<TunBridge>(*stack_, *options_.tun, drops_, std::move(handlers));
}

// Any thread.
void TcpSwitch::take_over(ByteVector syn) {
  loop_->post([this, packet = std::move(syn)] { stack_->accept(packet); });
}

// A listener is promised its caller's Id, which only members have. Control thread only.
bool TcpSwitch::may_use_published(const Address& source) {
  const bool is_member = options_.is_member(source);
  if (!is_member) drops_.count(Drop::kNotMember);
  return is_member;
}

const io::Tun* TcpSwitch::stack_device() const {
  return options_.tun ? nullptr : &stack_->device();
}
forwarding::PacketDiverter* TcpSwitch::diverter() { return bridge_.get(); }

void TcpSwitch::stop() {
  loop_->stop();
  if (thread_.joinable()) thread_.join();
}

void TcpSwitch::run() {
  loop_->after_iteration([this] {
    advance_sessions();
    stack_->flush();
    if (!woken_.empty()) loop_->wake();  // the stack has failed
  });
  loop_->run();
  sessions_.clear();
  stack_->stop();
  forward_from_stack();
}

void TcpSwitch::forward_from_stack() {
  if (bridge_) bridge_->forward_from_stack();
}

void TcpSwitch::configure(Settings settings) {
  loop_->post_unbounded([this, latest = std::move(settings)] { apply(latest); });
}

void TcpSwitch::apply(const Settings& settings) {
  if (settings_.proxy) loop_->unwatch(settings_.proxy->fd());
  settings_ = settings;
  watch_proxy();
  configure_stack();
}

void TcpSwitch::set_published(std::set<std::uint16_t> ports) {
  loop_->post_unbounded([this, latest = std::move(ports)] {
    published_ = latest;
    configure_stack();
  });
}

void TcpSwitch::configure_stack() {
  if (bridge_) {
    bridge_->configure(settings_.addresses, published_);
    return stack_->configure(settings_.addresses, {});
  }
  std::set<std::uint16_t> ports = published_;
  for (const auto& [port, target] : settings_.served) ports.insert(port);
  stack_->configure(settings_.addresses, std::move(ports));
}

void TcpSwitch::watch_proxy() {
  loop_->set(resume_proxy_, std::nullopt);
  if (!settings_.proxy) return;
  const auto on_ready = [this](io::Ready) { accept_proxy_client(); };
  if (!loop_->watch(settings_.proxy->fd(), {.read = true}, on_ready)) pause_proxy();
}

void TcpSwitch::pause_proxy() {
  loop_->unwatch(settings_.proxy->fd());
  loop_->set(resume_proxy_, io::now() + kAcceptRetryDelay);
}

void TcpSwitch::accept_proxy_client() {
  if (count_sessions(std::nullopt) >= kOutboundMax) return pause_proxy();
  auto client = settings_.proxy->accept();
  if (client) {
    // With route_localnet, which kube-proxy sets, other hosts can reach a loopback address.
    if (!client->peer().address.is_loopback()) return drops_.count(Drop::kUnsupported);
    add_session(std::nullopt,
                std::make_unique<bridge::SocketConnection>(*loop_, *std::move(client)));
  } else if (client.error() == io::TcpListener::AcceptError::kExhausted) {
    pause_proxy();
  }
}

void TcpSwitch::connect(io::Fd client, Target target, ResponseFormat format) {
  ::fcntl(client.get(), F_SETFL, O_NONBLOCK);
  // Shared because tasks must be copyable.
  const auto socket = std::make_shared<io::TcpStream>(std::move(client), Endpoint());
  loop_->post([this, socket, to = std::move(target), response = std::move(format)] {
    if (count_sessions(std::nullopt) >= kOutboundMax) {
      drops_.count(Drop::kLimit);
      const std::string text = std::to_string(kOutboundMax) + " connections are already open";
      socket->write(bytes_of(response(Fail(Error{Errc::kLimit, text, "close some of them"}))));
      return;
    }
    add_session(std::nullopt,
                std::make_unique<bridge::SocketConnection>(*loop_, std::move(*socket)), to,
                response, bridge::Splice::Framing::kLengthPrefix);
  });
}

// The caller limits the number of streams.
std::shared_ptr<StreamPipe> TcpSwitch::accept_stream(Target target, ResponseFormat format) {
  auto pipe = std::make_shared<StreamPipe>(options_.control_loop, *loop_);
  loop_->post_unbounded([this, pipe, to = std::move(target), response = std::move(format)] {
    add_session(to.source, pipe->make_connection(), to, response).port = to.port;
  });
  return pipe;
}

// The stack has the same limits, but a session with a stalled target outlives its TCP connection.
void TcpSwitch::accept_inbound(const BoundFlow& flow, std::unique_ptr<Connection> client) {
  const Endpoint to{flow.local, flow.flow.local_port};
  const ConnectionLimits& limits = stack_->limits();
  ConnectionCount count;
  if (options_.tun && !is_own(to.address)) {
    for (const auto& [id, other] : sessions_) {
      if (other.destination) count.add(other.destination == to.address, other.port == to.port);
    }
    if (!count.admits(limits.from_host, limits.from_host_per_peer()))
      return drops_.count(Drop::kLimit);
    Entry& entry = add_session(std::nullopt, std::move(client), *dial_stream(std::nullopt, to));
    entry.destination = to.address;
    entry.port = to.port;
    return;
  }
  const Address& source = flow.flow.remote.address;
  for (const auto& [id, other] : sessions_) {
    if (other.source) count.add(other.source == source, other.port == to.port);
  }
  if (!count.admits(limits.inbound, limits.inbound_per_peer())) return drops_.count(Drop::kLimit);
  if (auto server = dial_served(source, to))
    add_session(source, std::move(client), *std::move(server)).port = to.port;
}

template <class... Arguments>
TcpSwitch::Entry& TcpSwitch::add_session(const std::optional<Address>& source,
                                         Arguments&&... arguments) {
  const std::uint64_t id = next_id_++;
  const Waker wake = [this, id] { woken_.insert(id); };
  Overlay& overlay = *this;
  sessions_[id] = {std::make_unique<Session>(overlay, wake, std::forward<Arguments>(arguments)...),
                   loop_->add_alarm(wake), source};
  wake();
  return sessions_.at(id);
}

std::size_t TcpSwitch::count_sessions(const std::optional<Address>& source) const {
  return static_cast<std::size_t>(std::ranges::count_if(sessions_, [&](const auto& entry) {
    return entry.second.source == source && !entry.second.destination;
  }));
}

void TcpSwitch::advance_sessions() {
  const Instant now = io::now();
  while (!woken_.empty()) {
    const auto found = sessions_.find(woken_.extract(woken_.begin()).value());
    if (found == sessions_.end()) continue;
    const Entry& entry = found->second;
    if (entry.session->advance(now)) {
      loop_->set(entry.alarm, entry.session->next_timeout());
    } else {
      if (entry.session->has_invalid_request()) drops_.count(Drop::kProxyRequest);
      loop_->remove(entry.alarm);
      sessions_.erase(found);
    }
  }
}

// A session waits for its one lookup, which bounds both queues.
void TcpSwitch::look_up(const std::string& name, std::function<void(NameInfo)> done) {
  options_.control_loop.post_unbounded([this, name, deliver = std::move(done)] {
    options_.look_up(name, [this, deliver](const NameInfo& found) {
      loop_->post_unbounded([deliver, found] { deliver(found); });
    });
  });
}

// With either stack, packets can only enter the tunnel, where the dataplane applies the routes and
// the access rules. Clients therefore cannot reach this host's LAN or loopback as the daemon's
// user.
DialResult TcpSwitch::dial(const Endpoint& to) {
  if (!is_routable(to.address)) return Fail(ENETUNREACH);
  if (options_.tun)
    return bridge::SocketConnection::dial(*loop_,
                                          io::TcpStream::dial_via(to, options_.tun->name()));
  if (is_own(to.address)) return dial_served(to.address, to);
  const auto source = std::ranges::find(settings_.addresses, to.address.is_v4(), &Address::is_v4);
  if (source == settings_.addresses.end()) return Fail(ENETUNREACH);
  return stack_->dial(*source, to);
}

// With a TUN device, a stream would bypass this host's firewall.
DialResult TcpSwitch::dial_preferring_stream(const Endpoint& to) {
  return options_.tun || is_own(to.address) ? dial(to) : dial_stream(std::nullopt, to);
}

DialResult TcpSwitch::dial_as(const Address& source, const Endpoint& to) {
  return options_.tun ? stack_->dial(source, to) : dial_served(source, to);
}

// Without a TUN device, dial_served() has already chosen. A listener must not get the connections
// of a port in ports.serve just because its target is down.
DialResult TcpSwitch::dial_after_refusal(const std::optional<Address>& source, const Endpoint& to) {
  if (!options_.tun || !is_own(to.address) || !published_.contains(to.port))
    return Fail(ECONNREFUSED);
  return dial_served(source.value_or(to.address), to);
}

// Without a TUN device, ports.serve stands for the host's own servers, so it comes first.
DialResult TcpSwitch::dial_served(const Address& source, const Endpoint& to) {
  const auto found = settings_.served.find(to.port);
  if (options_.tun || found == settings_.served.end()) return dial_stream(source, to);
  return bridge::SocketConnection::dial(*loop_, io::TcpStream::dial(found->second));
}

DialResult TcpSwitch::dial_stream(const std::optional<Address>& source, const Endpoint& to) {
  const auto pipe = std::make_shared<StreamPipe>(options_.control_loop, *loop_);
  pipe->with_state([](StreamPipe::State& state) { state.is_connecting = true; });
  options_.control_loop.post_unbounded([this, source, to, pipe] {
    if (source && !may_use_published(*source)) return pipe->fail(ECONNREFUSED);
    options_.open_stream(source, to, pipe);
  });
  return pipe->make_connection();
}

bool TcpSwitch::is_own(const Address& address) const {
  return std::ranges::count(settings_.addresses, address) > 0;
}

}  // namespace ginnel::tcp_switch

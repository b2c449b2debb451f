#include "daemon/tcp_switch/tcp_switch.h"

#include <fcntl.h>
#include <pthread.h>

#include "bridge/socket_connection.h"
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
       .connection_limit = connection_limit(io::memory_limit_bytes(), io::spare_descriptors()),
       .on_accepted = std::bind_front(&TcpSwitch::accept_from_stack, this),
       .before_flow_ends = [this] { forward_from_stack(); },
       .on_failure = report_failure});
  if (!stack) return Fail(stack.error());
  stack_ = *std::move(stack);
  const SynHandler on_syn = std::bind_front(&TcpSwitch::offer_syn, this);
  if (!options_.tun) {
    diverter_ = std::make_shared<SynDiverter>(on_syn);
    return {};
  }
  const auto bridge = std::make_shared<TunBridge>(*stack_, *options_.tun, drops_, on_syn);
  bridge_ = bridge.get();
  diverter_ = bridge;
  return loop_->watch(stack_->device().fd(), {.read = true},
                      [this](io::Ready) { forward_from_stack(); });
}

// Any thread. A flood must leave space in the control loop's queue for the local API, so further
// SYNs are dropped, and TCP repeats them.
void TcpSwitch::offer_syn(ByteVector syn) {
  if (offered_syns_ >= io::EventLoop::kPostedMax / 2) return drops_.count(Drop::kQueueFull);
  ++offered_syns_;
  options_.control_loop.post_unbounded([this, packet = std::move(syn)] {
    --offered_syns_;
    if (!options_.takes_syn(packet)) return;
    if (options_.tun) {
      loop_->post([this, packet] { stack_->accept(packet); });
    } else {
      const std::array<std::byte, io::kVnetHeaderBytes> no_offloads{};
      stack_->device().write(std::array{ConstBytes(no_offloads), ConstBytes(packet)});
    }
  });
}

const io::Tun* TcpSwitch::stack_device() const {
  return options_.tun ? nullptr : &stack_->device();
}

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

void TcpSwitch::set_served(std::map<std::uint16_t, Endpoint> targets) {
  loop_->post_unbounded([this, latest = std::move(targets)] {
    served_ = latest;
    configure_stack();
  });
}

// A program is promised its caller's Id, so the stack's clients, which have none, can use only
// ports.serve.
void TcpSwitch::configure_stack() {
  std::set<std::uint16_t> ports;
  for (const auto& [port, target] : served_) ports.insert(port);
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
  if (!has_capacity({})) return pause_proxy();
  auto client = settings_.proxy->accept();
  if (client) {
    // With route_localnet, which kube-proxy sets, other hosts can reach a loopback address.
    if (!client->peer().address.is_loopback()) return drops_.count(Drop::kUnsupported);
    add_session({}, std::make_unique<bridge::SocketConnection>(*loop_, *std::move(client)));
  } else if (client.error() == io::TcpListener::AcceptError::kExhausted) {
    pause_proxy();
  }
}

void TcpSwitch::connect(io::Fd client, Target target, ResponseFormat format) {
  ::fcntl(client.get(), F_SETFL, O_NONBLOCK);
  // Shared because tasks must be copyable.
  const auto socket = std::make_shared<io::TcpStream>(std::move(client), Endpoint());
  loop_->post([this, socket, to = std::move(target), response = std::move(format)] {
    accept_request(std::make_unique<bridge::SocketConnection>(*loop_, std::move(*socket)), to,
                   response, bridge::Splice::Framing::kLengthPrefix);
  });
}

// The node limits the number of streams, which bounds the queue.
std::shared_ptr<StreamPipe> TcpSwitch::accept_stream(Target target, ResponseFormat format) {
  auto pipe = std::make_shared<StreamPipe>(options_.control_loop, *loop_);
  loop_->post_unbounded([this, pipe, to = std::move(target), response = std::move(format)] {
    accept_request(pipe->make_connection(), to, response, bridge::Splice::Framing::kNone);
  });
  return pipe;
}

void TcpSwitch::accept_request(std::unique_ptr<Connection> client, const Target& target,
                               const ResponseFormat& format, bridge::Splice::Framing framing) {
  const Claimant claimant =
      target.sources.empty() ? Claimant() : Claimant{target.sources.front(), target.port};
  if (has_capacity(claimant))
    return add_session(claimant, std::move(client), target, format, framing);
  drops_.count(Drop::kLimit);
  const Error error{Errc::kLimit, "this node has reached its connection limit",
                    "close some connections"};
  client->write(bytes_of(format(Fail(error))));
  client->shutdown_write();
}

void TcpSwitch::accept_published(io::TcpStream client) {
  const auto socket = std::make_shared<io::TcpStream>(std::move(client));
  loop_->post([this, socket] {
    const Address source = socket->peer().address;
    const Endpoint to = socket->local();
    accept_inbound(source, to,
                   std::make_unique<bridge::SocketConnection>(*loop_, std::move(*socket)));
  });
}

void TcpSwitch::accept_from_stack(const BoundFlow& flow, std::unique_ptr<Connection> client) {
  const Endpoint to{flow.local, flow.flow.local_port};
  if (!options_.tun) return accept_inbound(flow.flow.remote.address, to, std::move(client));
  const Claimant claimant{to.address, to.port};
  if (!has_capacity(claimant)) return drops_.count(Drop::kLimit);
  add_session(claimant, std::move(client), *dial_stream(std::nullopt, to));
}

void TcpSwitch::accept_inbound(const Address& source, const Endpoint& to,
                               std::unique_ptr<Connection> client) {
  const Claimant claimant{source, to.port};
  if (!has_capacity(claimant)) return drops_.count(Drop::kLimit);
  if (auto server = dial_served(source, to))
    add_session(claimant, std::move(client), *std::move(server));
}

bool TcpSwitch::has_capacity(const Claimant& claimant) const {
  return quota_.has_capacity(stack_->connection_limit(), claimant.peer, claimant.port);
}

template <class... Arguments>
void TcpSwitch::add_session(const Claimant& claimant, Arguments&&... arguments) {
  const std::uint64_t id = next_id_++;
  const Waker wake = [this, id] { woken_.insert(id); };
  Overlay& overlay = *this;
  sessions_[id] = {std::make_unique<Session>(overlay, wake, std::forward<Arguments>(arguments)...),
                   loop_->add_alarm(wake), claimant};
  quota_.add(claimant.peer, claimant.port);
  wake();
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
      quota_.remove(entry.claimant.peer, entry.claimant.port);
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
  if (is_own(to.address) && (!options_.tun || served_.contains(to.port)))
    return dial_served(to.address, to);
  if (options_.tun)
    return bridge::SocketConnection::dial(*loop_,
                                          io::TcpStream::dial_via(to, options_.tun->name()));
  const auto source = std::ranges::find(settings_.addresses, to.address.is_v4(), &Address::is_v4);
  if (source == settings_.addresses.end()) return Fail(ENETUNREACH);
  return stack_->dial(*source, to);
}

// With a TUN device, the kernel's TCP is fast, and lets this host's firewall see the connection.
DialResult TcpSwitch::dial_preferring_stream(const Endpoint& to) {
  return options_.tun || is_own(to.address) ? dial(to) : dial_stream(std::nullopt, to);
}

DialResult TcpSwitch::dial_as(const Address& source, const Endpoint& to) {
  return options_.tun && !served_.contains(to.port) ? stack_->dial(source, to)
                                                    : dial_served(source, to);
}

// Connects to a published port of this node.
DialResult TcpSwitch::dial_served(const Address& source, const Endpoint& to) {
  const auto found = served_.find(to.port);
  if (found == served_.end()) return dial_stream(source, to);
  return bridge::SocketConnection::dial(*loop_, io::TcpStream::dial(found->second));
}

DialResult TcpSwitch::dial_stream(const std::optional<Address>& source, const Endpoint& to) {
  const auto pipe = std::make_shared<StreamPipe>(options_.control_loop, *loop_);
  pipe->with_state([](StreamPipe::State& state) { state.is_connecting = true; });
  options_.control_loop.post_unbounded(
      [this, source, to, pipe] { options_.open_stream(source, to, pipe); });
  return pipe->make_connection();
}

bool TcpSwitch::is_own(const Address& address) const {
  return std::ranges::count(settings_.addresses, address) > 0;
}

}  // namespace ginnel::tcp_switch

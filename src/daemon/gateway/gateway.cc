#include "daemon/gateway/gateway.h"

#include <fcntl.h>
#include <pthread.h>

#include "daemon/gateway/host_connection.h"
#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::gateway {
namespace {

constexpr Nanoseconds kAcceptRetryDelay = 50ms;

}  // namespace

Result<std::unique_ptr<Gateway>, Error> Gateway::start(Options options) {
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  std::unique_ptr<Gateway> out(new Gateway(std::move(options), *std::move(loop)));
  if (const io::Tun* const tun = out->options_.tun) {
    out->tun_dialer_ = std::make_unique<TunDialer>(*out->loop_, *tun, out->drops_);
  } else {
    auto driver = StackDriver::open(*out->loop_, out->drops_);
    if (!driver) return Fail(driver.error());
    out->driver_ = *std::move(driver);
  }
  out->thread_ = io::thread_without_signals([self = out.get()] { self->run(); });
  ::pthread_setname_np(out->thread_.native_handle(), "ginnel-gateway");
  return out;
}

void Gateway::stop() {
  loop_->stop();
  if (thread_.joinable()) thread_.join();
}

void Gateway::run() {
  loop_->after_iteration([this] {
    while (auto accepted = driver_ ? driver_->stack().poll_accepted() : std::nullopt)
      accept_inbound(*std::move(accepted));
    advance_sessions();
    flush();
    if (!woken_.empty()) loop_->wake();  // the stack has restarted
  });
  loop_->run();
  sessions_.clear();
  flush();
}

void Gateway::flush() { driver_ ? driver_->flush() : tun_dialer_->flush(); }

void Gateway::configure(Settings settings) {
  loop_->post_unbounded([this, latest = std::move(settings)] { apply(latest); });
}

void Gateway::apply(const Settings& settings) {
  if (settings_.proxy) loop_->unwatch(settings_.proxy->fd());
  settings_ = settings;
  watch_proxy();
  if (!driver_) return;
  std::set<std::uint16_t> ports;
  for (const auto& [port, target] : settings_.served) ports.insert(port);
  driver_->stack().set_addresses(settings_.addresses);
  driver_->stack().set_listening_ports(ports);
}

void Gateway::watch_proxy() {
  loop_->set(resume_proxy_, std::nullopt);
  if (!settings_.proxy) return;
  const auto on_ready = [this](io::Ready) { accept_proxy_client(); };
  if (!loop_->watch(settings_.proxy->fd(), {.read = true}, on_ready)) pause_proxy();
}

void Gateway::pause_proxy() {
  loop_->unwatch(settings_.proxy->fd());
  loop_->set(resume_proxy_, io::now() + kAcceptRetryDelay);
}

void Gateway::accept_proxy_client() {
  if (count_sessions(std::nullopt) >= kOutboundMax) return pause_proxy();
  auto client = settings_.proxy->accept();
  if (client) {
    // With route_localnet, which kube-proxy sets, other hosts can reach a loopback address.
    if (!client->peer().address.is_loopback()) return drops_.count(Drop::kUnsupported);
    add_session(std::nullopt, std::make_unique<HostConnection>(*loop_, *std::move(client)));
  } else if (client.error() == io::TcpListener::AcceptError::kExhausted) {
    pause_proxy();
  }
}

void Gateway::connect(io::Fd client, Target target, ResponseFormat format) {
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
    add_session(std::nullopt, std::make_unique<HostConnection>(*loop_, std::move(*socket)), to,
                response, Splice::Framing::kLengthPrefix);
  });
}

// The caller limits the number of streams.
std::shared_ptr<StreamPipe> Gateway::accept_stream(const Address& source, const Endpoint& to,
                                                   ResponseFormat format) {
  auto pipe = std::make_shared<StreamPipe>(options_.control_loop, *loop_);
  loop_->post_unbounded([this, pipe, source, to, response = std::move(format)] {
    add_session(source, pipe->make_connection(), Target{to.address.text(), to.port, source},
                response);
  });
  return pipe;
}

// The stack has the same limits, but a session with a stalled target outlives its TCP connection.
void Gateway::accept_inbound(TcpStack::Accepted accepted) {
  const Address& source = accepted.flow.remote.address;
  if (sessions_.size() - count_sessions(std::nullopt) >= TcpStack::kInboundMax ||
      count_sessions(source) >= TcpStack::kInboundPerAddressMax)
    return drops_.count(Drop::kLimit);
  if (auto server = dial_served(accepted.flow.local_port))
    add_session(source, std::move(accepted.connection), *std::move(server));
}

template <class... Arguments>
void Gateway::add_session(const std::optional<Address>& source, Arguments&&... arguments) {
  const std::uint64_t id = next_id_++;
  const Waker wake = [this, id] { woken_.insert(id); };
  Overlay& overlay = *this;
  sessions_[id] = {std::make_unique<Session>(overlay, wake, std::forward<Arguments>(arguments)...),
                   loop_->add_alarm(wake), source};
  wake();
}

std::size_t Gateway::count_sessions(const std::optional<Address>& source) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      sessions_, [&](const auto& entry) { return entry.second.source == source; }));
}

void Gateway::advance_sessions() {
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
void Gateway::look_up(const std::string& name, std::function<void(NameInfo)> done) {
  options_.control_loop.post_unbounded([this, name, deliver = std::move(done)] {
    loop_->post_unbounded([deliver, found = options_.look_up(name)] { deliver(found); });
  });
}

// With either stack, packets can only enter the tunnel, where the dataplane applies the routes and
// the access rules. Clients therefore cannot reach this host's LAN or loopback as the daemon's
// user.
DialResult Gateway::dial(const Endpoint& to) {
  if (!is_routable(to.address)) return Fail(ENETUNREACH);
  if (!driver_) return HostConnection::dial(*loop_, to, options_.tun->name());
  const bool is_own = std::ranges::count(settings_.addresses, to.address) > 0;
  return is_own ? dial_served(to.port) : driver_->stack().dial(to);
}

// With a TUN device, a stream would bypass this host's firewall.
DialResult Gateway::dial_preferring_stream(const Endpoint& to) {
  if (!driver_ || std::ranges::count(settings_.addresses, to.address) > 0) return dial(to);
  const auto pipe = std::make_shared<StreamPipe>(options_.control_loop, *loop_);
  pipe->with_state([](StreamPipe::State& state) { state.is_connecting = true; });
  options_.control_loop.post_unbounded([this, to, pipe] { options_.open_stream(to, pipe); });
  return pipe->make_connection();
}

DialResult Gateway::dial_as(const Address& source, const Endpoint& to) {
  return tun_dialer_ ? tun_dialer_->dial(source, to) : dial_served(to.port);
}

DialResult Gateway::dial_served(std::uint16_t port) {
  const auto found = settings_.served.find(port);
  if (found == settings_.served.end()) return Fail(ECONNREFUSED);
  return HostConnection::dial(*loop_, found->second);
}

}  // namespace ginnel::gateway

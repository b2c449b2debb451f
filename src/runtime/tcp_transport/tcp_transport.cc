#include "runtime/tcp_transport/tcp_transport.h"

#include <algorithm>
#include <utility>

#include "io/clock.h"
#include "io/entropy.h"
#include "io/underlay.h"

namespace ginnel::tcp_transport {
namespace {

using tcp_fallback::ConnectionRole;
using ReportKind = tcp_fallback::TcpEvent::Kind;

constexpr Nanoseconds kSweepInterval = 500ms;
// Short, because a simultaneous open either works quickly or not at all, and the retry needs the
// same ports.
constexpr Nanoseconds kPeerDialTimeout = 2s;

// Groups IPv6 sources by /56, because one host may control the entire prefix.
Prefix source_network(const Address& address) {
  return address.is_v4() ? Prefix::host(address) : Prefix::make(address, 56);
}

}  // namespace

Result<std::unique_ptr<TcpTransport>, Error> TcpTransport::make(io::EventLoop& loop,
                                                                DialPlanner planner,
                                                                ReportHandler on_report) {
  auto pool = TcpConnectionPool::make();
  if (!pool) return Fail(pool.error());
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  std::unique_ptr<TcpTransport> out(new TcpTransport(loop, std::move(planner), std::move(on_report),
                                                     *std::move(pool), Rng(*key)));
  const auto watched = loop.watch(out->pool_->event_fd(), {.read = true},
                                  [self = out.get()](io::Ready) { self->handle_pool_events(); });
  if (!watched) return Fail(watched.error());
  return out;
}

TcpTransport::TcpTransport(io::EventLoop& loop, DialPlanner planner, ReportHandler on_report,
                           std::unique_ptr<TcpConnectionPool> pool, Rng rng)
    : loop_(loop),
      planner_(std::move(planner)),
      on_report_(std::move(on_report)),
      pool_(std::move(pool)),
      rng_(std::move(rng)),
      accept_alarm_(loop.add_alarm([this] { set_accepting(true); })),
      sweep_alarm_(loop.add_alarm([this] { sweep(); })) {}

TcpTransport::~TcpTransport() {
  for (const auto& listener : listeners_) loop_.unwatch(listener->fd());
  for (const auto& [fd, pending] : pending_) loop_.unwatch(fd);
  loop_.unwatch(pool_->event_fd());
  loop_.unwatch(pool_->fd());
  loop_.remove(accept_alarm_);
  loop_.remove(sweep_alarm_);
}

void TcpTransport::execute(const tcp_fallback::TcpCommand& command) {
  using Kind = tcp_fallback::TcpCommand::Kind;
  switch (command.kind) {
    case Kind::kDialHub: return dial(command.to, planner_.routes_to_hub(command.to));
    case Kind::kDialPeer: return dial(command.to, {{.first_hop = command.to}});
    case Kind::kRenewLease: return renew_lease(command.to, command.owner);
    case Kind::kClose: return close(command.to);
  }
}

// --- Inbound

Result<Endpoint, Error> TcpTransport::listen(const Port& port) {
  auto opened = io::TcpListener::open(port.address);
  if (!opened) return Fail(opened.error());
  io::TcpListener& listener = *listeners_.emplace_back(*std::move(opened));
  io::mark_as_underlay(listener.fd());
  if (port.is_udp_port) {
    listener.enable_reuse_port();
    source_port_ = listener.local();
  }
  const auto watched =
      loop_.watch(listener.fd(), {.read = true},
                  [this, &listener, port](io::Ready) { accept(listener, port.accepts_http); });
  if (!watched) return Fail(watched.error());
  return listener.local();
}

void TcpTransport::accept(io::TcpListener& listener, bool accepts_http) {
  auto stream = listener.accept();
  if (!stream && stream.error() == io::TcpListener::AcceptError::kWouldBlock) return;
  if (!stream || ++accepts_ >= kAcceptsMax) set_accepting(false);
  if (!stream) return;
  evict_unauthenticated();
  const Endpoint from = stream->peer();
  add_pending(
      {TcpHandshake(*std::move(stream), accepts_http), from, io::now() + kHandshakeTimeout});
}

void TcpTransport::set_accepting(bool accepts) {
  accepts_ = 0;
  for (const auto& listener : listeners_) loop_.set_interest(listener->fd(), {.read = accepts});
  if (!accepts) loop_.set(accept_alarm_, io::now() + kAcceptPause);
}

void TcpTransport::evict_unauthenticated() {
  if (pending_.size() + established_.size() < kUnauthenticatedMax) return;
  struct Candidate {
    Instant since;
    Endpoint from;
    int fd = -1;  // set while pending
  };
  std::vector<Candidate> candidates;
  for (const auto& [fd, entry] : pending_) {
    if (!entry.handshake.route())
      candidates.push_back({entry.expires_at - kHandshakeTimeout, entry.to, fd});
  }
  for (const auto& [from, entry] : established_) {
    if (!entry.route && !entry.owner)
      candidates.push_back({entry.expires_at - tcp_fallback::kLease, from});
  }
  if (candidates.size() < kUnauthenticatedMax) return;
  std::map<Prefix, int> counts;
  for (const Candidate& entry : candidates) ++counts[source_network(entry.from.address)];
  const Candidate victim = std::ranges::min(candidates, {}, [&](const Candidate& entry) {
    return std::pair(-counts[source_network(entry.from.address)], entry.since);
  });
  pool_->count_drop();
  if (victim.fd >= 0) {
    take_pending(victim.fd);
  } else {
    close(victim.from);
  }
}

// --- Outbound

std::vector<int> TcpTransport::dials_to(const Endpoint& to) const {
  std::vector<int> out;
  for (const auto& [fd, entry] : pending_) {
    if (entry.to == to && entry.handshake.route()) out.push_back(fd);
  }
  return out;
}

void TcpTransport::dial(const Endpoint& to, const std::vector<DialRoute>& routes) {
  if (established_.contains(to)) return on_report_({ReportKind::kOpen, to});
  for (const DialRoute& route : routes) {
    const auto tries = std::ranges::count_if(dials_to(to), [&](int fd) {
      const DialRoute& other = *pending_.at(fd).handshake.route();
      return other.first_hop == route.first_hop && other.host_port == route.host_port;
    });
    // A middlebox may hold stale state for our usual port, so allow a second attempt, which gets a
    // different one.
    const bool is_tried = tries >= (route.is_to_peer() || route.proxy ? 1 : 2);
    if (is_tried || start_dial(to, route, {ConnectionRole::kMain, rng_.array<16>()})) continue;
    report_failure(to,
                   route.proxy ? path::Reason::kProxyUnreachable : path::Reason::kTcpNoResponse);
  }
}

bool TcpTransport::start_dial(const Endpoint& to, const DialRoute& route,
                              const tcp_fallback::Preface& preface) {
  const auto egress = egress_lookup_ ? egress_lookup_(route.first_hop.address) : io::Egress{};
  if (route.first_hop.port == 0 || !egress) return false;
  std::optional<io::TcpStream> stream;
  const bool is_mapped = source_port_ && !route.proxy && preface.role == ConnectionRole::kMain;
  if (is_mapped) stream = io::TcpStream::dial_underlay(route.first_hop, source_port_, *egress);
  if (!stream) stream = io::TcpStream::dial_underlay(route.first_hop, std::nullopt, *egress);
  if (!stream) return false;
  stream->reset_on_close();  // avoid TIME_WAIT
  const Nanoseconds timeout = route.is_to_peer() ? kPeerDialTimeout : kHandshakeTimeout;
  return add_pending(
      {TcpHandshake(*std::move(stream), route, preface), to, io::now() + timeout, *egress});
}

// A reverse proxy may front a hub on any port, so retry with TLS after an unexpected response to
// the preface.
void TcpTransport::handle_failed(const Pending& done) {
  std::optional<DialRoute> route = done.handshake.route();
  if (!route) return pool_->count_drop();
  if (done.handshake.preface().role != ConnectionRole::kMain) return;
  const path::Reason reason = done.handshake.failure();
  const bool may_need_tls = reason == path::Reason::kTcpForeign && !route->is_to_peer();
  const bool retrying = may_need_tls && !std::exchange(route->with_tls, true) &&
                        start_dial(done.to, *route, done.handshake.preface());
  if (!retrying) report_failure(done.to, reason);
}

void TcpTransport::report_failure(const Endpoint& to, path::Reason reason) {
  if (!established_.contains(to)) on_report_({ReportKind::kClosed, to, reason});
}

// --- Handshake

bool TcpTransport::add_pending(Pending pending) {
  const int fd = pending.handshake.stream().fd();
  if (!loop_.watch(fd, pending.handshake.interest(), [this, fd](io::Ready) { advance(fd); })) {
    return false;
  }
  pending_.emplace(fd, std::move(pending));
  if (!std::exchange(is_sweeping_, true)) loop_.set(sweep_alarm_, io::now() + kSweepInterval);
  return true;
}

TcpTransport::Pending TcpTransport::take_pending(int fd) {
  loop_.unwatch(fd);
  return std::move(pending_.extract(fd).mapped());
}

void TcpTransport::advance(int fd) {
  TcpHandshake& handshake = pending_.at(fd).handshake;
  switch (handshake.advance(tls_)) {
    case TcpHandshake::State::kWaiting: return loop_.set_interest(fd, handshake.interest());
    case TcpHandshake::State::kOpen: return handle_established(take_pending(fd));
    case TcpHandshake::State::kFailed: return handle_failed(take_pending(fd));
  }
}

// Never replaces an existing connection, since an unauthenticated host may share the address.
void TcpTransport::handle_established(Pending done) {
  const auto& [kind, group_id] = done.handshake.preface();
  MaybeTlsStream& stream = done.handshake.stream();
  if (kind == ConnectionRole::kExpress) {
    const auto main = std::ranges::find(established_, group_id,
                                        [](auto& entry) { return entry.second.group_id; });
    if (main != established_.end()) pool_->add(main->first, kind, std::move(stream));
    return;
  }
  const Established open{group_id, done.handshake.route(), stream.tcp().local().address,
                         io::now() + tcp_fallback::kLease, done.egress};
  if (established_.try_emplace(done.to, open).second) pool_->add(done.to, kind, std::move(stream));
  if (open.route && !open.route->is_to_peer()) pool_->mark_authenticated(done.to);
  const std::vector<int> others = dials_to(done.to);
  for (const int fd : others) take_pending(fd);
  if (open.route || !others.empty()) on_report_({ReportKind::kOpen, done.to});
}

// --- Established connections

// Each owner leases one connection, so a member cannot exhaust our descriptors.
void TcpTransport::renew_lease(const Endpoint& to, std::uint32_t owner) {
  const auto it = established_.find(to);
  if (it == established_.end())
    return on_report_({ReportKind::kClosed, to, path::Reason::kTcpClosed});
  it->second.expires_at = io::now() + tcp_fallback::kLease;
  if (it->second.owner == owner) return;
  for (auto& [other, entry] : established_) {
    if (entry.owner == owner) entry.owner.reset();
  }
  it->second.owner = owner;
  pool_->mark_authenticated(to);
}

void TcpTransport::close(const Endpoint& to) {
  pool_->remove(to);
  if (established_.erase(to) > 0) on_report_({ReportKind::kClosed, to, path::Reason::kTcpClosed});
}

void TcpTransport::close_if(const std::function<bool(const Established&)>& predicate) {
  std::vector<Endpoint> matching;
  for (const auto& [to, entry] : established_) {
    if (predicate(entry)) matching.push_back(to);
  }
  for (const Endpoint& to : matching) close(to);
}

void TcpTransport::set_addresses(const std::vector<io::InterfaceAddress>& own) {
  close_if([&](const Established& entry) {
    // A bound socket would otherwise bypass a VPN that has started since.
    if (entry.route && egress_lookup_ &&
        egress_lookup_(entry.route->first_hop.address) != entry.egress)
      return true;
    return !entry.local.is_loopback() &&
           std::ranges::count(own, entry.local, &io::InterfaceAddress::address) == 0;
  });
}

void TcpTransport::handle_pool_events() {
  for (const auto& [to, event] : pool_->take_events()) {
    const auto found = established_.find(to);
    if (found == established_.end()) continue;
    const Established& entry = found->second;
    if (event == TcpConnectionPool::Event::kBusy && entry.route)
      start_dial(to, *entry.route, {ConnectionRole::kExpress, entry.group_id});
    if (event == TcpConnectionPool::Event::kBroken) close(to);
  }
}

void TcpTransport::sweep() {
  const Instant now = io::now();
  std::vector<int> expired;
  for (const auto& [fd, entry] : pending_) {
    if (entry.expires_at <= now) expired.push_back(fd);
  }
  for (const int fd : expired) handle_failed(take_pending(fd));
  close_if([&](const Established& entry) { return entry.expires_at <= now; });
  is_sweeping_ = !pending_.empty() || !established_.empty();
  if (is_sweeping_) loop_.set(sweep_alarm_, now + kSweepInterval);
}

}  // namespace ginnel::tcp_transport

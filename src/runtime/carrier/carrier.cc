#include "runtime/carrier/carrier.h"

#include <algorithm>
#include <utility>

#include "io/clock.h"
#include "io/entropy.h"
#include "io/underlay.h"

namespace ginnel::carrier {
namespace {

using transport::Lane;
using Told = transport::Report::Kind;

constexpr Nanoseconds kSweepEach = 500ms;
// A peer dials us at the same time, or not at all. The next try needs the same two ports.
constexpr Nanoseconds kPeerDialTime = 2s;

// One host may have a whole /56 of IPv6.
Prefix network_of(const Address& address) {
  return address.is_v4() ? Prefix::host(address) : Prefix::make(address, 56);
}

}  // namespace

Result<std::unique_ptr<Carrier>, Error> Carrier::make(io::EventLoop& loop, Ways ways,
                                                      Reports reports) {
  auto bundles = Bundles::make();
  if (!bundles) return Fail(bundles.error());
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  std::unique_ptr<Carrier> out(
      new Carrier(loop, std::move(ways), std::move(reports), *std::move(bundles), Rng(*key)));
  const auto watched = loop.watch(out->bundles_->news_fd(), {.read = true},
                                  [self = out.get()](io::Ready) { self->take_news(); });
  if (!watched) return Fail(watched.error());
  return out;
}

Carrier::Carrier(io::EventLoop& loop, Ways ways, Reports reports, std::unique_ptr<Bundles> bundles,
                 Rng rng)
    : loop_(loop),
      ways_(std::move(ways)),
      reports_(std::move(reports)),
      bundles_(std::move(bundles)),
      rng_(std::move(rng)),
      accept_alarm_(loop.add_alarm([this] { set_accepting(true); })),
      sweep_alarm_(loop.add_alarm([this] { sweep(); })) {}

Carrier::~Carrier() {
  for (const auto& listener : listeners_) loop_.unwatch(listener->fd());
  for (const auto& [fd, pending] : pending_) loop_.unwatch(fd);
  loop_.unwatch(bundles_->news_fd());
  loop_.unwatch(bundles_->fd());
  loop_.remove(accept_alarm_);
  loop_.remove(sweep_alarm_);
}

void Carrier::take(const transport::Order& order) {
  using Kind = transport::Order::Kind;
  switch (order.kind) {
    case Kind::kDialHub: return dial(order.to, ways_.to_hub(order.to));
    case Kind::kDialPeer: return dial(order.to, {{.first = order.to}});
    case Kind::kKeep: return keep(order.to, order.owner);
    case Kind::kClose: return close(order.to);
    case Kind::kFill: return bundles_->fill(io::now(), order.to, order.bytes, order.until);
  }
}

// --- others dial

Result<Endpoint, Error> Carrier::listen(const Port& port) {
  auto opened = io::TcpListener::open(port.at);
  if (!opened) return Fail(opened.error());
  io::TcpListener& listener = *listeners_.emplace_back(*std::move(opened));
  io::mark_as_underlay(listener.fd());
  if (port.is_own_port) {
    listener.share_port();
    own_port_ = listener.local();
  }
  const auto watched =
      loop_.watch(listener.fd(), {.read = true},
                  [this, &listener, port](io::Ready) { accept(listener, port.takes_http); });
  if (!watched) return Fail(watched.error());
  return listener.local();
}

void Carrier::accept(io::TcpListener& listener, bool takes_http) {
  auto stream = listener.accept();
  if (!stream && stream.error() == io::TcpListener::Refusal::kNobody) return;
  if (!stream || ++accepts_ >= kAcceptsMax) set_accepting(false);
  if (!stream) return;
  make_room_for_stranger();
  const Endpoint from = stream->peer();
  begin({Opening(*std::move(stream), takes_http), from, io::now() + kOpeningTime});
}

void Carrier::set_accepting(bool accepts) {
  accepts_ = 0;
  for (const auto& listener : listeners_) loop_.set_interest(listener->fd(), {.read = accepts});
  if (!accepts) loop_.set(accept_alarm_, io::now() + kAcceptsEach);
}

void Carrier::make_room_for_stranger() {
  if (pending_.size() + open_.size() < kStrangersMax) return;
  struct Stranger {
    Instant since;
    Endpoint from;
    int fd = -1;  // if it is pending
  };
  std::vector<Stranger> all;
  for (const auto& [fd, one] : pending_) {
    if (!one.opening.way()) all.push_back({one.until - kOpeningTime, one.to, fd});
  }
  for (const auto& [from, one] : open_) {
    if (!one.way && !one.owner) all.push_back({one.until - transport::kLease, from});
  }
  if (all.size() < kStrangersMax) return;
  std::map<Prefix, int> counts;
  for (const Stranger& one : all) ++counts[network_of(one.from.address)];
  const Stranger loser = std::ranges::min(all, {}, [&](const Stranger& one) {
    return std::pair(-counts[network_of(one.from.address)], one.since);
  });
  loser.fd >= 0 ? void(end(loser.fd)) : close(loser.from);
}

// --- we dial

std::vector<int> Carrier::dials_to(const Endpoint& to) const {
  std::vector<int> out;
  for (const auto& [fd, one] : pending_) {
    if (one.to == to && one.opening.way()) out.push_back(fd);
  }
  return out;
}

void Carrier::dial(const Endpoint& to, const std::vector<Way>& ways) {
  if (open_.contains(to)) return reports_({Told::kOpen, to});
  for (const Way& way : ways) {
    const auto tries = std::ranges::count_if(dials_to(to), [&](int fd) {
      const Way& other = *pending_.at(fd).opening.way();
      return other.first == way.first && other.place == way.place;
    });
    // A middlebox may hold a dead flow of our own port. A second try gets another port, since the
    // first one has that.
    const bool is_tried = tries >= (way.is_to_peer() || way.proxy ? 1 : 2);
    if (is_tried || begin_dial(to, way, {Lane::kMain, rng_.array<16>()})) continue;
    note_failure(to, way.proxy ? path::Reason::kProxyUnreachable : path::Reason::kTcpNoAnswer);
  }
}

bool Carrier::begin_dial(const Endpoint& to, const Way& way, const transport::Preface& preface) {
  if (way.first.port == 0) return false;
  std::optional<io::TcpStream> stream;
  const bool is_mapped = own_port_ && !way.proxy && preface.lane == Lane::kMain;
  if (is_mapped) stream = io::TcpStream::dial_underlay(way.first, own_port_);
  if (!stream) stream = io::TcpStream::dial_underlay(way.first, std::nullopt);
  if (!stream) return false;
  stream->reset_on_close();  // so both ports are free again at once
  const Nanoseconds time = way.is_to_peer() ? kPeerDialTime : kOpeningTime;
  return begin({Opening(*std::move(stream), way, preface), to, io::now() + time});
}

// A web server in front of a hub may be on any port: it shows by its answer to a preface.
void Carrier::failed(const Pending& done) {
  std::optional<Way> way = done.opening.way();
  if (!way || done.opening.preface().lane != Lane::kMain) return;
  const path::Reason why = done.opening.failure();
  const bool may_want_tls = why == path::Reason::kTcpForeign && !way->is_to_peer();
  const bool goes_on = may_want_tls && !std::exchange(way->with_tls, true) &&
                       begin_dial(done.to, *way, done.opening.preface());
  if (!goes_on) note_failure(done.to, why);
}

void Carrier::note_failure(const Endpoint& to, path::Reason why) {
  if (!open_.contains(to)) reports_({Told::kClosed, to, why});
}

// --- until it is open

bool Carrier::begin(Pending pending) {
  const int fd = pending.opening.stream().fd();
  if (!loop_.watch(fd, pending.opening.interest(), [this, fd](io::Ready) { advance(fd); })) {
    return false;
  }
  pending_.emplace(fd, std::move(pending));
  if (!std::exchange(is_sweeping_, true)) loop_.set(sweep_alarm_, io::now() + kSweepEach);
  return true;
}

Carrier::Pending Carrier::end(int fd) {
  loop_.unwatch(fd);
  return std::move(pending_.extract(fd).mapped());
}

void Carrier::advance(int fd) {
  Opening& opening = pending_.at(fd).opening;
  switch (opening.advance(tls_)) {
    case Opening::State::kWaiting: return loop_.set_interest(fd, opening.interest());
    case Opening::State::kOpen: return opened(end(fd));
    case Opening::State::kFailed: return failed(end(fd));
  }
}

// A connection never takes the place of another one: its address may be shared with a stranger.
void Carrier::opened(Pending done) {
  const auto& [lane, bundle] = done.opening.preface();
  Stream& stream = done.opening.stream();
  if (lane == Lane::kExpress) {
    const auto main = std::ranges::find(open_, bundle, [](auto& one) { return one.second.bundle; });
    if (main != open_.end()) bundles_->add(main->first, lane, std::move(stream));
    return;
  }
  const Open open{bundle, done.opening.way(), stream.tcp().local().address,
                  io::now() + transport::kLease};
  if (open_.try_emplace(done.to, open).second) bundles_->add(done.to, lane, std::move(stream));
  if (open.way && !open.way->is_to_peer()) bundles_->trust(done.to);
  const std::vector<int> others = dials_to(done.to);
  for (const int fd : others) end(fd);
  if (open.way || !others.empty()) reports_({Told::kOpen, done.to});
}

// --- while it is open

// An owner keeps one connection, so a member cannot take all descriptors.
void Carrier::keep(const Endpoint& to, std::uint32_t owner) {
  const auto kept = open_.find(to);
  if (kept == open_.end()) return reports_({Told::kClosed, to, path::Reason::kTcpClosed});
  kept->second.until = io::now() + transport::kLease;
  if (kept->second.owner == owner) return;
  for (auto& [other, one] : open_) {
    if (one.owner == owner) one.owner.reset();
  }
  kept->second.owner = owner;
  bundles_->trust(to);
}

void Carrier::close(const Endpoint& to) {
  bundles_->remove(to);
  if (open_.erase(to) > 0) reports_({Told::kClosed, to, path::Reason::kTcpClosed});
}

void Carrier::close_if(const std::function<bool(const Open&)>& is_over) {
  std::vector<Endpoint> over;
  for (const auto& [to, one] : open_) {
    if (is_over(one)) over.push_back(to);
  }
  for (const Endpoint& to : over) close(to);
}

void Carrier::set_addresses(const std::vector<io::InterfaceAddress>& own) {
  close_if([&](const Open& one) {
    return !one.local.is_loopback() &&
           std::ranges::count(own, one.local, &io::InterfaceAddress::address) == 0;
  });
}

void Carrier::take_news() {
  for (const auto& [to, news] : bundles_->take_news()) {
    const auto found = open_.find(to);
    if (found == open_.end()) continue;
    const Open& one = found->second;
    if (news == Bundles::News::kBusy && one.way)
      begin_dial(to, *one.way, {Lane::kExpress, one.bundle});
    if (news == Bundles::News::kFilled && one.owner) reports_({Told::kFilled, to});
    if (news == Bundles::News::kBroken) close(to);
  }
}

void Carrier::sweep() {
  const Instant now = io::now();
  std::vector<int> late;
  for (const auto& [fd, one] : pending_) {
    if (one.until <= now) late.push_back(fd);
  }
  for (const int fd : late) failed(end(fd));
  close_if([&](const Open& one) { return one.until <= now; });
  is_sweeping_ = !pending_.empty() || !open_.empty();
  if (is_sweeping_) loop_.set(sweep_alarm_, now + kSweepEach);
}

}  // namespace ginnel::carrier

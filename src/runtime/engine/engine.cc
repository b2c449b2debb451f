#include "runtime/engine/engine.h"

#include <algorithm>

#include "base/drain.h"
#include "base/reader.h"
#include "base/writer.h"
#include "crypto/dh.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/resolve.h"
#include "io/underlay.h"
#include "node/identity/epoch.h"
#include "runtime/config/ports.h"
#include "runtime/config/values.h"
#include "runtime/identity_store/enrolment.h"

namespace ginnel::runtime {
namespace {

// The time in which the goodbye must leave the socket.
constexpr Nanoseconds kGoodbyeTime = 60ms;
// A peer chooses its port once and keeps it, so that its NAT mapping survives a restart.
constexpr std::string_view kPortState = "port";
constexpr std::string_view kEpochState = "epoch";
// How long to wait before writing again to a disk that refused.
constexpr Nanoseconds kWriteAgain = 10s;

std::optional<std::uint64_t> read_number(const identity::StateStore& store, std::string_view name) {
  const auto bytes = store.get(name);
  if (!bytes || !*bytes) return std::nullopt;
  Reader r(**bytes);
  const std::uint64_t value = r.u64le();
  return r.finished() ? std::optional(value) : std::nullopt;
}

}  // namespace

Result<void, Error> Engine::open() {
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  loop_ = *std::move(loop);
  write_alarm_ = loop_->add_alarm([this] { write_again(); });
  if (auto done = open_main_socket(); !done) return done;
  if (auto done = open_probe_socket(); !done) return done;
  if (auto done = open_carrier(); !done) return done;
  if (auto done = watch_sockets(); !done) return done;
  return open_core();
}

Result<void, Error> Engine::open_main_socket() {
  const auto wanted = config::listen_of(config());
  Endpoint bind = wanted.value_or(Endpoint{});
  const bool keep_port = !wanted;
  if (keep_port) {
    bind.port = static_cast<std::uint16_t>(read_number(prepared_.store, kPortState).value_or(0));
  }
  auto socket = io::UdpSocket::open({.bind = bind});
  if (!socket && keep_port && bind.port != 0) {
    bind.port = 0;  // another process took it meanwhile, so any free port will do
    socket = io::UdpSocket::open({.bind = bind});
  }
  if (!socket) return Fail(config::explain_port(socket.error(), config()));
  main_ = *std::move(socket);
  io::mark_as_underlay(main_->fd());
  if (keep_port && main_->local().port != bind.port) keep_number(kPortState, main_->local().port);
  return {};
}

Result<void, Error> Engine::open_probe_socket() {
  Endpoint probe = main_->local();
  if (config().hub) {
    probe.port = config().hub->probe_port.value_or(static_cast<std::uint16_t>(probe.port + 1));
  } else {
    probe.port = 0;
  }
  auto socket = io::UdpSocket::open({.bind = probe});
  if (!socket) return Fail(config::explain_second_port(socket.error(), config()));
  probe_ = *std::move(socket);
  io::mark_as_underlay(probe_->fd());
  return {};
}

Result<void, Error> Engine::watch_sockets() {
  outbox_.emplace(*main_, probe_.get(), tcp());
  // If there are forwarding threads, one of them reads the main socket, and this thread only writes
  // to it.
  auto watched = loop_->watch(main_->fd(), {.read = !forwarding_threads_}, [this](io::Ready ready) {
    if (ready.read) receive(*main_, kSocket);
  });
  if (!watched) return watched;
  return loop_->watch(probe_->fd(), {.read = true},
                      [this](io::Ready) { receive(*probe_, node::kProbeSocket); });
}

// A disk that refuses writes does not keep the node out of its network, because the next number can
// also be made from the clock.
std::uint64_t Engine::next_epoch() {
  const std::uint64_t epoch =
      node::next_epoch(read_number(prepared_.store, kEpochState), io::wall());
  keep_number(kEpochState, epoch);
  return epoch;
}

// Another preset applies only after a restart, and reload() says so.
swim::Config Engine::gossip_config() const {
  switch (config().gossip.preset) {
    case config::GossipPreset::kLan: return swim::Config::lan();
    case config::GossipPreset::kLocal: return swim::Config::local();
    case config::GossipPreset::kWan: break;
  }
  return swim::Config::wan();
}

node::Config Engine::core_config() const {
  const config::Config& config = this->config();
  const identity::Enrolment& enrolment = prepared_.identity.enrolment;
  node::Config out;
  out.network_name = enrolment.network_name;
  out.overlay_v4 = enrolment.cidr;
  out.punch = config.punch.enable;
  out.repair = config.link.repair;
  out.tcp = config.link.tcp;
  out.overhead_max = config.link.overhead_max;
  out.probes_per_second = config.punch.probes_per_second;
  out.forwarding_threads = forwarding_threads_;
  out.tun_mtu = config.tun.mtu.value_or(out.tun_mtu);
  out.resolve_timeout = config.network.resolve_timeout;
  out.retain = config.network.retain;
  out.hub_heartbeat = config.network.heartbeat.value_or(out.hub_heartbeat);
  out.allow = config.network.allow;
  out.connect_eagerly = config.network.connect == config::Connect::kEager;
  out.stop_without_hubs = config.network.when_hubs_lost == config::WhenHubsLost::kStop;
  out.hubs = hub_addresses();
  out.gossip = gossip_config();
  if (config.hub) {
    const auto& place = config.hub->public_at;
    out.hub = node::HubConfig{.public_endpoint = place ? place->endpoint() : std::nullopt,
                              .probe_port = probe_->local().port,
                              .public_text = place ? config::hub_name_text(*place) : "",
                              .relay_rate = config.hub->relay_rate / 8,
                              .election_timeout = config.hub->election_timeout,
                              .outside_master = !config.hub->etcd.empty()};
    add_tcp_places(*out.hub);
  }
  for (const config::WireguardPeer& peer : config.wireguard_peers) {
    node::StockPeer& stock = out.stock_peers.emplace_back();
    stock.name = peer.name;
    stock.key = peer.public_key;
    stock.allowed = peer.allowed_ips;
    stock.is_guest = peer.is_guest;
    stock.tags = peer.tags;
    stock.keepalive_seconds = peer.keepalive_seconds;
    if (peer.endpoint) {
      const auto found = io::resolve(peer.endpoint->host, peer.endpoint->port);
      if (!found.empty()) stock.endpoint = found.front();
    }
    if (peer.psk_file.empty()) continue;
    const auto key = read_preshared_key(beside(prepared_.config, peer.psk_file));
    if (!key) continue;
    auto& bytes = stock.preshared.emplace();
    std::ranges::copy(key->bytes(), bytes.begin());
  }
  return out;
}

node::OwnIdentity Engine::own_identity() const {
  const identity::Identity& own = prepared_.identity;
  node::OwnIdentity out;
  out.role = own.enrolment.role;
  out.identity = own.identity.clone();
  out.session = own.session.clone();
  out.network = own.enrolment.network;
  out.chain = own.enrolment.chain;
  if (own.network_key) out.network_key = own.network_key->clone();
  if (const auto& by_secret = prepared_.secret_network) {
    out.network_key = by_secret->key.clone();
    out.preshared = by_secret->preshared.clone();
  }
  return out;
}

Result<void, Error> Engine::open_core() {
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  const auto stored = load_stored();
  if (!stored) return Fail(stored.error());
  node_ = std::make_unique<node::Node>(core_config(), own_identity(), *stored, next_epoch(),
                                       Rng(*key), io::now(), io::wall());
  node_->access().set_own_rules(config().allow);
  alarm_ = loop_->add_alarm([this] { node_->handle_timeout(io::now()); });
  slept_ = io::slept();
  loop_->after_round([this] {
    notice_sleep();
    notice_new_time();
    pump();
  });
  watch_host();
  return {};
}

Result<void, Error> Engine::start_forwarding(const io::Tun* tun, forward::Families families) {
  auto plane = ForwardingPlane::start(*node_, *main_, tcp(), tun, families);
  if (!plane) return Fail(plane.error());
  plane_ = *std::move(plane);
  return loop_->watch(plane_->fd(), {.read = true}, [this](io::Ready) { plane_->receive(); });
}

void Engine::run() {
  pump();
  loop_->run();
}

void Engine::receive(io::UdpSocket& socket, PathId path) {
  // The number of batches is limited, so that timers and requests still run during a flood.
  for (int round = 0; round < 16; ++round) {
    const auto received = socket.receive(batch_);
    if (received.empty()) return;
    give_to_core(path, received);
  }
}

void Engine::give_to_core(PathId path, std::span<const io::Received> received) {
  const Instant now = io::now();
  for (const io::Received& one : received) {
    one.for_each_datagram([&](Bytes bytes) { node_->handle_datagram(now, path, one.from, bytes); });
  }
}

void Engine::pump() {
  const Instant now = io::now();
  std::optional<Instant> next;
  for (bool more = true; more;) {
    more = false;
    next = drain(*node_, now, *outbox_, [&](node::Event event) {
      handle(std::move(event));
      more = true;
    });
    for (const std::uint64_t ticket : std::exchange(stored_tickets_, {})) {
      node_->handle_stored(ticket);
      more = true;
    }
    for (const std::uint64_t ticket : std::exchange(unstored_tickets_, {})) {
      node_->handle_not_stored(ticket);
      more = true;
    }
    if (loop_->is_forked()) return;
    while (const auto order = node_->transports().poll_order()) {
      if (carrier_) carrier_->take(*order);
      more = true;
    }
  }
  // The receiving thread must know a new key pair before the peer may use it.
  if (plane_) plane_->publish();
  const bool sent = outbox_->flush();
  if (plane_) plane_->write_tun();
  loop_->set_interest(main_->fd(), {.read = !forwarding_threads_, .write = !sent});
  loop_->set(alarm_, next);
}

void Engine::handle(node::Event event) {
  if (loop_->is_forked()) return;  // a handler called fork(), and this is the child process
  if (plane_ && plane_->handle(event)) return;
  if (const auto* request = std::get_if<node::StoreRequest>(&event)) return store(*request);
  if (std::holds_alternative<node::HubChanged>(event)) hubs_changed();
  const auto* gossiped = std::get_if<node::Gossiped>(&event);
  if (leaving_ && gossiped && std::holds_alternative<swim::Gone>(gossiped->event)) {
    loop_->post([this] { say_goodbye(); });
  }
  if (handler_) handler_(event);
}

// `bytes` has the secret key and then the certificate chain that names it.
Result<void, Error> Engine::store_rotation(ConstBytes bytes) {
  identity::Identity& own = prepared_.identity;
  auto session = std::exchange(
      own.session, crypto::SessionSecret::from(bytes.first(crypto::kKeyBytes))->clone());
  auto chain = std::exchange(own.enrolment.chain, to_vector(bytes.subspan(crypto::kKeyBytes)));
  auto saved = identity::save_rotation(prepared_.store, own);
  if (saved) return saved;
  own.session = std::move(session);  // the core continues with the old key
  own.enrolment.chain = std::move(chain);
  return saved;
}

Result<void, Error> Engine::store_certificate(ConstBytes bytes) {
  identity::Identity& own = prepared_.identity;
  const auto chain = control::parse_chain(bytes);
  // The certificate waited for the disk. If the key was replaced meanwhile, it is out of date.
  if (!chain || chain->leaf.session != crypto::public_of(own.session)) return {};
  own.enrolment.chain = to_vector(bytes);
  return identity::save_enrolment(prepared_.store, own.enrolment);
}

Result<void, Error> Engine::write_state(std::string_view name, ConstBytes bytes) {
  if (name == "rotation") return store_rotation(bytes);
  if (name == "certificate") return store_certificate(bytes);
  return prepared_.store.put(name, bytes);
}

// The node runs also with a full disk, because people may need the overlay to reach this host. If
// the core must wait until something is stored, it waits. Everything else is kept in memory.
void Engine::store(const node::StoreRequest& request) {
  if (request.name == "certificate" && renewed_handler_) renewed_handler_();
  const bool news = !writer_.trouble();
  if (const auto safe = writer_.write(request)) return note_stored(*safe);
  unstored_tickets_.push_back(request.ticket);
  if (!news) return;
  loop_->set(write_alarm_, io::now() + kWriteAgain);
  tell_disk(node::Notice::Level::kError, "cannot " + writer_.trouble()->text);
}

void Engine::note_stored(const StateWriter::Tickets& safe) {
  std::ranges::copy_if(safe, std::back_inserter(stored_tickets_),
                       [](std::uint64_t ticket) { return ticket != kNoTicket; });
}

void Engine::tell_disk(node::Notice::Level level, std::string text) {
  tell({level, level == node::Notice::Level::kInfo ? "" : "E_DISK", std::move(text)});
}

// The notice is posted, because the core may not exist yet or may be busy.
void Engine::tell(node::Notice notice) {
  loop_->post([this, notice = std::move(notice)] {
    if (handler_) handler_(notice);
  });
}

void Engine::keep_number(std::string_view name, std::uint64_t value) {
  ByteVector bytes(8);
  Writer(bytes).u64le(value);
  store({std::string(name), std::move(bytes), kNoTicket});
}

void Engine::write_again() {
  note_stored(writer_.write_again());
  if (writer_.trouble()) return loop_->set(write_alarm_, io::now() + kWriteAgain);
  tell_disk(node::Notice::Level::kInfo, "the disk takes files again, and all state is stored");
}

Result<config::ReloadPlan, Error> Engine::reload() {
  const auto file = load_valid_config(prepared_.config.path, prepared_.get_environment);
  if (!file) return Fail(file.error());
  const auto plan = config::take_changes(prepared_.config.loaded, file->loaded);
  node_->change_settings({.punch = config().punch.enable,
                          .probes_per_second = config().punch.probes_per_second,
                          .resolve_timeout = config().network.resolve_timeout,
                          .retain = config().network.retain,
                          .overhead_max = config().link.overhead_max,
                          .relay_rate = config().hub ? config().hub->relay_rate / 8 : 0});
  node_->access().set_own_rules(config().allow);
  node_->set_allowed(io::now(), config().network.allow);
  return plan;
}

void Engine::leave() {
  if (std::exchange(leaving_, true)) return loop_->stop();
  node_->cluster().leave(io::now());
  pump();
}

// The gossip cluster has been told already. Now hubs and peers are told.
void Engine::say_goodbye() {
  node_->leave(io::now());
  pump();
  const io::Alarm end = loop_->add_alarm([this] {
    node_->leave(io::now());  // sent twice (docs/wire/ginnel.md section 6, GOODBYE)
    pump();
    port_.reset();  // only now, because the goodbye may need the mapping
    loop_->stop();
  });
  loop_->set(end, io::now() + kGoodbyeTime);
}

}  // namespace ginnel::runtime

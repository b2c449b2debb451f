#include "daemon/daemon.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "daemon/control_socket.h"
#include "daemon/log/log.h"
#include "daemon/node_page.h"
#include "daemon/peers.h"
#include "daemon/spare_memory.h"
#include "daemon/stock_peers.h"
#include "daemon/version.h"
#include "io/clock.h"
#include "runtime/config/ports.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

// Hubs that elected each other before may be some terms ahead of the clock.
constexpr std::uint64_t kTermsAhead = 60;
// Stores the name of the TUN device, so that the device has the same name after a restart.
constexpr std::string_view kDeviceState = "device";

NodeEvents::Time this_moment() { return std::chrono::system_clock::now(); }

constexpr const char* kHostChanged = "E_HOST_CHANGED";

}  // namespace

Daemon::Daemon(Prepared prepared, std::filesystem::path socket, const control_api::LineRing& log)
    : log_lines_(log),
      started_(io::now()),
      engine_(std::move(prepared), Threads::kForwarding),
      socket_path_(std::move(socket)) {}

Daemon::~Daemon() {
  event_lines_.finish();
  log_lines_.finish();
  // Their threads post to the loop.
  page_.reset();
  control_.reset();
}

Result<void, Error> Daemon::open() {
  auto signals = io::Signals::block({SIGTERM, SIGINT, SIGHUP});
  if (!signals) return Fail(signals.error());
  signals_.emplace(*std::move(signals));
  engine_.on_event([this](const node::Event& event) { handle(event); });
  note_host();
  if (const auto done = remove_dead_names(kHostsPath); !done)
    spdlog::warn("names of a killed node stay: {}", done.error().text);
  if (auto done = engine_.open(); !done) return done;
  if (auto done = open_tun(); !done) return done;
  const io::Tun* const device = tun_ ? &tun_->device() : nullptr;
  const forward::Families families = tun_ ? tun_->families() : forward::Families();
  if (auto done = engine_.start_forwarding(device, families); !done) return done;
  engine_.forwarding()->on_device_gone([this] { forget_tun(); });
  control_ = std::make_unique<ControlSocket>(*this, socket_path_);
  if (auto done = control_->open(); !done) return done;
  open_routes();
  names_changed();
  traffic_alarm_ = loop().add_alarm([this] { sample_traffic(); });
  sample_traffic();
  open_etcd();
  memory_alarm_ = loop().add_alarm([this] { tidy_memory(); });
  tidy_memory();
  log_start();
  page_ = std::make_unique<NodePage>(engine_, *control_, rates_);
  tell(NodeEvents::plain("started", "ginnel " + std::string(kVersion) + " runs", this_moment()));
  return loop().watch(signals_->fd(), {.read = true}, [this](io::Ready) {
    while (const auto number = signals_->next()) {
      if (*number == SIGHUP) {
        reload_by_signal();
      } else {
        leave();
      }
    }
  });
}

void Daemon::at_end_of(const control_api::Responder& caller, std::function<void()> task) {
  caller.on_cancelled([this, &loop = loop(), task = std::move(task)] {
    loop.post_end([this, task] {
      task();
      pump();
    });
  });
}

void Daemon::open_etcd() {
  if (!config().hub || config().hub->etcd.empty()) return;
  const auto now = std::chrono::duration_cast<std::chrono::seconds>(io::wall() - Wall{}).count();
  const auto last = node().mastership().master(io::now());
  const std::uint64_t least = last ? (last->fence >> etcd::kRevisionBits) + 1 : 0;
  const node::PeerRecord& self = node().self();
  etcd::Campaign campaign(self.id.text(),
                          "ginnel/" + engine_.prepared().identity.enrolment.network_name,
                          config().hub->etcd_ttl,
                          {.now = static_cast<std::uint64_t>(now) + kTermsAhead, .least = least});
  etcd_.emplace(loop(), std::move(campaign), config().hub->etcd,
                [this](const etcd::Holder& holder) {
                  const auto id = Id::parse(holder.who);
                  if (!id) return;
                  node().mastership().set_outside(io::now(), {*id, holder.fence}, holder.until);
                  pump();
                });
}

void Daemon::log_start() const {
  const node::PeerRecord& self = node().self();
  spdlog::info("ginnel {} runs as {} {} {} in the network {}, and listens on udp://{}", kVersion,
               config().hub ? "hub" : "peer", self.name, self.id.text(),
               engine_.prepared().identity.enrolment.network_name, engine_.local().text());
}

Result<config::ReloadPlan, Error> Daemon::reload() {
  auto plan = engine_.reload();
  if (!plan) return plan;
  set_log_level(config().log.level);
  page_->configure();
  if (routes_) routes_->update();
  if (!config().dns.names) names_.reset();
  if (config().dns.names && !names_) open_names();
  return plan;
}

void Daemon::reload_by_signal() {
  const auto plan = reload();
  if (!plan) {
    spdlog::error("reload: {} [{}]", plan.error().text, code_name(plan.error().code));
    return;
  }
  for (const std::string& key : plan->changed) spdlog::info("reload: {} changed", key);
  for (const std::string& key : plan->restart) spdlog::warn("reload: {} needs a restart", key);
}

Result<void, Error> Daemon::open_tun() {
  const config::Config& config = engine_.config();
  if (config.tun.enable == config::TunEnable::kNo) return {};
  TunLinkOptions options;
  options.addresses = node().self().addresses;
  options.overlay_v4 = engine_.prepared().identity.enrolment.cidr;
  for (const config::WireguardPeer& peer : config.wireguard_peers) {
    options.routes.insert(options.routes.end(), peer.allowed_ips.begin(), peer.allowed_ips.end());
  }
  if (config.tun.mtu) options.mtu_bytes = *config.tun.mtu;
  const identity::StateStore& store = engine_.prepared().store;
  if (const auto name = store.get(kDeviceState); name && *name) options.name = text_of(**name);
  auto tun = TunLink::open(options);
  if (!tun) {
    if (config.tun.enable == config::TunEnable::kYes) return Fail(tun.error());
    no_tun_ = tun.error();
    spdlog::warn("no TUN device, messages only: {} [E_NO_TUN]", no_tun_->text);
    return {};
  }
  tun_ = *std::move(tun);
  device_upkeep_.emplace(loop(), *tun_, [this](const UpkeepNews& news) { tell_upkeep(news); });
  for (const Error& range : tun_->left_out()) {
    spdlog::warn("{} [{}]", range.text, code_name(range.code));
  }
  const std::string& name = tun_->device().name();
  if (name != options.name)
    (void)store.put(kDeviceState, bytes_of(name));  // else the next run may use another name
  if (config.dns.names) open_names();
  return {};
}

void Daemon::open_names() {
  if (!tun_ || no_tun_) return;
  NamesOptions options;
  options.link = tun_->device().index().value();
  options.addresses = tun_->reachable(node().self().addresses);
  options.network = engine_.prepared().identity.enrolment.network_name;
  options.id = node().self().id;
  names_ = std::make_unique<Names>(loop(), options,
                                   [this](const UpkeepNews& news) { tell_upkeep(news); });
  names_changed();
}

void Daemon::open_routes() {
  HostJournal::undo_leftovers(store().folder());
  if (!tun_) return;
  const auto tell_route = [this](const std::string& text) {
    spdlog::info("{}", text);
    tell(NodeEvents::plain("route", text, this_moment()));
  };
  routes_ = std::make_unique<RouteKeeper>(
      engine_, *tun_, RouteKeeper::Tell{std::bind_front(&Daemon::tell_upkeep, this), tell_route});
}

void Daemon::forget_tun() {
  device_upkeep_.reset();
  routes_.reset();
  node().routes().set_policy(io::now(), {});
  names_.reset();
  no_tun_ = Error{Errc::kNoTun, "the device was deleted", "ginnel down, then ginnel up"};
  spdlog::warn("no TUN device, messages only: {} [E_NO_TUN]", no_tun_->text);
}

// Call it when the node has a new overlay address.
void Daemon::move_tun() {
  if (!tun_ || no_tun_) return;
  if (const auto moved = tun_->change_addresses(node().self().addresses); !moved) {
    spdlog::error("the TUN device keeps its old address: {} [{}]", moved.error().text,
                  code_name(moved.error().code));
  }
  if (!names_) return;
  names_.reset();
  open_names();
}

void Daemon::sample_traffic() {
  const Instant now = io::now();
  const auto peers = node().look().pulses(now);
  rates_.sample(now, peers);
  // The core sends no event when a peer becomes silent, because only time passes. So it is checked
  // here.
  for (const node::PeerPulse& peer : peers) {
    if (!events_.is_news(peer.id, peer.state)) continue;
    if (const auto info = node().look().peer_info(now, peer.id)) tell_peer(*info);
  }
  disk_tag_.tell(node(), engine_.disk_trouble().has_value());
  loop().set(traffic_alarm_, now + TrafficRates::kEvery);
}

void Daemon::tidy_memory() {
  give_back_spare_memory();
  loop().set(memory_alarm_, io::now() + kSpareMemoryEvery);
}

void Daemon::handle(const node::Event& event) {
  if (const auto* notice = std::get_if<node::Notice>(&event)) {
    log(*notice);
    // facts() reports a full disk as long as it lasts, so the notice is not kept as a recent
    // warning.
    const bool is_in_status = notice->in_status || notice->code == "E_DISK";
    if (!is_in_status) warnings_.add(io::now(), *notice);
    if (const auto told = events_.note_notice(*notice, this_moment())) tell(*told);
  } else {
    if (std::holds_alternative<node::SelfChanged>(event)) move_tun();
    if (const auto* changed = std::get_if<node::PeerChanged>(&event)) {
      names_changed();
      if (const auto info = node().look().peer_info(io::now(), changed->id)) tell_peer(*info);
    } else if (const auto* hub = std::get_if<node::HubChanged>(&event)) {
      tell_hub(*hub);
      if (routes_) routes_->update();
    } else if (std::holds_alternative<node::RoutesChanged>(event)) {
      names_changed();
      if (routes_) routes_->update();
    } else if (std::holds_alternative<node::MasterChanged>(event)) {
      tell_master();
    }
    if (control_) control_->handle(event);
  }
}

void Daemon::tell(const NodeEvents::Document& event) { event_lines_.add(one_line(event)); }

void Daemon::tell_peer(const PeerInfo& peer) {
  for (const auto& event : events_.note_peer(peer, this_moment())) tell(event);
}

void Daemon::tell_hub(const node::HubChanged& changed) {
  PeerInfo hub;
  hub.id = changed.hub;
  if (const auto known = node().look().peer_info(io::now(), changed.hub)) hub.name = known->name;
  if (const auto told = events_.note_hub(hub, changed.online, this_moment(), changed.refused)) {
    tell(*told);
  }
}

void Daemon::tell_master() {
  const auto master = node().mastership().master(io::now());
  const auto id = master && master->is_present ? std::optional(master->id) : std::nullopt;
  if (std::exchange(master_, id) == id)
    return;  // none at the start, or the same one by another term
  if (!id) return tell(NodeEvents::plain("master_lost", "the hubs have no Master", this_moment()));
  const std::string name = info_of(node(), *id).name;
  tell(NodeEvents::plain("master", (name.empty() ? id->text() : name) + " is Master",
                         this_moment()));
}

// Reports new addresses and the sleep of the machine as events. After each change of the host's
// network it also checks the TUN device.
void Daemon::note_host() {
  engine_.on_addresses([this](const std::vector<Address>& addresses) {
    if (const auto event = events_.note_addresses(addresses, this_moment())) tell(*event);
  });
  engine_.on_network([this](const HostNetwork& network) {
    if (device_upkeep_) device_upkeep_->look(network);
    if (routes_) routes_->set_network(network);
  });
  engine_.on_resumed([this](Nanoseconds slept) {
    spdlog::info("the machine slept for {} s", slept / 1s);
    tell(NodeEvents::resumed(slept, this_moment()));
  });
  engine_.on_renewed([this] {
    tell(NodeEvents::plain("certificate_renewed", "the certificate was renewed", this_moment()));
  });
}

// Reports that somebody removed what the node had set on the host. If the node gave up, facts()
// reports that too.
void Daemon::tell_upkeep(const UpkeepNews& news) {
  spdlog::warn("{} [{}]", news.text, kHostChanged);
  tell(NodeEvents::plain(news.gave_up ? "host_gave_up" : "host_changed", news.text, this_moment()));
}

void Daemon::leave() {
  tell(NodeEvents::plain("leaving", "the node leaves the network", this_moment()));
  engine_.leave();
}

// Many changes in one round of the loop cause only one update of the names.
void Daemon::names_changed() {
  if ((!names_ && !guest_names_.is_needed()) || names_posted_) return;
  names_posted_ = loop().post([this] { tell_names(); });
}

// Updates the names of this host, so that `ssh bob` works right after `join`.
void Daemon::tell_names() {
  names_posted_ = false;
  guest_names_.update(tun_addresses());
  if (!names_) return;
  NameTable::Names names = names_of_network(node());
  for (auto& [name, addresses] : names) addresses = tun_->reachable(std::move(addresses));
  names_->set(names);
}

void Daemon::log(const node::Notice& notice) {
  const std::string code = notice.code.empty() ? "" : " [" + notice.code + "]";
  switch (notice.level) {
    case node::Notice::Level::kInfo: spdlog::info("{}{}", notice.text, code); break;
    case node::Notice::Level::kWarning: spdlog::warn("{}{}", notice.text, code); break;
    case node::Notice::Level::kError: spdlog::error("{}{}", notice.text, code); break;
  }
}

Result<void, Error> Daemon::let_in(const config::WireguardPeer& peer) {
  auto done = let_stock_peer_in(engine_, peer);
  if (done) tell_names();
  return done;
}

Result<bool, Error> Daemon::shut_out(const std::string& name) {
  auto done = shut_stock_peer_out(engine_, name);
  if (done && *done) tell_names();
  return done;
}

std::vector<Address> Daemon::tun_addresses() const {
  if (!tun_ || no_tun_) return {};
  return tun_->reachable(node().self().addresses);
}

DaemonFacts Daemon::facts() const {
  DaemonFacts out;
  out.version = kVersion;
  out.uptime_seconds = std::chrono::duration<double>(io::now() - started_).count();
  out.listen = engine_.local().text();
  out.port_mapping = engine_.port_mapping();
  out.tun = tun_ && !no_tun_;
  out.no_tun = no_tun_;
  if (out.tun) out.had_by_others = tun_->left_out();
  if (auto names = names_ ? names_->names_elsewhere() : std::nullopt)
    out.had_by_others.push_back(*std::move(names));
  if (routes_) out.of_routes = routes_->troubles();
  if (out.tun && guest_names_.failure()) out.of_routes.push_back(*guest_names_.failure());
  out.warnings = warnings_.at(io::now());
  if (const auto& disk = engine_.disk_trouble())
    out.warnings.push_back({node::Notice::Level::kError, "E_DISK", "cannot " + disk->text});
  out.full_disks = DiskTag::troubles(node());
  for (const std::string& trouble : {device_upkeep_ ? device_upkeep_->trouble() : std::string(),
                                     routes_ ? routes_->given_up() : std::string(),
                                     names_ ? names_->trouble() : std::string()}) {
    if (!trouble.empty())
      out.warnings.push_back({node::Notice::Level::kError, kHostChanged, trouble});
  }
  out.lacks_public = config::lacks_public(engine_.config());
  out.rates = &rates_;
  if (page_) page_->describe(out);
  const config::Config& config = engine_.config();
  out.mtu = config.tun.mtu.value_or(TunLinkOptions{}.mtu_bytes);
  out.hub = config.hub.has_value();
  return out;
}

}  // namespace ginnel::runtime

#include "daemon/ports/published_ports.h"

#include <spdlog/spdlog.h>

#include "base/problems.h"
#include "io/clock.h"
#include "io/linux/descriptor_limit.h"
#include "node/messaging/streams.h"
#include "node/node.h"
#include "proto/wire/port_stream.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kTargetProbeInterval = 1s;
constexpr Nanoseconds kPublishedAcceptDelay = 50ms;  // when descriptors have run out
constexpr int kPublishedAcceptsPerTurn = 64;

Error port_in_use_error(std::uint16_t port, const std::string& owner) {
  return {Errc::kPortBusy,
          "cannot publish port " + std::to_string(port) + ": it is in use by " + owner,
          "choose another port"};
}

}  // namespace

std::optional<Id> member_at(const node::Node& node, const Address& address) {
  if (std::ranges::count(node.self().addresses, address) > 0) return node.self().id;
  const node::Peer* const peer = node.directory().find_address(address);
  return peer ? std::optional(peer->record.id) : std::nullopt;
}

PublishedPorts::~PublishedPorts() {
  for (auto& [port, entry] : served_) end_probe(entry);
  for (const auto& [port, listeners] : listeners_) close_listeners(port);
  loop_.remove(probe_alarm_);
  loop_.remove(accept_alarm_);
}

void PublishedPorts::update() {
  rebind();
  update_served();
}

std::vector<Error> PublishedPorts::problems() const {
  std::vector<Error> out;
  for (const auto& [port, error] : problems_) out.push_back(error);
  return out;
}

void PublishedPorts::report(std::uint16_t port, const std::string& context, Error error) {
  error.text = context + error.text;
  const auto [entry, is_new] = problems_.insert_or_assign(port, std::move(error));
  if (is_new) spdlog::error("{} [{}]", entry->second.text, code_name(entry->second.code));
}

// --- Binding

Result<void, Error> PublishedPorts::bind(std::uint16_t port) {
  if (served_.contains(port)) return Fail(port_in_use_error(port, "ports.serve"));
  if (tun_ && io::spare_descriptors() == 0) {
    return Fail(Error{Errc::kLimit, "the daemon has no file descriptors left for another port",
                      "publish fewer ports"});
  }
  return open(port);
}

Result<void, Error> PublishedPorts::open(std::uint16_t port) {
  if (listeners_.contains(port)) return Fail(port_in_use_error(port, "an attached program"));
  auto listening = listen(port);
  if (!listening) listeners_.erase(port);
  return listening;
}

Result<void, Error> PublishedPorts::listen(std::uint16_t port) {
  auto& listeners = listeners_[port];
  if (!tun_) return {};
  for (const Address& address : addresses_) {
    auto opened = io::TcpListener::open_on({address, port}, tun_->index());
    if (opened && !*opened) continue;  // the kernel lacks IPv6
    Result<void, Error> watched;
    if (opened) {
      io::TcpListener& listener = *listeners.emplace_back(*std::move(opened));
      watched = loop_.watch(listener.fd(), {.read = true},
                            [this, &listener](io::Ready) { accept(listener); });
      if (watched) continue;
    }
    close_listeners(port);
    Error error = opened ? watched.error() : opened.error();
    if (error.code == Errc::kPortBusy) {
      error.hint =
          "members reach that server directly; to publish it instead, let it listen only on "
          "127.0.0.1, or choose another port";
    }
    return Fail(std::move(error));
  }
  return {};
}

void PublishedPorts::close_listeners(std::uint16_t port) {
  for (const auto& listener : std::exchange(listeners_.at(port), {})) loop_.unwatch(listener->fd());
}

void PublishedPorts::release(std::uint16_t port) {
  close_listeners(port);
  listeners_.erase(port);
  if (!served_.contains(port)) problems_.erase(port);
}

void PublishedPorts::rebind() {
  const std::vector<Address>& current = engine_.node().self().addresses;
  const bool has_changed = std::exchange(addresses_, current) != current;
  for (const auto& [port, listeners] : listeners_) {
    if (!tun_ || (!has_changed && !listeners.empty())) continue;
    close_listeners(port);
    if (const auto listening = listen(port)) {
      problems_.erase(port);
    } else {
      report(port, "a published port cannot follow the node's address: ", listening.error());
    }
  }
}

// --- Plain TCP

void PublishedPorts::accept(io::TcpListener& listener) {
  for (int i = 0; i < kPublishedAcceptsPerTurn; ++i) {
    auto client = listener.accept();
    if (!client) {
      if (client.error() == io::TcpListener::AcceptError::kExhausted) set_accepting(false);
      return;
    }
    client->reset_on_close();
    if (member_at(engine_.node(), client->peer().address)) {
      tcp_switch_.accept_published(*std::move(client));
    } else {
      ++non_member_drops_;
    }
  }
}

void PublishedPorts::set_accepting(bool is_accepting) {
  for (const auto& [port, listeners] : listeners_) {
    for (const auto& listener : listeners)
      loop_.set_interest(listener->fd(), {.read = is_accepting});
  }
  if (!is_accepting) loop_.set(accept_alarm_, io::now() + kPublishedAcceptDelay);
}

bool PublishedPorts::takes_syn(ConstBytes syn) {
  node::Node& node = engine_.node();
  const dataplane::IpPacket ip = *dataplane::IpPacket::parse(syn);
  const auto source = member_at(node, ip.source);
  if (tun_) {
    // A router or an exit node can send the marker from any number of addresses.
    const auto destination = member_at(node, ip.destination);
    return source == node.self().id && destination && destination != source;
  }
  const std::uint16_t port = dataplane::u16be_at(syn, ip.header_bytes + 2);
  if (!source && is_served(port)) return true;
  if (!source && listeners_.contains(port)) ++non_member_drops_;
  node.refuse_packet(io::now(), syn);
  return false;
}

// --- ports.serve

bool PublishedPorts::is_served(std::uint16_t port) const {
  const auto found = served_.find(port);
  return found != served_.end() && found->second.state == Served::State::kPublished;
}

void PublishedPorts::update_served() {
  const auto& configured = engine_.config().ports.serve;
  for (auto it = served_.begin(); it != served_.end();) {
    const std::uint16_t port = it->first;
    if (configured.contains(port)) {
      ++it;
      continue;
    }
    if (is_served(port)) {
      engine_.node().streams().unsubscribe(wire::port_channel(port));
      release(port);
    }
    end_probe(it->second);
    problems_.erase(port);
    it = served_.erase(it);
  }
  for (const auto& [port, target] : configured) {
    Served& entry = served_[port];
    if (std::exchange(entry.target, target) != target) end_probe(entry);
    if (entry.state == Served::State::kFailed) entry.state = Served::State::kWaiting;
    if (entry.state == Served::State::kWaiting && !tun_) publish(port, entry);
  }
  report_targets();
  probe_targets();
}

// The target may be a server that is about to bind this very port on all addresses, like sshd at
// boot. An entry therefore waits until its target listens.
void PublishedPorts::probe_targets() {
  for (auto& [port, entry] : served_) {
    if (entry.state != Served::State::kWaiting) continue;
    loop_.set(probe_alarm_, io::now() + kTargetProbeInterval);
    if (entry.probe) continue;  // the kernel is still trying
    entry.probe = io::TcpStream::dial(entry.target);
    const auto on_ready = [this, number = port](io::Ready) { handle_probe(number); };
    if (entry.probe && !loop_.watch(entry.probe->fd(), {.write = true}, on_ready))
      entry.probe.reset();
  }
}

void PublishedPorts::handle_probe(std::uint16_t port) {
  Served& entry = served_.at(port);
  // A socket whose ephemeral port is the target's connects to itself.
  const bool is_own_echo = entry.probe->local() == entry.target;
  if (is_own_echo) entry.probe->reset_on_close();
  const bool is_listening = entry.probe->is_connected() && !is_own_echo;
  end_probe(entry);
  if (!is_listening) {
    if (!std::exchange(entry.has_logged_wait, true))
      spdlog::info("ports.serve: port {} waits until {} listens", port, entry.target.text());
    return;
  }
  publish(port, entry);
  report_targets();
}

void PublishedPorts::end_probe(Served& entry) {
  if (entry.probe) loop_.unwatch(entry.probe->fd());
  entry.probe.reset();
}

// A failure is not retried by a timer, which could take the port while its owner restarts.
void PublishedPorts::publish(std::uint16_t port, Served& entry) {
  const auto opened = open(port);
  entry.state = opened ? Served::State::kPublished : Served::State::kFailed;
  if (!opened) {
    const Error& error = opened.error();
    return report(
        port, "ports.serve: ",
        {error.code, error.text, command_hint(error) + "; then run `ginnel config reload`"});
  }
  problems_.erase(port);
  engine_.node().streams().subscribe(wire::port_channel(port));
}

void PublishedPorts::report_targets() {
  std::map<std::uint16_t, Endpoint> targets;
  std::set<Endpoint> sockets;
  for (const auto& [port, entry] : served_) {
    if (!is_served(port)) continue;
    targets[port] = entry.target;
    for (const auto& listener : listeners_.at(port)) sockets.insert(listener->local());
  }
  tcp_switch_.set_served(std::move(targets));
  on_served_(std::move(sockets));
}

}  // namespace ginnel::daemon

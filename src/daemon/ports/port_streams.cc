#include "daemon/ports/port_streams.h"

#include <cerrno>

#include "base/internet.h"
#include "io/clock.h"
#include "node/node.h"

namespace ginnel::daemon {
namespace {

using tcp_switch::StreamPipe;
using Status = tcp_switch::Connection::Status;
using wire::PortStatus;

PortStatus status_of(const Result<void, Error>& outcome, bool is_published) {
  if (outcome) return PortStatus::kConnected;
  switch (outcome.error().code) {
    case Errc::kRefused: return is_published ? PortStatus::kNoListener : PortStatus::kNotServed;
    case Errc::kDenied: return PortStatus::kNotAllowed;
    case Errc::kLimit: return PortStatus::kTooMany;
    default: return PortStatus::kUnreachable;
  }
}

int errno_of(PortStatus status) {
  switch (status) {
    case PortStatus::kConnected: return 0;
    case PortStatus::kNoListener:
    case PortStatus::kNotServed: return ECONNREFUSED;
    case PortStatus::kNotAllowed: return EACCES;
    case PortStatus::kTooMany: return ENOBUFS;
    case PortStatus::kUnreachable: break;
  }
  return EHOSTUNREACH;
}

int errno_of(const Error& open_error) {
  switch (open_error.code) {
    case Errc::kDenied: return EACCES;
    case Errc::kNotServed: return ECONNREFUSED;
    case Errc::kTimeout: return ETIMEDOUT;
    case Errc::kRefused:
    case Errc::kLimit:
    case Errc::kWouldBlock: return ENOBUFS;
    default: return EHOSTUNREACH;
  }
}

// The broker rejects a local stream only after it has opened.
int errno_of_reset(const Error& error) {
  return error.code == Errc::kNotServed || error.code == Errc::kRefused ? errno_of(error)
                                                                        : EHOSTUNREACH;
}

}  // namespace

PortStreams::PortStreams(runtime::Engine& engine, tcp_switch::TcpSwitch& tcp_switch,
                         const PublishedPorts& ports, bool is_userspace)
    : engine_(engine),
      tcp_switch_(tcp_switch),
      ports_(ports),
      is_userspace_(is_userspace),
      streams_(engine.node().streams()) {
  if (!is_userspace) streams_.serve_host_ports();
}

// A certificate can contain an address that another node holds.
std::vector<Address> PortStreams::addresses_of(const Id& peer, wire::PortChannel::Via via) const {
  using Via = wire::PortChannel::Via;
  const node::Peer* const found = engine_.node().directory().find(peer);
  std::vector<Address> out = found ? found->record.addresses : std::vector<Address>();
  std::erase_if(out, [&](const Address& address) {
    const bool is_other_family = via == (address.is_v4() ? Via::kIpv6 : Via::kIpv4);
    return is_other_family || member_at(engine_.node(), address) != peer;
  });
  return out;
}

bool PortStreams::has_lost_address(const Id& peer, const Entry& entry) const {
  return std::ranges::any_of(entry.peer_addresses, [&](const Address& address) {
    return member_at(engine_.node(), address).value_or(peer) != peer;
  });
}

void PortStreams::open(const Endpoint& to, std::shared_ptr<StreamPipe> pipe) {
  const node::Peer* const peer = engine_.node().directory().find_address(to.address);
  // Only the packet filter knows that an exit node's resolver needs no rule.
  if (!peer || (is_userspace_ && to.port == kOverlayDnsPort))
    return pipe->fail(tcp_switch::kNoStream);
  const Id id = peer->record.id;
  const std::uint64_t call = engine_.next_call_id();
  opening_[call] = {std::move(pipe), {to.address}};
  streams_.open(io::now(), call, id.text(), wire::PortChannel::to_address(to).text(),
                tcp_switch::Dialer::kAttemptTimeout);
  opening_.at(call).pipe->control.waker = [this, call] { offer_early_data(call); };
  offer_early_data(call);
}

// Only a client whose TCP connection the TCP switch has already accepted writes this early. One of
// the proxy waits for its reply.
void PortStreams::offer_early_data(std::uint64_t call) {
  const auto found = opening_.find(call);
  if (found == opening_.end()) return;
  Entry& entry = found->second;
  const ByteVector data = entry.pipe->with_state(
      [&](const State& state) { return state.to_peer.copy_from(entry.offered_bytes); });
  if (data.empty()) return;
  streams_.offer_early_data(call, entry.offered_bytes, data);
  entry.offered_bytes += data.size();
}

// The TCP switch limits the number of these streams, since each has one of its sessions.
void PortStreams::open_published(const Address& source, const Endpoint& to,
                                 std::shared_ptr<StreamPipe> pipe) {
  const auto caller = member_at(engine_.node(), source);
  if (!caller) return pipe->fail(ECONNREFUSED);
  const auto id = streams_.open_published(*caller, to.port);
  if (!id) return pipe->fail(errno_of(id.error()));
  add(*id, {std::move(pipe)});
}

bool PortStreams::handle(const node::Event& event) {
  if (const auto* readable = std::get_if<node::StreamReadable>(&event))
    return advance(readable->id);
  if (const auto* writable = std::get_if<node::StreamWritable>(&event))
    return advance(writable->id);
  if (const auto* opened = std::get_if<node::StreamOpened>(&event)) return handle_opened(*opened);
  if (const auto* incoming = std::get_if<node::StreamIncoming>(&event))
    return handle_incoming(*incoming);
  return false;
}

bool PortStreams::handle_opened(const node::StreamOpened& opened) {
  const auto opening = opening_.extract(opened.call);
  if (opening.empty()) return false;
  if (opened.stream) {
    opening.mapped().pipe->with_state([&](State& state) { state.to_peer.pop(opened.early_bytes); });
    add(*opened.stream, opening.mapped());
  } else {
    opening.mapped().pipe->fail(errno_of(opened.stream.error()));
  }
  return true;
}

// Leaves the streams for the ports of programs to the broker.
bool PortStreams::handle_incoming(const node::StreamIncoming& incoming) {
  const auto channel = wire::PortChannel::parse_exact(incoming.channel);
  if (!channel) return false;
  const bool is_served = ports_.is_served(channel->port);
  if (!is_served && (is_userspace_ || streams_.is_published(channel->port))) return false;

  const node::StreamId& id = incoming.id;
  const node::PeerRecord& self = engine_.node().self();
  tcp_switch::Target target{self.id.text(), channel->port};
  // Without sources, the connection comes from this host, which only this node's own may.
  if (id.peer != self.id) {
    target.sources = addresses_of(id.peer, channel->via);
    if (target.sources.empty()) {
      engine_.node().count_drop(node::DropReason::kNoRoute);
      streams_.reject(id, wire::StreamReset::Code::kRejected);
      return true;
    }
  }
  if (!streams_.accept(id)) return true;
  const auto format = [is_served](const Result<void, Error>& outcome) {
    return std::string{static_cast<char>(status_of(outcome, is_served))};
  };
  add(id, {tcp_switch_.accept_stream(target, format), target.sources});
  return true;
}

void PortStreams::add(const node::StreamId& id, Entry entry) {
  entry.pipe->control.waker = [this, id] { advance(id); };
  entries_.emplace(id, std::move(entry));
  advance(id);
}

// Returns false for the stream of another component.
bool PortStreams::advance(const node::StreamId& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return false;
  Entry& entry = found->second;
  if (has_lost_address(id.peer, entry)) streams_.reset(id);
  const bool is_done = entry.pipe->with_state([&](State& state) {
    if (state.is_abandoned) {
      streams_.stop_reading(id);
    } else {
      receive(id, state);
    }
    const bool is_connected = !state.is_connecting && state.error == 0;
    if (is_connected) transmit(id, entry, state);
    const bool is_flushing =
        is_connected && state.to_peer.has_ended() && !entry.is_finished && state.error == 0;
    return state.is_abandoned && !is_flushing;
  });
  entry.pipe->wake(entry.pipe->tcp_switch);
  if (is_done) {
    entry.pipe->control.waker = nullptr;
    streams_.release(id);
    entries_.erase(found);
  }
  return true;
}

void PortStreams::receive(const node::StreamId& id, State& state) {
  StreamPipe::Queue& queue = state.from_peer;
  while (!queue.has_ended() && !queue.is_full()) {
    const auto chunk = streams_.take(id);
    if (!chunk && chunk.error().code == Errc::kWouldBlock) return;
    if (!chunk || chunk->empty()) {
      queue.end = chunk ? Status::kEof : Status::kFailed;
      if (state.is_connecting)
        state.finish_connecting(chunk ? EHOSTUNREACH : errno_of_reset(chunk.error()));
    } else if (state.is_connecting) {
      state.finish_connecting(errno_of(static_cast<PortStatus>(chunk->front())));
      queue.push(ConstBytes(*chunk).subspan(1));
    } else {
      queue.push(*chunk);
    }
  }
}

void PortStreams::transmit(const node::StreamId& id, Entry& entry, State& state) {
  StreamPipe::Queue& queue = state.to_peer;
  while (!queue.is_empty()) {
    const auto written = streams_.write(id, queue.front());
    if (!written) break;
    queue.pop(*written);
  }
  if (queue.is_empty() && queue.has_ended()) entry.is_finished = streams_.finish(id).has_value();
  state.in_flight = streams_.unacknowledged(id);
  const node::StreamProgress& progress = streams_.progress(id);
  if (progress.error || (progress.peer_read && !entry.is_finished)) state.error = ECONNRESET;
}

}  // namespace ginnel::daemon

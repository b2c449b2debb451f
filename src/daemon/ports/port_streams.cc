#include "daemon/ports/port_streams.h"

#include <cerrno>

#include "base/internet.h"
#include "daemon/tcp_switch/connection_count.h"
#include "io/clock.h"
#include "node/node.h"
#include "proto/wire/port_stream.h"

namespace ginnel::daemon {
namespace {

using tcp_switch::StreamPipe;
using Status = tcp_switch::Connection::Status;
using wire::PortStatus;

Address address_of(const node::PeerRecord& node, bool is_v4) {
  const auto found = std::ranges::find(node.addresses, is_v4, &Address::is_v4);
  return found == node.addresses.end() ? Address() : *found;
}

PortStatus status_of(const Result<void, Error>& outcome) {
  if (outcome) return PortStatus::kConnected;
  switch (outcome.error().code) {
    case Errc::kRefused: return PortStatus::kNotServed;
    case Errc::kDenied: return PortStatus::kNotAllowed;
    case Errc::kLimit: return PortStatus::kTooMany;
    default: return PortStatus::kUnreachable;
  }
}

std::string format_status(const Result<void, Error>& outcome) {
  return {static_cast<char>(status_of(outcome))};
}

int errno_of(PortStatus status) {
  switch (status) {
    case PortStatus::kConnected: return 0;
    case PortStatus::kNoListener:
    case PortStatus::kNotServed: return ECONNREFUSED;
    case PortStatus::kNotAllowed: return EACCES;
    case PortStatus::kTooMany: return tcp_switch::kNoStream;
    case PortStatus::kUnreachable: break;
  }
  return EHOSTUNREACH;
}

int errno_of(const Error& open_error) {
  switch (open_error.code) {
    case Errc::kDenied: return EACCES;
    case Errc::kNotServed: return ECONNREFUSED;
    case Errc::kTimeout: return ETIMEDOUT;
    default: return tcp_switch::kNoStream;
  }
}

// The broker rejects a local stream only after it has opened.
int errno_of_reset(const Error& error) {
  return error.code == Errc::kNotServed || error.code == Errc::kRefused ? errno_of(error)
                                                                        : EHOSTUNREACH;
}

}  // namespace

PortStreams::PortStreams(runtime::Engine& engine,
                         const std::unique_ptr<tcp_switch::TcpSwitch>& tcp_switch,
                         bool is_userspace)
    : engine_(engine),
      tcp_switch_(tcp_switch),
      is_userspace_(is_userspace),
      streams_(engine.node().streams()) {
  using HostStack = node::Streams::HostStack;
  streams_.set_host_stack(is_userspace ? HostStack::kUserspace : HostStack::kKernel);
}

std::optional<Id> PortStreams::node_at(const Address& address) const {
  const node::PeerRecord& self = engine_.node().self();
  if (std::ranges::count(self.addresses, address) > 0) return self.id;
  const node::Peer* const peer = engine_.node().directory().find_address(address);
  return peer ? std::optional(peer->record.id) : std::nullopt;
}

// A certificate can contain an address that another node holds.
bool PortStreams::owns_addresses(const Entry& entry) const {
  const std::vector<Address>& own = engine_.node().self().addresses;
  const node::Peer* const holder = engine_.node().directory().find_address(entry.peer_address);
  return holder && holder->record.id == entry.peer &&
         std::ranges::count(own, entry.own_address) > 0 &&
         std::ranges::count(own, entry.peer_address) == 0;
}

void PortStreams::open(const Endpoint& to, std::shared_ptr<StreamPipe> pipe) {
  const node::Peer* const peer = engine_.node().directory().find_address(to.address);
  // With a TUN device, packets are no alternative, and the TCP switch has its own limit.
  const bool is_counted = is_userspace_;
  // Only the packet filter knows that an exit node's resolver needs no rule.
  if (!peer || (is_counted && (to.port == kOverlayDnsPort ||
                               !has_capacity(Pool::kPeers, peer->record.id, to.port))))
    return pipe->fail(tcp_switch::kNoStream);
  const Id id = peer->record.id;
  const std::uint64_t call = engine_.next_call_id();
  opening_[call] = {std::move(pipe),
                    id,
                    address_of(engine_.node().self(), to.address.is_v4()),
                    to.address,
                    is_counted ? Pool::kPeers : Pool::kNone,
                    id,
                    to.port};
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
  const auto caller = node_at(source);
  if (!caller) return pipe->fail(ECONNREFUSED);
  const auto id = streams_.open_published(*caller, to);
  if (!id) return pipe->fail(errno_of(id.error()));
  add(*id, {std::move(pipe), *caller});
}

bool PortStreams::handle(const node::Event& event) {
  if (std::holds_alternative<node::PortsChanged>(event)) {
    tcp_switch_->set_published(streams_.take_address_ports());
    return true;
  }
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

// Leaves the streams for published ports to the broker.
bool PortStreams::handle_incoming(const node::StreamIncoming& incoming) {
  const auto channel = wire::PortChannel::parse(incoming.channel);
  const node::StreamId& id = incoming.id;
  if (!channel) return false;
  if (incoming.host) {
    connect_for_program(id, *incoming.host, channel->port);
    return true;
  }
  if (id.is_local || !channel->is_by_address()) return false;
  if (is_userspace_ && !engine_.config().ports.serve.contains(channel->port)) return false;

  const bool is_v4 = channel->via == wire::PortChannel::Via::kIpv4;
  const node::Peer* const peer = engine_.node().directory().find(id.peer);
  Entry entry{{},
              id.peer,
              address_of(engine_.node().self(), is_v4),
              peer ? address_of(peer->record, is_v4) : Address()};
  if (!owns_addresses(entry) || !has_capacity(Pool::kPeers, id.peer, channel->port)) {
    engine_.node().count_drop(owns_addresses(entry) ? node::DropReason::kTableFull
                                                    : node::DropReason::kNoRoute);
    streams_.reject(id, wire::StreamReset::Code::kRejected);
  } else if (streams_.accept(id)) {
    entry.pool = Pool::kPeers;
    entry.remote = id.peer;
    entry.port = channel->port;
    entry.pipe = tcp_switch_->accept_stream(
        {entry.own_address.text(), channel->port, entry.peer_address}, format_status);
    add(id, std::move(entry));
  }
  return true;
}

// The program gets the same connection as from `ginnel nc`, which its role also permits.
void PortStreams::connect_for_program(const node::StreamId& id, const Id& host,
                                      std::uint16_t port) {
  if (!has_capacity(Pool::kPrograms, host, port))
    return streams_.reject(id, wire::StreamReset::Code::kRejected);
  add(id, {.pipe = tcp_switch_->accept_stream({host.text(), port}, format_status),
           .peer = id.peer,
           .pool = Pool::kPrograms,
           .remote = host,
           .port = port});
}

bool PortStreams::has_capacity(Pool pool, const Id& remote, std::uint16_t port) const {
  tcp_switch::ConnectionCount count;
  const auto count_entries = [&](const auto& entries) {
    for (const auto& [key, entry] : entries) {
      if (entry.pool == pool) count.add(entry.remote == remote, entry.port == port);
    }
  };
  count_entries(opening_);
  count_entries(entries_);
  constexpr std::size_t kProgramsMax = tcp_switch::TcpSwitch::kOutboundMax;
  return pool == Pool::kPrograms ? count.admits(kProgramsMax, kProgramsMax)
                                 : count.admits(kStreamsMax, kStreamsPerPeerMax);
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
  if (!id.is_local && !owns_addresses(entry)) streams_.reset(id);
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

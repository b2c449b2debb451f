#include "daemon/proxy_streams.h"

#include <cerrno>

#include "base/internet.h"
#include "daemon/daemon.h"
#include "io/clock.h"
#include "proto/wire/proxy_stream.h"

namespace ginnel::daemon {
namespace {

using gateway::StreamPipe;
using Status = gateway::Connection::Status;
using wire::ProxyStatus;

Address address_like(const Address& other, const node::PeerRecord& node) {
  const auto found = std::ranges::find(node.addresses, other.is_v4(), &Address::is_v4);
  return found == node.addresses.end() ? Address() : *found;
}

std::string format_status(const Result<void, Error>& outcome) {
  const ProxyStatus status = outcome                                  ? ProxyStatus::kConnected
                             : outcome.error().code == Errc::kRefused ? ProxyStatus::kRefused
                             : outcome.error().code == Errc::kDenied  ? ProxyStatus::kProhibited
                             : outcome.error().code == Errc::kLimit   ? ProxyStatus::kUsePackets
                                                                      : ProxyStatus::kFailed;
  return {static_cast<char>(status)};
}

int errno_of(ProxyStatus status) {
  switch (status) {
    case ProxyStatus::kConnected: return 0;
    case ProxyStatus::kRefused: return ECONNREFUSED;
    case ProxyStatus::kProhibited: return EACCES;
    case ProxyStatus::kUsePackets: return gateway::kNoStream;
    case ProxyStatus::kFailed: break;
  }
  return EHOSTUNREACH;
}

int errno_of(const Error& open_error) {
  if (open_error.code == Errc::kDenied) return EACCES;
  return open_error.code == Errc::kTimeout ? ETIMEDOUT : gateway::kNoStream;
}

void finish_connecting(StreamPipe::State& state, int error) {
  state.is_connecting = false;
  state.error = error;
  if (error != 0) state.from_peer.end = Status::kFailed;
}

void fail(StreamPipe& pipe, int error) {
  pipe.with_state([&](StreamPipe::State& state) { finish_connecting(state, error); });
  pipe.wake(pipe.gateway);
}

}  // namespace

ProxyStreams::ProxyStreams(Daemon& daemon) : daemon_(daemon), streams_(daemon.node().streams()) {
  streams_.subscribe(wire::kProxyChannelPrefix);
}

// A certificate can contain an address that another node holds.
bool ProxyStreams::owns_addresses(const Entry& entry) const {
  const std::vector<Address>& own = daemon_.node().self().addresses;
  const node::Peer* const holder = daemon_.node().directory().find_address(entry.peer_address);
  return holder && holder->record.id == entry.peer &&
         std::ranges::count(own, entry.own_address) > 0 &&
         std::ranges::count(own, entry.peer_address) == 0;
}

void ProxyStreams::open(const Endpoint& to, std::shared_ptr<StreamPipe> pipe) {
  const node::Peer* const peer = daemon_.node().directory().find_address(to.address);
  // Only the packet filter knows that an exit node's resolver needs no rule.
  if (!peer || to.port == kOverlayDnsPort || !quota_.has_capacity(peer->record.id))
    return fail(*pipe, gateway::kNoStream);
  const Id id = peer->record.id;
  const std::uint64_t call = daemon_.next_call_id();
  quota_.add(id);
  opening_[call] = {std::move(pipe), id, address_like(to.address, daemon_.node().self()),
                    to.address};
  streams_.open(io::now(), call, id.text(), wire::proxy_channel(to),
                gateway::Dialer::kAttemptTimeout);
}

bool ProxyStreams::handle(const node::Event& event) {
  if (const auto* readable = std::get_if<node::StreamReadable>(&event))
    return advance(readable->id);
  if (const auto* writable = std::get_if<node::StreamWritable>(&event))
    return advance(writable->id);
  if (const auto* opened = std::get_if<node::StreamOpened>(&event)) return handle_opened(*opened);
  if (const auto* incoming = std::get_if<node::StreamIncoming>(&event))
    return handle_incoming(*incoming);
  return false;
}

bool ProxyStreams::handle_opened(const node::StreamOpened& opened) {
  const auto opening = opening_.extract(opened.call);
  if (opening.empty()) return false;
  if (opened.stream) {
    add(*opened.stream, opening.mapped());
  } else {
    quota_.remove(opening.mapped().peer);
    fail(*opening.mapped().pipe, errno_of(opened.stream.error()));
  }
  return true;
}

bool ProxyStreams::handle_incoming(const node::StreamIncoming& incoming) {
  const auto to = wire::parse_proxy_channel(incoming.channel);
  if (!to) return false;
  const node::StreamId& id = incoming.id;
  const node::Peer* const peer = daemon_.node().directory().find(id.peer);
  Entry entry{{}, id.peer, to->address, peer ? address_like(to->address, peer->record) : Address()};
  if (!owns_addresses(entry) || !quota_.has_capacity(id.peer)) {
    daemon_.node().count_drop(owns_addresses(entry) ? node::DropReason::kTableFull
                                                    : node::DropReason::kNoRoute);
    streams_.reject(id, wire::StreamReset::Code::kRejected);
  } else if (streams_.accept(id)) {
    quota_.add(id.peer);
    entry.pipe = daemon_.tcp_gateway().accept_stream(entry.peer_address, *to, format_status);
    add(id, std::move(entry));
  }
  return true;
}

void ProxyStreams::add(const node::StreamId& id, Entry entry) {
  entry.pipe->control.waker = [this, id] { advance(id); };
  entries_.emplace(id, std::move(entry));
  advance(id);
}

// Returns false for the stream of another component.
bool ProxyStreams::advance(const node::StreamId& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return false;
  Entry& entry = found->second;
  if (!owns_addresses(entry)) streams_.reset(id);
  const bool is_done = entry.pipe->with_state([&](State& state) {
    if (state.is_abandoned) {
      streams_.stop_reading(id);
    } else {
      receive(id, state);
    }
    if (!state.is_connecting && state.error == 0) transmit(id, entry, state);
    const bool is_flushing = state.to_peer.has_ended() && !entry.is_finished && state.error == 0;
    return state.is_abandoned && !is_flushing;
  });
  entry.pipe->wake(entry.pipe->gateway);
  if (is_done) {
    entry.pipe->control.waker = nullptr;
    streams_.release(id);
    quota_.remove(entry.peer);
    entries_.erase(found);
  }
  return true;
}

void ProxyStreams::receive(const node::StreamId& id, State& state) {
  StreamPipe::Queue& queue = state.from_peer;
  while (!queue.has_ended() && !queue.is_full()) {
    const auto chunk = streams_.take(id);
    if (!chunk && chunk.error().code == Errc::kWouldBlock) return;
    if (!chunk || chunk->empty()) {
      queue.end = chunk ? Status::kEof : Status::kFailed;
      if (state.is_connecting) finish_connecting(state, EHOSTUNREACH);
    } else if (state.is_connecting) {
      finish_connecting(state, errno_of(static_cast<ProxyStatus>(chunk->front())));
      queue.push(ConstBytes(*chunk).subspan(1));
    } else {
      queue.push(*chunk);
    }
  }
}

void ProxyStreams::transmit(const node::StreamId& id, Entry& entry, State& state) {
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

// Multiplexes memberlist's streams over a session's gossip KCP stream. Either side may open or
// close a stream, and all streams end when the session's epochs change.
#include <algorithm>

#include "node/members/gossip/gossip.h"

namespace ginnel::node {

bool Gossip::handle_stream(const swim::Event& event) {
  if (const auto* open = std::get_if<swim::StreamOpen>(&event)) {
    open_stream(*open);
  } else if (const auto* write = std::get_if<swim::StreamWrite>(&event)) {
    write_stream(*write);
  } else if (const auto* close = std::get_if<swim::StreamClose>(&event)) {
    close_stream(*close);
  } else {
    return false;
  }
  return true;
}

void Gossip::open_stream(const swim::StreamOpen& open) {
  const auto peer = id_of(open.to);
  const auto already_open = std::ranges::count_if(streams_, [&](const auto& entry) {
    return entry.second.outbound && entry.second.peer == peer;
  });
  if (!peer || !has_direct_path(*peer) ||
      already_open >= std::ptrdiff_t{kOutboundStreamsPerPeerMax}) {
    return agent_.handle_stream_closed(now_, open.stream, swim::StreamEnd::kFailed);
  }
  const Stream stream{.peer = *peer, .number = open.stream.value(), .outbound = true};
  streams_.emplace(open.stream, stream);
  if (!send(stream, StreamOp::kOpen, {})) end_stream(open.stream, swim::StreamEnd::kFailed);
}

void Gossip::write_stream(const swim::StreamWrite& write) {
  const auto it = streams_.find(write.stream);
  if (it == streams_.end()) return;
  const Stream stream = it->second;
  for (ConstBytes rest = write.bytes; !rest.empty();) {
    const std::size_t size = std::min(rest.size(), kStreamChunkBytesMax);
    if (!send(stream, StreamOp::kData, rest.first(size))) {
      return end_stream(write.stream, swim::StreamEnd::kFailed);
    }
    rest = rest.subspan(size);
  }
}

void Gossip::close_stream(const swim::StreamClose& close) {
  const auto it = streams_.find(close.stream);
  if (it == streams_.end()) return;
  const Stream stream = it->second;
  streams_.erase(it);
  if (!stream.outbound) inbound_streams_.erase({stream.peer, stream.number});
  if (!stream.closed_by_peer) (void)send(stream, StreamOp::kClose, {});
}

bool Gossip::send(const Stream& stream, StreamOp op, ConstBytes data) {
  pending_peers_.insert(stream.peer);
  return links_[stream.peer].send(write(
      {.op = op, .opened_by_receiver = !stream.outbound, .number = stream.number, .data = data}));
}

void Gossip::flood(ConstBytes datagram) {
  const ByteVector message = write({.op = StreamOp::kFlood, .data = datagram});
  for (auto& [id, link] : links_) {
    if (!is_target(id) || !targets_.live.contains(id)) continue;
    if (link.outstanding() > kFloodBacklogBytesMax || !link.send(message)) ++dropped_;
    pending_peers_.insert(id);
  }
}

void Gossip::handle_message(const Id& from, ConstBytes bytes) {
  ++stream_messages_;
  const auto message = parse_stream_message(bytes);
  if (!message ||
      (message->op == StreamOp::kFlood && message->data.size() > kGossipDatagramBytes)) {
    ++dropped_;
    return;
  }
  if (message->op == StreamOp::kFlood)
    return handle_datagram(now_, endpoint_of(from).address, message->data);
  if (message->op == StreamOp::kOpen) {
    if (!message->opened_by_receiver) accept_stream(from, message->number);
    return;
  }
  swim::StreamId id(message->number);
  if (!message->opened_by_receiver) {
    const auto known = inbound_streams_.find({from, message->number});
    if (known == inbound_streams_.end()) return;
    id = known->second;
  }
  const auto it = streams_.find(id);
  if (it == streams_.end() || it->second.peer != from) return;
  if (it->second.outbound != message->opened_by_receiver) return;
  if (message->op == StreamOp::kData) return agent_.handle_stream_data(now_, id, message->data);
  it->second.closed_by_peer = true;
  agent_.handle_stream_closed(now_, id, swim::StreamEnd::kClosed);
}

void Gossip::accept_stream(const Id& from, std::uint32_t number) {
  const Stream stream{.peer = from, .number = number, .outbound = false};
  const auto first = inbound_streams_.lower_bound({from, 0});
  const auto last = inbound_streams_.upper_bound({from, UINT32_MAX});
  const bool under_limit = std::distance(first, last) < std::ptrdiff_t{kStreamsPerPeerMax};
  const bool is_new = !inbound_streams_.contains({from, number});
  const auto id =
      is_new && under_limit ? agent_.accept_stream(now_, endpoint_of(from)) : std::nullopt;
  if (!id) return void(send(stream, StreamOp::kClose, {}));
  streams_.emplace(*id, stream);
  inbound_streams_.emplace(std::pair(from, number), *id);
}

Instant Gossip::last_progress(const Endpoint& peer) const {
  const auto link = links_.find(id_of(peer).value_or(Id()));
  return link == links_.end() ? Instant{} : link->second.last_progress();
}

void Gossip::end_streams(const Id& peer) {
  std::vector<swim::StreamId> ended;
  for (auto& [id, stream] : streams_) {
    if (stream.peer == peer) ended.push_back(id);
  }
  for (const swim::StreamId id : ended) end_stream(id, swim::StreamEnd::kFailed);
}

// Aborts the stream locally, without notifying the peer.
void Gossip::end_stream(swim::StreamId id, swim::StreamEnd end) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  if (!it->second.outbound) inbound_streams_.erase({it->second.peer, it->second.number});
  streams_.erase(it);
  agent_.handle_stream_closed(now_, id, end);
}

}  // namespace ginnel::node

#include "sim/chaos/stream_traffic.h"

#include <algorithm>

#include "node/messaging/streams.h"

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kOpenTimeout = 5s;
constexpr Nanoseconds kReopenDelay = 100ms;
constexpr std::size_t kChunkBytes = 4096;  // per read or write

std::byte pattern_byte(std::uint64_t call, std::uint64_t offset) {
  return static_cast<std::byte>((call * 0x9e3779b97f4a7c15U + offset * 0xd1342543de82ef95U) >> 56U);
}
std::byte echo_byte(std::byte input) { return input ^ std::byte{0x5a}; }

}  // namespace

std::string StreamTraffic::describe(const Pair& pair) const {
  return world_.machine(pair.first).name() + " > " + world_.machine(pair.second).name() + " at " +
         std::to_string(world_.now().ns / 1'000'000) + " ms";
}

// ---- Client ----

void StreamTraffic::send(MachineId from, MachineId to, std::size_t bytes, bool last) {
  node::Node* node = network_->node(from);
  if (!node) return;
  const Pair pair{from, to};
  const auto [it, is_new] = clients_.try_emplace(pair);
  Client& client = it->second;
  if (client.finishing) return;
  client.queued += bytes;
  client.finishing = last;
  if (is_new) {
    client.call = ++last_call_;
    node->streams().open(world_.now(), client.call, network_->host(to).id().text(), kChannel,
                         kOpenTimeout);
  }
  write(pair, client);
  world_.poke(from);
}

void StreamTraffic::opened(MachineId at, const node::StreamOpened& result) {
  const auto it = std::ranges::find_if(clients_, [&](const auto& entry) {
    return entry.first.first == at && entry.second.call == result.call;
  });
  if (it == clients_.end() || it->second.stream) {
    return report_violation("duplicate or unexpected StreamOpened: " + world_.machine(at).name());
  }
  const Pair pair = it->first;
  if (!result.stream) return remove_client(pair);
  ++counts_.opened;
  it->second.stream = *result.stream;
  it->second.last_received = world_.now();
  write(pair, it->second);
}

// Write failures are ignored here; a later event reports writability or the error.
void StreamTraffic::write(const Pair& pair, Client& client) {
  node::Node* node = network_->node(pair.first);
  if (!client.stream) return;
  std::array<std::byte, kChunkBytes> bytes;
  while (client.written < client.queued) {
    const std::size_t size = std::min<std::uint64_t>(bytes.size(), client.queued - client.written);
    for (std::size_t i = 0; i < size; ++i) bytes[i] = pattern_byte(client.call, client.written + i);
    const auto accepted = node->streams().write(*client.stream, ConstBytes(bytes).first(size));
    if (!accepted) return;
    client.written += *accepted;
  }
  if (client.finishing) (void)node->streams().finish(*client.stream);
}

void StreamTraffic::read_echo(const Pair& pair, Client& client) {
  node::Node* node = network_->node(pair.first);
  for (;;) {
    const auto got = node->streams().take(*client.stream);
    if (got && !got->empty()) {
      verify_echo(pair, client, *got);
      continue;
    }
    if (!got && got.error().code == Errc::kWouldBlock) return;
    const node::StreamId other{network_->host(pair.first).id(), false, client.stream->number};
    if (!got) check_abort(pair, servers_.contains({pair.second, other}), client.last_received);
    if (got && client.received != client.queued)
      report_violation("premature end of stream: " + describe(pair));
    ++(got ? counts_.ended : counts_.aborted);
    if (got) pending_probes_.erase(pair);
    node->streams().release(*client.stream);
    return remove_client(pair);
  }
}

void StreamTraffic::verify_echo(const Pair& pair, Client& client, ConstBytes bytes) {
  bool same = client.received + bytes.size() <= client.written;
  for (const std::byte b : bytes)
    same &= b == echo_byte(pattern_byte(client.call, client.received++));
  if (!same) report_violation("stream data mismatch: " + describe(pair));
  counts_.bytes += bytes.size();
  client.last_received = world_.now();
  if (client.received == client.queued) pending_probes_.erase(pair);
}

// Reopens the stream if its liveness probe is still pending.
void StreamTraffic::remove_client(const Pair& pair) {
  clients_.erase(pair);
  if (!pending_probes_.contains(pair) || world_.now() + kReopenDelay >= liveness_deadline_) return;
  world_.call_at(world_.now() + kReopenDelay, [this, pair](World&) {
    if (pending_probes_.contains(pair)) send(pair.first, pair.second, 1);
  });
}

// ---- Server ----

void StreamTraffic::serve(const ServerKey& key) {
  const auto it = servers_.find(key);
  if (it == servers_.end()) return;
  const auto& [at, stream] = key;
  node::Node* node = network_->node(at);
  while (flush(*node, stream, it->second)) {
    const auto got = node->streams().take(stream);
    if (got && !got->empty()) {
      for (const std::byte b : *got) {
        it->second.unsent.push_back(echo_byte(b));
      }
      it->second.last_received = world_.now();
      continue;
    }
    if (!got && got.error().code == Errc::kWouldBlock) return;
    if (got) (void)node->streams().finish(stream);
    if (!got) check_server_abort(key, it->second);
    node->streams().release(stream);
    servers_.erase(it);
    return;
  }
}

// Returns false if the write would block.
bool StreamTraffic::flush(node::Node& node, const node::StreamId& stream, Server& server) {
  while (!server.unsent.empty()) {
    const auto accepted = node.streams().write(stream, server.unsent);
    if (!accepted) return accepted.error().code != Errc::kWouldBlock;
    server.unsent.erase(server.unsent.begin(),
                        server.unsent.begin() + static_cast<std::ptrdiff_t>(*accepted));
  }
  return true;
}

void StreamTraffic::check_server_abort(const ServerKey& key, const Server& server) {
  const auto& [at, stream] = key;
  const Pair pair{network_->machine_of(stream.peer), at};
  const auto client = clients_.find(pair);
  const node::StreamId other{network_->host(at).id(), true, stream.number};
  check_abort(pair, client != clients_.end() && client->second.stream == other,
              server.last_received);
}

// Reports a violation unless the remote end has already closed or was silent for too long, or
// a clone may have replaced either end.
void StreamTraffic::check_abort(const Pair& pair, bool remote_is_open, Instant last_received) {
  if (!remote_is_open || world_.now() - last_received >= node::kStreamSilenceMax) return;
  for (const MachineId end : {pair.first, pair.second}) {
    if (takeovers_ && takeovers_->allows_takeover(end)) return;
  }
  report_violation("stream aborted while both ends were reachable: " + describe(pair));
}

// ---- Common ----

void StreamTraffic::handle(MachineId at, const node::Event& event) {
  if (const auto* opening = std::get_if<node::StreamOpened>(&event)) return opened(at, *opening);
  if (const auto* offered = std::get_if<node::StreamIncoming>(&event)) {
    if (!network_->node(at)->streams().accept(offered->id)) return;
    servers_[{at, offered->id}].last_received = world_.now();
    return serve({at, offered->id});
  }
  const auto* readable = std::get_if<node::StreamReadable>(&event);
  const node::StreamId id = readable ? readable->id : std::get<node::StreamWritable>(event).id;
  if (!id.locally_initiated) return serve({at, id});
  const Pair pair{at, network_->machine_of(id.peer)};
  const auto it = clients_.find(pair);
  if (it == clients_.end() || it->second.stream != id) return;
  write(pair, it->second);
  read_echo(pair, it->second);
}

void StreamTraffic::start_liveness_check(const std::vector<Pair>& pairs, Nanoseconds timeout) {
  liveness_deadline_ = world_.now() + timeout;
  pending_probes_ = {pairs.begin(), pairs.end()};
  for (const auto& [from, to] : pairs) send(from, to, 1);
}

std::vector<std::string> StreamTraffic::pending_probes() const {
  std::vector<std::string> out;
  for (const Pair& pair : pending_probes_) {
    const auto it = clients_.find(pair);
    if (it == clients_.end() || !it->second.stream) {
      out.push_back("no stream opened: " + describe(pair));
      continue;
    }
    const Client& client = it->second;
    out.push_back("stream stalled with " + std::to_string(client.queued) + " bytes queued, " +
                  std::to_string(client.written) + " written, " + std::to_string(client.received) +
                  " echoed: " + describe(pair));
  }
  return out;
}

void StreamTraffic::finish_all() {
  std::vector<Pair> all;
  for (const auto& [pair, client] : clients_) all.push_back(pair);
  for (const auto& [from, to] : all) send(from, to, 1, true);
}

void StreamTraffic::on_crash(const World&, MachineId machine) {
  std::erase_if(clients_, [&](const auto& entry) { return entry.first.first == machine; });
  std::erase_if(servers_, [&](const auto& entry) { return entry.first.first == machine; });
}

void StreamTraffic::finish(const World&) {
  for (const auto& [pair, client] : clients_)
    report_violation("stream never finished: " + describe(pair));
  for (const auto& [key, server] : servers_) {
    report_violation("server never saw the end of the stream: " +
                     describe({network_->machine_of(key.second.peer), key.first}));
  }
}

}  // namespace ginnel::sim

// Two Devices connected back to back in virtual time.
#pragma once
#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "base/drain.h"
#include "proto/wireguard/device.h"

namespace ginnel::wireguard::testing {

inline Endpoint endpoint_of(int node, std::uint16_t port = 51820) {
  return {Address::v4(192, 0, 2, static_cast<std::uint8_t>(node + 1)), port};
}

struct SentPacket {  // one datagram on the wire
  Instant at;
  int from = 0;
  MessageType type = MessageType::kData;
  ByteVector bytes;
  bool is_keepalive() const {
    return type == MessageType::kData && bytes.size() == kDataOverheadBytes;
  }
};

struct Node {
  std::unique_ptr<Device> device;
  PeerHandle peer;  // the other node
  Endpoint address;
  std::vector<std::string> received;
  std::vector<SessionEstablished> established;
  std::vector<Authenticated> authenticated;
  std::vector<UnknownInitiator> unknown;
  std::vector<ProvisionalExpired> expired;
  int failed = 0;
  int added = 0;
  std::vector<std::unique_ptr<KeyPair>> retired;
  std::map<Drop, int> drops;
};

struct WorldOptions {
  Config config;
  bool add_peers = true;
  Timing timing = Timing::kStandard;
  std::uint64_t seed = 1;
};

class World {
 public:
  explicit World(WorldOptions options = {}) : options_(std::move(options)) {
    Rng rng = Rng::from_seed(options_.seed);
    for (int i = 0; i < 2; ++i) {
      nodes_[i].address = endpoint_of(i);
      auto key = crypto::SessionSecret::generate(rng);
      nodes_[i].device = std::make_unique<Device>(options_.config, std::move(key),
                                                  rng.fork(i == 0 ? "a" : "b"), now, wall_at(now));
    }
    if (!options_.add_peers) return;
    for (int i = 0; i < 2; ++i) add_peer(i);
  }
  Node& operator[](int i) { return nodes_[i]; }
  Device& device(int i) { return *nodes_[i].device; }

  // Adds the other node as a peer of node `i`.
  void add_peer(int i) {
    PeerConfig config;
    config.timing = options_.timing;
    nodes_[i].peer = device(i).add_peer(now, device(1 - i).public_key(), std::move(config)).value();
    device(i).set_endpoint(now, nodes_[i].peer, kSocket, nodes_[1 - i].address);
  }
  static Wall wall_at(Instant t) { return {1'700'000'000'000'000'000 + t.ns}; }

  // Seals and transmits `text`. Returns the result of seal().
  Result<std::size_t, SealError> send(int from, std::string_view text) {
    std::array<std::byte, 4096> out;
    const auto size = device(from).seal(now, nodes_[from].peer, bytes_of(text), out);
    if (size) transmit(from, {kSocket, nodes_[1 - from].address}, Bytes(out).first(*size));
    pump(from);
    return size;
  }
  void start_handshake(int node) {
    device(node).start_handshake(now, nodes_[node].peer);
    pump(node);
  }
  // Injects a datagram.
  Result<Opened, Drop> deliver(int to, ByteVector bytes, std::optional<Endpoint> from = {}) {
    Node& node = nodes_[to];
    auto opened = node.device->open(now, kSocket, from.value_or(nodes_[1 - to].address), bytes);
    if (!opened) {
      ++node.drops[opened.error()];
    } else if (opened->type == MessageType::kData && !opened->plaintext.empty()) {
      const auto text = as_string_view(opened->plaintext);
      node.received.emplace_back(text.substr(0, text.find('\0')));
    }
    pump(to);
    return opened;
  }
  void run_until(Instant end) {
    for (int i = 0; i < 2; ++i) pump(i);  // tests may call a device directly
    for (;;) {
      auto next = wire_.empty() ? std::nullopt : std::optional(wire_.begin()->first);
      for (int i = 0; i < 2; ++i) next = earlier(next, device(i).next_timeout());
      if (!next || *next > end) break;
      now = std::max(now, *next);
      step();
    }
    now = end;
  }
  void run_for(Nanoseconds time) { run_until(now + time); }
  // Establishes and confirms a session.
  void connect() {
    (void)send(0, "connect");
    run_for(1s);
    nodes_[1].received.clear();
  }
  int count(int from, MessageType type) const {
    return static_cast<int>(std::ranges::count_if(
        sent, [&](const SentPacket& s) { return s.from == from && s.type == type; }));
  }
  int keepalives(int from) const {
    return static_cast<int>(std::ranges::count_if(
        sent, [&](const SentPacket& s) { return s.from == from && s.is_keepalive(); }));
  }
  std::vector<double> times(int from, MessageType type) const {
    std::vector<double> out;
    for (const SentPacket& s : sent) {
      if (s.from == from && s.type == type) out.push_back(static_cast<double>(s.at.ns) / 1e9);
    }
    return out;
  }

  Instant now{1'000'000'000};
  Nanoseconds delay = 10ms;
  std::vector<SentPacket> sent;
  std::function<bool(const SentPacket&)> should_drop = [](const SentPacket&) { return false; };
  // Added to the delay of one datagram, for reordering.
  std::function<Nanoseconds(const SentPacket&)> extra_delay = [](const SentPacket&) {
    return Nanoseconds{};
  };

 private:
  struct InFlight {
    int to;
    ByteVector bytes;
  };
  struct TestSink {
    World* world;
    int from;
    std::array<std::byte, 4096> buffer{};
    Bytes slot() { return buffer; }
    void commit(const Transmit& t) {
      world->transmit(from, {t.path, t.to}, Bytes(buffer).first(t.size));
    }
  };

  void transmit(int from, const Route& to, ConstBytes bytes) {
    sent.push_back({now, from, message_type(bytes).value(), to_vector(bytes)});
    if (should_drop(sent.back()) || to.endpoint != nodes_[1 - from].address) return;
    wire_.emplace(now + delay + extra_delay(sent.back()), InFlight{1 - from, to_vector(bytes)});
  }
  void step() {
    while (!wire_.empty() && wire_.begin()->first <= now) {
      const InFlight packet = std::move(wire_.begin()->second);
      wire_.erase(wire_.begin());
      (void)deliver(packet.to, packet.bytes);
    }
    for (int i = 0; i < 2; ++i) {
      const auto due = device(i).next_timeout();
      if (due && *due <= now) device(i).handle_timeout(now);
      pump(i);
    }
  }
  void pump(int i) {
    TestSink sink{this, i};
    drain(device(i), now, sink,
          [&](Device::Event event) { record_event(nodes_[i], std::move(event)); });
  }
  static void record_event(Node& node, Device::Event event) {
    if (auto* e = std::get_if<SessionEstablished>(&event)) node.established.push_back(*e);
    if (auto* e = std::get_if<Authenticated>(&event)) node.authenticated.push_back(*e);
    if (auto* e = std::get_if<UnknownInitiator>(&event)) node.unknown.push_back(*e);
    if (auto* e = std::get_if<ProvisionalExpired>(&event)) node.expired.push_back(*e);
    if (std::holds_alternative<HandshakeFailed>(event)) ++node.failed;
    if (std::holds_alternative<KeyPairAdded>(event)) ++node.added;
    if (auto* e = std::get_if<KeyPairRetired>(&event))
      node.retired.push_back(std::move(e->key_pair));
  }

  const WorldOptions options_;
  Node nodes_[2];
  std::multimap<Instant, InFlight> wire_;
};

}  // namespace ginnel::wireguard::testing

// Floods a real hub and peer daemon with hostile datagrams. Driven by test_hostile_flood.py.
//
// 1. Enrolls with the hub using --token, to attack it as an insider.
// 2. Creates its own network and prints a token, with which the victim peer enrolls.
// 3. Reads both daemons' PIDs from stdin once the victim has registered.
// 4. Floods both, acting as a malicious hub toward the peer, at least until stdin is closed.
//
// Prints `token T`, `attached`, periodic `at N` progress lines and a final JSON summary.
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <thread>

#include "base/drain.h"
#include "insider.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/udp_socket.h"
#include "node/admin/administration.h"
#include "node/core/identity/bootstrap.h"
#include "node/core/identity/stored_peers.h"
#include "node/node.h"
#include "outsider.h"
#include "proc_stats.h"
#include "proto/records/codec.h"
#include "runtime/engine/socket_sink.h"
#include "setup/redeem.h"

namespace ginnel::hostile {
namespace {

constexpr std::uint64_t kInsiderRatio = 4;       // at least 1 in N datagrams is the insider's
constexpr std::size_t kBatch = 32;               // datagrams per socket and round
constexpr std::uint64_t kQueuedMax = 48 * 1024;  // pause above this target backlog
constexpr Nanoseconds kStallTimeout = 20s;
constexpr Nanoseconds kLockoutTimeout = 60s;  // generous, since the target is under load
constexpr std::size_t kSlotBytes = 2200;
const Address kLoopback = Address::v4(127, 0, 0, 1);

struct Options {
  std::string corpora, token_file;
  std::uint64_t datagrams = 200'000;
  std::uint64_t seed = 1;
};

[[noreturn]] void die(const std::string& reason) {
  std::cerr << "hostile: " << reason << '\n';
  std::exit(2);
}

template <class T>
T value_or_die(Result<T, Error> result) {
  if (!result) die(result.error().text);
  return *std::move(result);
}

// A UDP socket with a send batch.
class BatchSocket {
 public:
  explicit BatchSocket(std::unique_ptr<io::UdpSocket> socket) : socket_(std::move(socket)) {}
  BatchSocket()
      : BatchSocket(value_or_die(io::UdpSocket::open({.bind = {kLoopback, 0}, .gro = false}))) {}

  Bytes slot() { return Bytes(memory_).subspan(used_ * kSlotBytes, kSlotBytes); }
  bool has_capacity() const { return used_ < kSlots; }
  void add(const Endpoint& to, std::size_t size) {
    batch_.add({.to = to, .bytes = slot().first(size)});
    ++used_;
  }
  std::size_t flush() {
    while (!batch_.empty() && socket_->send(batch_).would_block) std::this_thread::yield();
    return std::exchange(used_, 0);
  }
  template <class Handler>
  void receive(Handler&& handler) {
    for (;;) {
      const auto received = socket_->receive(in_);
      if (received.empty()) return;
      for (const io::Received& datagram : received) handler(datagram);
    }
  }
  io::UdpSocket& socket() { return *socket_; }

 private:
  static constexpr std::size_t kSlots = 2 * kBatch;
  std::unique_ptr<io::UdpSocket> socket_;
  ByteVector memory_ = ByteVector(kSlots * kSlotBytes);
  std::size_t used_ = 0;
  io::SendBatch batch_{kSlots};
  io::ReceiveBatch in_{32, 4096};
};

// A daemon under attack, and the malicious member that attacks it.
struct Target {
  std::string name;
  Endpoint endpoint;
  crypto::SessionPublic key;
  std::unique_ptr<BatchSocket> udp;  // the insider's
  std::unique_ptr<Insider> insider;
  pid_t pid = 0;
  std::uint64_t baseline_rss = 0;
  std::uint64_t sent = 0;
  Instant last_progress{};  // last round not spent waiting for the insider
};

// --- Enrolling with the target hub

Target make_hub_target(const Options& options, Seeds& seeds, Rng& rng) {
  std::ifstream in(options.token_file);
  std::string text;
  std::getline(in, text);
  const auto token = wire::parse_token(text);
  if (!token) die("no token in " + options.token_file);
  node::LocalIdentity own = node::make_identity(Role::kPeer, token->network, rng);
  const auto joined = value_or_die(setup::redeem_token(
      {.token = *token, .identity = own.identity, .session = own.session, .name = "insider"}));
  own.chain = joined.chain;
  Target target{.name = "hub",
                .endpoint = *Endpoint::parse(token->hubs.front().endpoints.front()),
                .key = token->hubs.front().session,
                .udp = std::make_unique<BatchSocket>(),
                .insider = nullptr};
  target.insider = std::make_unique<Insider>(
      Insider::Options{std::move(own), target.key, target.endpoint, &seeds}, rng.fork("peer"));
  return target;
}

// --- Enrolling the target peer

node::StoredPeer await_victim(const node::LocalIdentity& own, io::UdpSocket& socket, Rng& rng) {
  node::Config config;
  config.network_name = "lure";
  config.overlay_v4 = *Prefix::parse("10.67.0.0/16");
  config.hub = node::HubConfig{.public_endpoint = socket.local(), .probe_port = 0};
  node::Node hub(std::move(config), own.clone(), {}, 1, rng.fork("hub"), io::now(), io::wall());
  std::cout << "token " << value_or_die(hub.admin().invite(io::now(), {})) << std::endl;
  runtime::SocketSink sink(socket, nullptr);
  io::ReceiveBatch batch(16, 4096);
  std::optional<node::StoredPeer> out;
  const Instant end = io::now() + 60s;
  while (!out && io::now() < end) {
    for (const io::Received& datagram : socket.receive(batch)) {
      hub.handle_datagram(io::now(), kSocket, datagram.from, datagram.bytes);
    }
    const auto due = hub.next_timeout();
    if (due && *due <= io::now()) hub.handle_timeout(io::now());
    drain(hub, io::now(), sink, [&](node::Event event) {
      const auto* request = std::get_if<node::StoreRequest>(&event);
      if (!request) return;
      hub.handle_stored(request->ticket);
      if (request->name.starts_with(node::kRegistrationRowPrefix))
        out = records::decode<node::StoredPeer>(request->bytes);
    });
    sink.flush();
    std::this_thread::sleep_for(1ms);
  }
  if (!out) die("timed out waiting for the victim peer");
  return *out;
}

Target make_peer_target(Seeds& seeds, Rng& rng) {
  node::LocalIdentity own =
      *node::create_network({"lure", *Prefix::parse("10.67.0.0/16")}, rng, io::wall());
  Target target{.name = "peer",
                .endpoint = {},
                .key = {},
                .udp = std::make_unique<BatchSocket>(),
                .insider = nullptr};
  const node::StoredPeer victim = await_victim(own, target.udp->socket(), rng);
  target.endpoint = victim.endpoint;
  target.key = victim.key;
  target.insider = std::make_unique<Insider>(
      Insider::Options{std::move(own), victim.key, victim.endpoint, &seeds},
      rng.fork("hub insider"));
  return target;
}

// --- The flood

bool is_stdin_open() {
  pollfd input{STDIN_FILENO, 0, 0};
  return ::poll(&input, 1, 0) <= 0;
}

class Flood {
 public:
  Flood(const Options& options, Seeds& seeds, std::vector<Target> targets, Rng& rng)
      : options_(options),
        targets_(std::move(targets)),
        outsider_(seeds, rng.fork("outsider")),
        flooder_(rng.fork("stranger")),
        rng_(rng.fork("flood")) {}

  // Each target receives half of the datagrams, regardless of the other's progress.
  void run() {
    const std::uint64_t warmup = options_.datagrams / 5;
    const std::uint64_t half = options_.datagrams / targets_.size();
    std::uint64_t reported = 0;
    bool is_warm = false;
    for (Target& target : targets_) target.last_progress = io::now();
    // The attacks disrupt most of the insider's pings, so extend the flood until two succeed.
    // A fast host could also finish before the insider has reconnected.
    const auto needs_more = [&](const Target& target) {
      const auto& counts = target.insider->counts();
      const bool is_covered = counts.pongs >= 2 && counts.incarnations >= 2;
      return target.sent < (is_covered ? half : 16 * half) || is_stdin_open();
    };
    while (std::ranges::any_of(targets_, needs_more)) {
      for (Target& target : targets_) {
        if (needs_more(target)) round(target);
      }
      if (!is_warm && sent_ >= warmup) {
        is_warm = true;
        for (Target& target : targets_) target.baseline_rss = resident_bytes(target.pid);
      }
      if (sent_ - reported < options_.datagrams / 40) continue;
      reported = sent_;
      std::cout << "at " << sent_ << std::endl;
    }
    report();
  }

 private:
  void round(Target& target) {
    const Instant now = io::now();
    // Cookie challenges or load can delay the insider's handshake. Throttle the outsiders meanwhile
    // so that they do not use up the datagram budget.
    const std::uint64_t attacks = target.insider->counts().attacks;
    const bool throttled = attacks * kInsiderRatio < target.sent;
    for (std::size_t i = 0; i < kBatch && !throttled; ++i) {
      outsider_socket_.add(target.endpoint,
                           outsider_.write(now, target.key, outsider_socket_.slot()));
    }
    if (!throttled && rng_.chance(0.05)) {
      flooder_socket_.add(target.endpoint,
                          flooder_.write(now, io::wall(), target.key, flooder_socket_.slot()));
    }
    for (std::size_t i = 0; i < kBatch && target.udp->has_capacity(); ++i) {
      const auto size = target.insider->poll_transmit(now, target.udp->slot());
      if (!size) break;
      target.udp->add(target.endpoint, *size);
    }
    while (target.insider->is_accepted() && target.udp->has_capacity()) {
      const std::size_t size = target.insider->attack(now, target.udp->slot());
      if (size == 0) break;
      target.udp->add(target.endpoint, size);
    }
    std::size_t sent = 0;
    for (BatchSocket* udp : {&outsider_socket_, &flooder_socket_, target.udp.get()})
      sent += udp->flush();
    sent_ += sent;
    target.sent += sent;
    if (!throttled || target.insider->counts().attacks > attacks) target.last_progress = now;
    if (now - target.last_progress > kLockoutTimeout)
      die("the " + target.name + " no longer accepts the insider");
    if (sent == 0) std::this_thread::sleep_for(100us);
    receive_all();
    wait_for_drain(target);
  }

  void receive_all() {
    for (Target& target : targets_) {
      target.udp->receive([&](const io::Received& datagram) {
        if (datagram.from == target.endpoint)
          target.insider->handle_datagram(io::now(), datagram.bytes);
      });
    }
    outsider_socket_.receive(
        [&](const io::Received& datagram) { outsider_.classify_reply(datagram.bytes); });
    flooder_socket_.receive([](const io::Received&) {});
  }

  // Paces the flood to the target's read rate, since kernel drops test nothing.
  void wait_for_drain(Target& target) {
    const Instant start = io::now();
    for (;;) {
      const auto state = socket_state(target.endpoint.port);
      if (!state) die("the " + target.name + " has closed its socket");
      if (state->queued_bytes <= kQueuedMax) return;
      if (io::now() - start > kStallTimeout)
        die("the " + target.name + " stopped reading its socket");
      std::this_thread::sleep_for(100us);
      receive_all();
    }
  }

  void report() {
    std::this_thread::sleep_for(200ms);
    receive_all();
    const auto& outside = outsider_.counts();
    std::printf(
        "{\"sent\": %lu, \"random\": %lu, \"mutated\": %lu, \"stun\": %lu, "
        "\"cookies\": %lu, \"responses\": %lu, \"wrong\": %lu",
        sent_, outside.random, outside.mutated, outside.stun, outside.cookies, outside.responses,
        outside.unexpected);
    for (Target& target : targets_) {
      const auto& inside = target.insider->counts();
      const auto state = socket_state(target.endpoint.port);
      std::printf(
          ", \"%s\": {\"sent\": %lu, \"dropped\": %lu, \"warm_bytes\": %lu, "
          "\"end_bytes\": %lu, \"insider_lives\": %lu, \"insider_attacks\": %lu, "
          "\"insider_pings\": %lu}",
          target.name.c_str(), target.sent, state ? state->dropped : 0, target.baseline_rss,
          resident_bytes(target.pid), inside.incarnations, inside.attacks, inside.pongs);
    }
    std::printf("}\n");
  }

  const Options& options_;
  std::vector<Target> targets_;
  Outsider outsider_;
  HandshakeFlooder flooder_;
  Rng rng_;
  BatchSocket outsider_socket_, flooder_socket_;
  std::uint64_t sent_ = 0;
};

Options parse(int argc, char** argv) {
  Options out;
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string name = argv[i];
    if (name == "--corpora")
      out.corpora = argv[i + 1];
    else if (name == "--token")
      out.token_file = argv[i + 1];
    else if (name == "--datagrams")
      out.datagrams = std::stoull(argv[i + 1]);
    else if (name == "--seed")
      out.seed = std::stoull(argv[i + 1]);
    else
      die("unknown option: " + name);
  }
  return out;
}

}  // namespace
}  // namespace ginnel::hostile

int main(int argc, char** argv) {
  using namespace ginnel;
  using namespace ginnel::hostile;
  const Options options = parse(argc, argv);
  // Keys are random so that daemons left from earlier runs cannot know them. The traffic is derived
  // from the seed.
  Rng rng = Rng::from_seed(options.seed);
  Rng keys(*io::entropy());
  Seeds seeds(rng.fork("seeds"));
  if (!seeds.load(options.corpora)) die("no corpora in " + options.corpora);
  std::vector<Target> targets;
  targets.push_back(make_hub_target(options, seeds, keys));
  targets.push_back(make_peer_target(seeds, keys));
  std::cout << "attached" << std::endl;
  for (Target& target : targets) std::cin >> target.pid;
  Flood(options, seeds, std::move(targets), rng).run();
  return 0;
}

// Runs thousands of sans-I/O nodes on one thread, for fleet.py. They use real cryptography and UDP,
// and discard what they would store. Each has its own loopback address, because hubs apply rate
// limits by address. They share two sockets, so that system calls can be batched.
//
// usage: GINNEL_TOKEN=... fleet_generator COUNT
//
// Reads one command at a time from standard input, and prints a line when it has completed:
//   join N        enrolls and starts the nodes, N at a time
//   hubs N        waits until every node is registered with N hubs
//   restarted N   likewise, and one of those hubs has restarted since the last such command
//   lag 0         prints the longest delay of a timer or datagram since the last such command,
//                 in ms, and the datagrams lost
#include <unistd.h>

#include <cstdlib>
#include <iostream>

#include "base/drain.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/poller.h"
#include "node/core/identity/bootstrap.h"
#include "node/core/identity/joiner.h"
#include "node/core/persistent_state.h"
#include "node/core/session_state/session_table.h"
#include "node/core/sockets.h"
#include "node/node.h"
#include "runtime/engine/socket_sink.h"

namespace ginnel {
namespace {

constexpr Address kFirstAddress = Address::v4(127, 64, 0, 1);
constexpr std::uint16_t kMainPort = 20'000;
constexpr int kBufferBytes = 256 << 20;
constexpr std::size_t kBatchDatagrams = 64;

[[noreturn]] void fail(const std::string& reason) {
  std::cerr << "fleet_generator: " << reason << '\n';
  _exit(1);
}

std::unique_ptr<io::UdpSocket> open_socket(std::uint16_t port) {
  auto socket = io::UdpSocket::open({.bind = {Address::v4(0), port}, .buffer_bytes = kBufferBytes});
  if (!socket) fail(socket.error().text);
  return *std::move(socket);
}

std::uint32_t to_number(const Address& address) { return Reader(address.wire()).u32be(); }

std::vector<Endpoint> parse_endpoints(const std::vector<std::string>& texts) {
  std::vector<Endpoint> out;
  for (const std::string& text : texts) {
    if (const auto endpoint = Endpoint::parse(text)) out.push_back(*endpoint);
  }
  return out;
}

struct Member {
  Address address;
  node::LocalIdentity identity;
  std::unique_ptr<node::Joiner> joiner{};
  std::unique_ptr<node::Node> node{};
  std::vector<std::uint64_t> hub_epochs{};  // at the last wait_for_hubs()
};

struct Arrival {
  PathId path;
  Endpoint from;
  Address local;
  ByteVector bytes;
};

// Sends from a member's address.
struct MemberSink {
  runtime::SocketSink& shared;
  Address source;

  Bytes slot() { return shared.slot(); }
  void commit(Transmit transmit) {
    transmit.source = source;
    shared.commit(transmit);
  }
};

class Generator {
 public:
  Generator(wire::Token token, std::size_t count) : token_(std::move(token)), count_(count) {
    for (const int fd : {STDIN_FILENO, main_->fd(), probe_->fd()})
      poller_->add(fd, {.read = true}, static_cast<std::uint64_t>(fd));
  }

  // Handles datagrams and timers in the order of their arrival. Otherwise a node would retransmit a
  // request whose response is only waiting behind those for other nodes.
  // Returns true if standard input is readable.
  bool turn(Nanoseconds wait_max = 100ms) {
    std::array<io::Poller::Event, 3> events;
    const Instant entered = io::now();
    const Nanoseconds wait = deadlines_.next().value_or(entered + wait_max) - entered;
    const auto ready = poller_->wait(events, std::clamp(wait, 0ns, wait_max));
    const Instant start = io::now();
    const Nanoseconds slept = std::min(start - entered, wait_max);
    std::vector<Arrival> arrivals;
    read(*main_, kSocket, arrivals);
    read(*probe_, node::kProbeSocket, arrivals);
    for (Arrival& arrival : arrivals) deliver(arrival);
    run_timers(start);
    sink_.flush();
    lag_ = std::max(lag_, io::now() - std::exchange(last_start_, start) - slept);
    is_busy_ = arrivals.size() >= kBatchDatagrams;
    return std::ranges::count(ready, std::uint64_t{STDIN_FILENO}, &io::Poller::Event::tag) > 0;
  }

  // A member is added only while there is nothing else to do.
  void join(std::size_t concurrency) {
    while (started_ < count_) {
      const bool may_add = members_.size() < std::min(count_, started_ + concurrency);
      if (may_add && !is_busy_) add_member();
      turn(may_add ? 0ms : 100ms);
    }
  }

  void wait_for_hubs(std::size_t count, bool needs_restart) {
    for (Member& member : members_) {
      const auto is_done = [&](const std::vector<std::uint64_t>& epochs) {
        return epochs.size() == count && (!needs_restart || epochs != member.hub_epochs);
      };
      while (!is_done(hub_epochs(member))) turn();
      member.hub_epochs = hub_epochs(member);
    }
  }

  std::string take_lag() {
    return std::to_string(std::exchange(lag_, 0ns) / 1ms) + " " +
           std::to_string(main_->drops() + probe_->drops());
  }

 private:
  static std::vector<std::uint64_t> hub_epochs(const Member& member) {
    std::vector<std::uint64_t> out;
    for (const auto& [handle, hub] : member.node->sessions().hubs()) {
      if (hub->is_to_online_hub()) out.push_back(hub->registration()->hub_epoch);
    }
    return out;
  }

  void add_member() {
    const auto index = static_cast<std::uint32_t>(members_.size());
    Member& member =
        members_.emplace_back(Member{Address::v4(to_number(kFirstAddress) + index),
                                     node::make_identity(Role::kPeer, token_.network, rng_)});
    node::Joiner::Options options{.token = token_.clone(), .name = "n" + std::to_string(index)};
    for (const wire::TokenHub& hub : token_.hubs)
      options.endpoints.push_back(parse_endpoints(hub.endpoints));
    member.joiner = std::make_unique<node::Joiner>(std::move(options), member.identity,
                                                   rng_.fork("joiner"), io::now(), io::wall());
    pump(index);
  }

  // The settings are those of an embedded node, apart from the features that need more sockets.
  void start_node(Member& member) {
    const node::Joiner::Outcome& joined = *member.joiner->outcome();
    if (!joined) fail(joined.error().text);
    node::Config config;
    config.network_name = joined->network_name;
    config.overlay_v4 = joined->overlay_v4;
    config.gossip = swim::Config::wan();
    for (const wire::HubEntry& hub : joined->hubs)
      config.hubs.push_back({hub.session, parse_endpoints(hub.endpoints)});
    member.identity.chain = joined->chain;
    member.joiner.reset();
    member.node = std::make_unique<node::Node>(std::move(config), std::move(member.identity),
                                               node::PersistentState(), 1, rng_.fork("node"),
                                               io::now(), io::wall());
    member.node->set_interfaces(io::now(), {}, {member.address}, kMainPort);
    ++started_;
  }

  void pump(std::size_t index) {
    Member& member = members_[index];
    MemberSink sink{sink_, member.address};
    const Instant now = io::now();
    std::optional<Instant> next;
    if (member.joiner) next = drain(*member.joiner, now, sink, [](auto) {});
    if (member.joiner && member.joiner->outcome()) start_node(member);
    for (bool more = member.node != nullptr; std::exchange(more, false);) {
      next = drain(*member.node, io::now(), sink, [&](const node::Event& event) {
        const auto* request = std::get_if<node::StoreRequest>(&event);
        if (request) member.node->handle_stored(request->ticket);
        more |= request != nullptr;
      });
    }
    deadlines_.stop(index);
    if (next) deadlines_.set(index, std::max(*next, now));
  }

  // Reads all waiting datagrams.
  void read(io::UdpSocket& socket, PathId path, std::vector<Arrival>& out) {
    for (std::size_t count = kBatchDatagrams; count == kBatchDatagrams;) {
      const auto entries = socket.receive(batch_);
      count = entries.size();
      for (const io::Received& entry : entries) {
        entry.for_each_datagram(
            [&](Bytes bytes) { out.push_back({path, entry.from, entry.local, to_vector(bytes)}); });
      }
    }
  }

  void deliver(Arrival& arrival) {
    auto& [path, from, local, bytes] = arrival;
    const std::size_t index = to_number(local) - to_number(kFirstAddress);
    if (index >= members_.size()) return;
    Member& member = members_[index];
    if (member.joiner) member.joiner->handle_datagram(io::now(), path, from, bytes);
    if (member.node) member.node->handle_datagram(io::now(), path, from, bytes, local);
    pump(index);
  }

  void run_timers(Instant due) {
    while (const auto index = deadlines_.take_expired(due)) {
      Member& member = members_[*index];
      if (member.joiner) member.joiner->handle_timeout(io::now());
      if (member.node) member.node->handle_timeout(io::now());
      pump(*index);
    }
  }

  wire::Token token_;
  std::size_t count_;
  Rng rng_{io::entropy().value()};
  std::unique_ptr<io::Poller> poller_ = io::Poller::make().value();
  std::unique_ptr<io::UdpSocket> main_ = open_socket(kMainPort);
  std::unique_ptr<io::UdpSocket> probe_ = open_socket(kMainPort + 1);
  runtime::SocketSink sink_{*main_, probe_.get()};
  io::ReceiveBatch batch_{kBatchDatagrams};
  std::deque<Member> members_;  // a Joiner refers to its member's identity
  std::size_t started_ = 0;
  DeadlineQueue<std::size_t> deadlines_;
  bool is_busy_ = false;
  Instant last_start_ = io::now();  // no waiting datagram or timer is older
  Nanoseconds lag_{};
};

}  // namespace
}  // namespace ginnel

int main(int argc, char** argv) {
  const char* const text = std::getenv("GINNEL_TOKEN");
  auto token = ginnel::wire::parse_token(text ? text : "");
  if (argc != 2 || !token) ginnel::fail("usage: GINNEL_TOKEN=... fleet_generator COUNT");
  ginnel::Generator generator(*std::move(token), std::stoul(argv[1]));
  for (;;) {
    if (!generator.turn()) continue;
    std::string command;
    std::size_t number = 0;
    if (!(std::cin >> command >> number)) _exit(0);
    if (command == "join") generator.join(number);
    if (command == "hubs") generator.wait_for_hubs(number, false);
    if (command == "restarted") generator.wait_for_hubs(number, true);
    if (command == "lag") std::cout << generator.take_lag();
    std::cout << std::endl;
  }
}

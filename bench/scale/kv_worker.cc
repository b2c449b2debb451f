// Runs many embedded nodes on one thread, for kv.py.
//
// usage: GINNEL_TOKEN=... kv_worker DIRECTORY FIRST COUNT
//
// Reads one command at a time from standard input, and prints a line when it has completed:
//   join N      enrolls and starts the nodes, N at a time
//   hubs N      waits until every node has exactly N hubs online
//   members N   waits until every node sees N live members
//   write N     has every node put keys, one at a time, for N seconds; prints the number of commits
//   watch 0     has every node watch one key
//   put N       starts to set that key to N
//   seen N      waits until every watch has reported N
#include <ginnel/node.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <future>
#include <iostream>
#include <map>
#include <random>
#include <thread>

namespace {

using namespace std::chrono_literals;

constexpr unsigned kKeys = 10'000;
constexpr std::size_t kValueBytes = 100;

std::string name_of(int number) { return "n" + std::to_string(number); }

template <class T>
void exit_on_error(const ginnel::Result<T, ginnel::Error>& result) {
  if (result) return;
  std::cerr << "kv_worker: " << result.error().text << '\n';
  _exit(1);
}

class Fleet {
 public:
  Fleet(std::string directory, int first, int count)
      : directory_(std::move(directory)), first_(first), count_(count) {}

  // Runs the nodes that are ready. Returns true if standard input is readable. The pause
  // amortizes poll() over more events.
  bool turn(std::chrono::milliseconds pause = 2ms) {
    ::poll(fds_.data(), fds_.size(), 100);
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (fds_[i + 1].revents != 0) exit_on_error(nodes_[i].poll());
    }
    std::this_thread::sleep_for(pause);
    return fds_[0].revents != 0;
  }
  // Joining blocks, so it happens on other threads while this one runs the earlier nodes.
  void join(int batch) {
    std::deque<std::future<ginnel::Node>> joining;
    for (int next = 0; next < count_ || !joining.empty(); turn()) {
      for (; !joining.empty() && joining.front().wait_for(0s) == std::future_status::ready;
           joining.pop_front())
        add(joining.front().get());
      while (next < count_ && std::ssize(joining) < batch)
        joining.push_back(std::async(std::launch::async, &Fleet::enroll, this, first_ + next++));
    }
  }
  void wait_for_hubs(int count) {
    wait_for_each([&](const ginnel::Node& node) {
      return std::ranges::count(node.diagnostics().hubs().value(), ginnel::PeerState::kOnline,
                                &ginnel::HubInfo::state) == count;
    });
  }
  void wait_for_members(int count) {
    wait_for_each([&](const ginnel::Node& node) {
      return std::ranges::count(node.gossip().members().value(), ginnel::MemberState::kAlive,
                                &ginnel::MemberInfo::state) == count;
    });
  }
  int write(std::chrono::seconds duration) {
    const auto deadline = std::chrono::steady_clock::now() + duration;
    const std::vector<std::byte> value(kValueBytes);
    std::minstd_rand random;
    int commits = 0, writing = count_;
    const std::function<void(ginnel::Kv)> put_next = [&](ginnel::Kv kv) {
      kv.put("key" + std::to_string(random() % kKeys), value).then([&, kv](const auto& revision) {
        exit_on_error(revision);
        if (std::chrono::steady_clock::now() < deadline) {
          ++commits;
          put_next(kv);
        } else {
          --writing;
        }
      });
    };
    for (ginnel::Node& node : nodes_) put_next(node.kv());
    while (writing > 0) turn(0ms);
    return commits;
  }
  void watch() {
    for (ginnel::Node& node : nodes_) {
      watches_.push_back(node.kv().watch(
          "watched", [this](const ginnel::KvEntry& entry) { ++seen_[std::stoi(entry.text())]; },
          {.on_status = [this](const auto& status) {
            exit_on_error(status);
            ++synced_;
          }}));
    }
    while (synced_ < count_) turn();
  }
  void put(int number) {
    const std::string text = std::to_string(number);
    nodes_[0].kv().put("watched", text).then(exit_on_error<std::uint64_t>);
  }
  void wait_until_seen(int number) {
    while (seen_[number] < count_) turn();
  }

 private:
  // Each node has its own address, because hubs apply rate limits by address.
  ginnel::Node enroll(int number) const {
    const std::string address =
        "127.1." + std::to_string(number / 250) + "." + std::to_string(number % 250 + 1);
    auto joined = ginnel::Node::join({.token = ginnel::token_from_env(),
                                      .name = name_of(number),
                                      .dir = directory_ + "/" + name_of(number),
                                      .listen = address + ":" + std::to_string(10'000 + number),
                                      .timeout = 60s,
                                      .loop = ginnel::Loop::kExternal})
                      .get();
    exit_on_error(joined);
    return *std::move(joined);
  }

  void add(ginnel::Node joined) {
    ginnel::Node& node = nodes_.emplace_back(std::move(joined));
    fds_.push_back({node.fd(), POLLIN, 0});
  }
  // A check takes time in proportion to the network, so the nodes run between checks.
  void wait_for_each(const std::function<bool(const ginnel::Node&)>& condition) {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (i % 50 == 49) turn();
      while (!condition(nodes_[i])) {
        const auto until = std::chrono::steady_clock::now() + 50ms;
        while (std::chrono::steady_clock::now() < until) turn();
      }
    }
  }

  std::string directory_;
  int first_, count_;
  std::deque<ginnel::Node> nodes_;
  std::vector<ginnel::Subscription> watches_;
  int synced_ = 0;
  std::map<int, int> seen_;  // the number of watches that have reported each value
  std::vector<pollfd> fds_{{STDIN_FILENO, POLLIN, 0}};
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  Fleet fleet(argv[1], std::stoi(argv[2]), std::stoi(argv[3]));
  for (;;) {
    if (!fleet.turn()) continue;
    std::string command;
    int number = 0;
    if (!(std::cin >> command >> number)) _exit(0);  // closing each node would take minutes
    if (command == "join") fleet.join(number);
    if (command == "hubs") fleet.wait_for_hubs(number);
    if (command == "members") fleet.wait_for_members(number);
    if (command == "write") std::cout << fleet.write(std::chrono::seconds(number));
    if (command == "watch") fleet.watch();
    if (command == "put") fleet.put(number);
    if (command == "seen") fleet.wait_until_seen(number);
    std::cout << std::endl;
  }
}

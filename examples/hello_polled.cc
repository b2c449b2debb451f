// A single-threaded version of hello.cc that drives the node from its own poll(2) loop. The two
// versions interoperate.
//
// usage: hello-polled [--dir DIR] NAME PEER
#include <ginnel/ginnel.h>
#include <poll.h>

#include <cstdio>
#include <filesystem>
#include <span>
#include <string>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
constexpr auto kTimeout = 20s;
constexpr auto kRetryDelay = 200ms;

struct Greeting {
  ginnel::Node& node;
  std::string text;
  std::string peer;
  Clock::time_point deadline;
  Clock::time_point next_attempt{};
  bool in_flight = false;
  bool acked = false;
  bool received = false;

  void send() {
    in_flight = true;
    node.send_acked({peer}, "hello", std::as_bytes(std::span(text)), deadline - Clock::now())
        .then([this](std::vector<ginnel::Failed> failed) {
          in_flight = false;
          acked = failed.empty();
          next_attempt = Clock::now() + kRetryDelay;
        });
  }
  bool is_done() const { return acked && received; }
};

void run_loop(ginnel::Node& node, Greeting& greeting) {
  while (!greeting.is_done() && Clock::now() < greeting.deadline) {
    if (!greeting.in_flight && !greeting.acked && Clock::now() >= greeting.next_attempt)
      greeting.send();
    pollfd node_fd{node.fd(), POLLIN, 0};  // add the application's own descriptors here
    ::poll(&node_fd, 1, 100);
    node.poll().value();
  }
}

long thread_count() {
  const std::filesystem::directory_iterator tasks("/proc/self/task");
  return std::distance(begin(tasks), end(tasks));
}

int greet(ginnel::Node& node, const std::string& name, const std::string& peer) {
  Greeting greeting{node, "hello from " + name, peer, Clock::now() + kTimeout};
  const auto hello = node.on_message("hello", [&](const ginnel::Message& message) {
    std::printf("%s: %s\n", std::string(message.from_name()).c_str(), message.text().c_str());
    greeting.received |= message.from_name() == peer;
  });
  run_loop(node, greeting);
  std::printf("threads: %ld\n", thread_count());
  if (!greeting.acked) std::fprintf(stderr, "%s did not acknowledge the greeting\n", peer.c_str());
  if (!greeting.received) std::fprintf(stderr, "no greeting received from %s\n", peer.c_str());
  return greeting.is_done() ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  const bool has_dir = argc > 2 && std::string(argv[1]) == "--dir";
  if (argc != (has_dir ? 5 : 3)) {
    std::fputs("usage: hello-polled [--dir DIR] NAME PEER\n", stderr);
    return 2;
  }
  const std::string name = argv[argc - 2];
  auto node = ginnel::Node::join({.token = ginnel::token_from_env(),
                                  .name = name,
                                  .dir = has_dir ? argv[2] : "",
                                  .loop = ginnel::Loop::kExternal})
                  .get();
  if (!node) {
    std::fprintf(stderr, "hello-polled: %s\n  %s\n", node.error().text.c_str(),
                 node.error().hint.c_str());
    return 1;
  }
  return greet(*node, name, argv[argc - 1]);
}

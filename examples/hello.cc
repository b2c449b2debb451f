// Two programs exchange greetings, addressing each other by name:
//
//   GINNEL_TOKEN=… hello alice bob        GINNEL_TOKEN=… hello bob alice
//
// usage: hello [--dir DIR] NAME PEER
// Create the token with `ginnel invite --uses 2` on a hub. Either program may start first.
#include <ginnel/ginnel.h>

#include <cstdio>
#include <future>
#include <optional>
#include <string>
#include <thread>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
constexpr auto kTimeout = 20s;

struct Arguments {
  std::string dir;
  std::string name;
  std::string peer;
};

std::optional<Arguments> parse_arguments(int argc, char** argv) {
  Arguments out;
  int index = 1;
  if (argc > 2 && std::string(argv[1]) == "--dir") {
    out.dir = argv[2];
    index = 3;
  }
  if (argc - index != 2) return std::nullopt;
  out.name = argv[index];
  out.peer = argv[index + 1];
  return out;
}

// Retries until acknowledged, since the peer may not be running yet. Returns the last error on
// timeout.
std::optional<ginnel::Error> greet(ginnel::Node& node, const Arguments& args,
                                   Clock::time_point deadline) {
  const std::string text = "hello from " + args.name;
  for (;;) {
    const auto remaining = deadline - Clock::now();
    const auto failed =
        node.send_acked({args.peer}, "hello", std::as_bytes(std::span(text)), remaining).get();
    if (failed.empty()) return std::nullopt;
    if (Clock::now() + 200ms >= deadline) return failed.front().error;
    std::this_thread::sleep_for(200ms);
  }
}

int fail(const ginnel::Error& error) {
  std::fprintf(stderr, "hello: %s [%s]\n", error.text.c_str(),
               std::string(ginnel::code_name(error.code)).c_str());
  if (!error.hint.empty()) std::fprintf(stderr, "  %s\n", error.hint.c_str());
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const auto args = parse_arguments(argc, argv);
  if (!args) {
    std::fputs("usage: hello [--dir DIR] NAME PEER\n", stderr);
    return 2;
  }
  const auto deadline = Clock::now() + kTimeout;
  std::promise<void> greeted_by_peer;
  bool greeted = false;  // accessed only on the handler thread

  auto node =
      ginnel::Node::join({.token = ginnel::token_from_env(), .name = args->name, .dir = args->dir})
          .get();
  if (!node) return fail(node.error());
  const auto hello = node->on_message("hello", [&](const ginnel::Message& message) {
    std::printf("%s: %s\n", std::string(message.from_name()).c_str(), message.text().c_str());
    std::fflush(stdout);
    if (message.from_name() == args->peer && !std::exchange(greeted, true)) {
      greeted_by_peer.set_value();
    }
  });

  const auto error = greet(*node, *args, deadline);
  const bool received =
      greeted_by_peer.get_future().wait_until(deadline) == std::future_status::ready;
  if (error) fail(*error);
  if (error)
    std::fprintf(stderr, "hello: %s did not acknowledge the greeting\n", args->peer.c_str());
  if (!received) std::fprintf(stderr, "hello: no greeting received from %s\n", args->peer.c_str());
  return error || !received;
}

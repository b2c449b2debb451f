// A chat program. Sends each line of stdin to every PEER and prints incoming messages.
//
// usage: chat [--attach] NAME PEER…
// Set GINNEL_TOKEN on the first run. With --attach, uses the local daemon and ignores NAME.
#include <ginnel/ginnel.h>

#include <iostream>
#include <span>
#include <string>

namespace {

using namespace std::chrono_literals;

int fail(const ginnel::Error& error) {
  std::cerr << "chat: " << error.text << "\n  " << error.hint << "\n";
  return 1;
}

// Reports peers that do not acknowledge within the timeout.
void send_line(ginnel::Node& node, const std::vector<std::string>& peers, const std::string& line) {
  const auto data = std::as_bytes(std::span(line));
  for (const ginnel::Failed& failure : node.send_acked(peers, "chat", data, 10s).get()) {
    std::cerr << "not delivered to " << failure.peer << ": " << failure.error.text << "\n";
  }
}

}  // namespace

int main(int argc, char** argv) {
  const bool attach = argc > 1 && std::string(argv[1]) == "--attach";
  const int first = attach ? 2 : 1;
  if (argc < first + 2) {
    std::cerr << "usage: chat [--attach] NAME PEER…\n";
    return 2;
  }
  const std::vector<std::string> peers(argv + first + 1, argv + argc);
  auto node =
      attach ? ginnel::Node::attach().get()
             : ginnel::Node::join({.token = ginnel::token_from_env(), .name = argv[first]}).get();
  if (!node) return fail(node.error());
  const auto chat = node->on_message("chat", [](const ginnel::Message& message) {
    std::cout << message.from_name() << ": " << message.text() << std::endl;
  });
  for (std::string line; std::getline(std::cin, line);) send_line(*node, peers, line);
}

// A whole network in one process: a hub and two peers, with no CLI and no root.
//
// usage: network DIR
#include <ginnel/ginnel.h>

#include <cstdio>

using namespace std::chrono_literals;
using ginnel::Node;

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fputs("usage: network DIR\n", stderr);
    return 2;
  }
  const std::string dir = argv[1];
  auto hub = Node::create({.name = "hub", .dir = dir + "/hub", .listen = "127.0.0.1:0"}).value();
  const std::string token = hub.admin().invite({.uses = 2}).value();
  auto alice = Node::join({.token = token, .name = "alice", .dir = dir + "/alice"}).value();
  auto bob = Node::join({.token = token, .name = "bob", .dir = dir + "/bob"}).value();

  const auto greeter = bob.on_request("greet", [](const ginnel::Request& request) {
    request.reply("hello, " + request.text()).value();
  });
  std::puts(alice.request(bob.id(), "greet", "alice", 20s).get().value().text().c_str());
}

// The GoogleTest fixture of docs/guides/testing.md: a network of two nodes for each test.
#include <ginnel/ginnel.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <random>

using namespace std::chrono_literals;
using ginnel::Node;

class TwoNodes : public testing::Test {
 protected:
  struct Directory {
    ~Directory() { std::filesystem::remove_all(path); }
    std::string path = testing::TempDir() + "ginnel-" + std::to_string(std::random_device()());
  };

  Directory directory;  // declared first, so that it outlives the nodes
  Node server =
      Node::create({.name = "server", .dir = directory.path + "/server", .listen = "127.0.0.1:0"})
          .value();
  Node client = Node::join({.token = server.admin().invite().value(),
                            .name = "client",
                            .dir = directory.path + "/client"})
                    .value();
};

TEST_F(TwoNodes, AnyResponderAnswers) {
  const auto greeter = server.on_request("greet", [](const ginnel::Request& request) {
    request.reply("hello, " + request.text()).value();
  });
  server.wait_visible(30s).value();
  EXPECT_EQ(client.request("@any", "greet", "alice", 30s).value().text(), "hello, alice");
}

TEST_F(TwoNodes, SubscriberGetsWhatIsPublished) {
  std::string received;
  const auto news =
      client.on_message("news", [&](const ginnel::Message& message) { received = message.text(); });
  client.wait_visible(30s).value();
  server.publish("news", "extra").value();
  server.flush(30s).value();  // returns once the handler has run
  EXPECT_EQ(received, "extra");
}

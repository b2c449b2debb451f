// Real nodes and gossip members on loopback.
#pragma once
#include <ginnel/memberlist.h>
#include <ginnel/node.h>
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "io/testing/temporary_directory.h"
#include "setup/setup.h"

namespace ginnel {

inline constexpr std::string_view kName = "solo";

// A single hub named "solo" that can send messages to itself.
class Library : public ::testing::TestWithParam<Loop> {
 protected:
  void SetUp() override {
    const auto no_environment = [](const char*) -> const char* { return nullptr; };
    const auto paths = store::resolve_state_paths({.dir = dir_, .get_environment = no_environment});
    const auto initialized =
        setup::init_node({.paths = paths, .hub = true, .name = std::string(kName)});
    ASSERT_TRUE(initialized) << initialized.error().text;
    node_ = open().value();
  }
  Result<Node, Error> open() {
    for (;;) {
      auto node = Node::open({.dir = dir_, .listen = "127.0.0.1:0", .loop = GetParam()}).get();
      // Retry if a port is busy: a hub also binds port + 1, which may be in use.
      if (node || node.error().code != Errc::kPortBusy) return node;
    }
  }
  // Relies on the test timeout if the condition never holds.
  void wait_until(const std::function<bool()>& condition) {
    while (!condition()) {
      if (GetParam() == Loop::kManaged) std::this_thread::sleep_for(1ms);
      if (GetParam() == Loop::kExternal)
        node_->poll({.until = std::chrono::steady_clock::now() + 1ms}).value();
    }
  }
  // Sends a message to the node itself, and runs `work` in the handler that receives it.
  void run_in_handler(const std::function<void()>& work) {
    std::atomic<bool> done = false;
    const auto once = node_->on_message("test", [&](const Message&) {
      work();
      done = true;
    });
    node_->send(kName, "test", "go").value();
    wait_until([&] { return done.load(); });
  }

  const io::TemporaryDirectory temporary_;
  const std::string dir_ = temporary_.path().string();
  std::optional<Node> node_;
};

inline gossip::MemberlistOptions member_options(std::string name) {
  return {.name = std::move(name), .bind = "127.0.0.1:0", .preset = "lan"};
}

}  // namespace ginnel

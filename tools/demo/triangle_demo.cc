#include "tools/demo/triangle_demo.h"

namespace ginnel::demo {
namespace {

constexpr std::chrono::seconds kPathChangeTimeout{60};

}  // namespace

Result<LinkLab, Error> TriangleDemo::build_lab(const Deadline& deadline) {
  const LinkLab::Site hub{"hub", std::string(kLinkLabHubAddress)}, alice{"alice", "198.51.100.20"},
      bob{"bob", "192.0.2.30"};
  return LinkLab::build_mesh(
      {{alice, bob, "delay=120 loss=8"}, {alice, hub, "delay=15"}, {bob, hub, "delay=15"}},
      deadline);
}

Result<void, Error> TriangleDemo::run(const LinkLab& lab) {
  console_.print(
      "    +--- 30 ms RTT --- hub --- 30 ms RTT ---+\n"
      "    |                                       |\n"
      "  alice -- 240 ms RTT, 8% loss each way -- bob\n\n"
      "All hosts run in temporary network namespaces on this machine.");
  for (DemoNode* node : {&hub_, &alice_, &bob_}) {
    auto created = make_node(directory_, node->name, lab.netns(node->name));
    if (!created) return Fail(console_.report_failure("host setup", created.error()));
    *node = *std::move(created);
  }
  for (const auto step : {&TriangleDemo::start, &TriangleDemo::direct_only,
                          &TriangleDemo::by_quality, &TriangleDemo::shut_down}) {
    auto result = (this->*step)();
    if (result) continue;
    if (!is_cancelled(result)) daemons_.show_logs();
    return result;
  }
  return {};
}

Result<void, Error> TriangleDemo::start() {
  console_.heading("Set up a hub and two distant peers");
  const std::string endpoint = std::string(kLinkLabHubAddress) + ":7700";
  const auto created = console_.ginnel(
      hub_, {"init", "--hub", "--name", "hub", "--network", "demo", "--public", endpoint});
  if (!created) return Fail(created.error());
  if (auto started = daemons_.start(hub_); !started) return started;
  for (const DemoNode* peer : {&alice_, &bob_}) {
    const std::string token = peer->name + ".token";
    if (auto result = console_.ginnel_to_file(hub_, {"invite"}, token); !result) return result;
    const auto joined =
        console_.ginnel(*peer, {"join", "--token-file", token, "--name", peer->name});
    if (!joined) return Fail(joined.error());
    if (auto started = daemons_.start(*peer); !started) return started;
  }
  return run_on_alice({{"wait", "--peer", "bob"}});
}

Result<void, Error> TriangleDemo::direct_only() {
  console_.heading("Insist on the direct path");
  auto result = run_on_alice({{"config", "set", "paths.prefer", "direct"}, {"config", "reload"}});
  if (result) result = ping_until("udp4");
  return result ? run_on_alice({{"ping", "bob", "-c", "8", "-i", "0.2"}}) : result;
}

Result<void, Error> TriangleDemo::by_quality() {
  console_.heading("Select the path by measured quality (the default)");
  auto result = run_on_alice({{"config", "set", "paths.prefer", "auto"}, {"config", "reload"}});
  if (result) result = ping_until("relay better");
  return result ? run_on_alice({{"ping", "bob", "-c", "4", "-i", "0.2"}, {"why", "bob"}}) : result;
}

Result<void, Error> TriangleDemo::shut_down() {
  console_.heading("Shut down");
  return daemons_.leave({&alice_, &bob_, &hub_});
}

Result<void, Error> TriangleDemo::run_on_alice(const std::vector<Args>& commands) {
  for (const Args& args : commands) {
    if (const auto result = console_.ginnel(alice_, args); !result) return Fail(result.error());
  }
  return {};
}

Result<void, Error> TriangleDemo::ping_until(std::string_view text) {
  console_.print("(Sending traffic until the path settles.)");
  const Deadline deadline = console_.deadline_after(kPathChangeTimeout);
  while (std::chrono::steady_clock::now() < deadline.end) {
    // Some pings are lost.
    const auto ping = console_.capture(
        alice_, {"ginnel", "--dir", "alice", "ping", "bob", "-c", "2", "-i", "0.2"});
    if (!ping && ping.error().code == Errc::kCancelled) return Fail(ping.error());
    const auto why = console_.capture(alice_, {"ginnel", "--dir", "alice", "why", "bob"});
    if (why && why->contains(text)) return {};
  }
  return Fail(
      console_.report_failure("path selection", {Errc::kTimeout, "the path did not change", ""}));
}

}  // namespace ginnel::demo

#include "tools/demo/failover_demo.h"

#include <poll.h>

#include <nlohmann/json.hpp>

#include "tools/demo/environment.h"

namespace ginnel::demo {
namespace {

constexpr int kMessages = 100;  // sent both before and after the crash
constexpr std::chrono::seconds kElectionTimeout{20};
constexpr int kMasterPollMs = 100;

}  // namespace

Result<void, Error> FailoverDemo::run() {
  console_.print(
      "This demo runs three hubs and two peers on loopback. It needs neither root nor TUN.");
  for (const auto step :
       {&FailoverDemo::start_hubs, &FailoverDemo::start_peers, &FailoverDemo::await_election,
        &FailoverDemo::kill_master, &FailoverDemo::join_after_failover, &FailoverDemo::shut_down}) {
    auto result = (this->*step)();
    if (result) continue;
    if (!is_cancelled(result)) daemons_.show_logs();
    return result;
  }
  return {};
}

Result<void, Error> FailoverDemo::start_hubs() {
  console_.heading("Create a network with three hubs");
  for (const DemoNode& hub : hubs_) {
    if (const DemoNode& first = hubs_.front(); &hub != &first) {
      const Args invite = {"invite", "--hub", "--name", hub.name};
      if (auto result = console_.ginnel_to_file(first, invite, hub.name + ".token"); !result)
        return result;
    }
    if (auto started = start_hub(hub); !started) return started;
  }
  return {};
}

Result<void, Error> FailoverDemo::start_hub(const DemoNode& hub) {
  const auto port = free_udp_port();
  if (!port) return Fail(port.error());
  const std::string endpoint = "127.0.0.1:" + std::to_string(*port);
  const bool is_first = &hub == &hubs_.front();
  const Args args =
      is_first
          ? Args{"init", "--hub", "--name", hub.name, "--network", "demo", "--public", endpoint}
          : Args{"join",     "--hub",    "--token-file", hub.name + ".token", "--name", hub.name,
                 "--no-tun", "--public", endpoint};
  if (const auto created = console_.ginnel(hub, args); !created) return Fail(created.error());
  if (is_first) {
    const auto set = console_.ginnel(hub, {"config", "set", "tun.enable", "no"});
    if (!set) return Fail(set.error());
  }
  return daemons_.start(hub);
}

Result<void, Error> FailoverDemo::start_peers() {
  console_.heading("Enroll two peers");
  const Args invite = {"invite", "--uses", "3"};
  if (auto result = console_.ginnel_to_file(hubs_.front(), invite, "token"); !result) return result;
  for (const DemoNode* peer : {&alice_, &bob_}) {
    if (auto started = start_peer(*peer); !started) return started;
  }
  return {};
}

Result<void, Error> FailoverDemo::start_peer(const DemoNode& peer) {
  const auto joined = console_.ginnel(peer, {"join", "--token-file", "token", "--name", peer.name,
                                             "--no-tun", "--listen", "127.0.0.1:0"});
  if (!joined) return Fail(joined.error());
  return daemons_.start(peer);
}

Result<void, Error> FailoverDemo::join_after_failover() {
  console_.heading("Enroll another peer: the token works on any hub");
  if (auto started = start_peer(carol_); !started) return started;
  const auto online = console_.ginnel(carol_, {"wait", "--peer", "alice", "--timeout", "10"});
  if (!online) return Fail(online.error());
  const auto shown = console_.ginnel(carol_, {"peers"});
  if (!shown) return Fail(shown.error());
  return {};
}

FailoverDemo::Master FailoverDemo::master() {
  const auto output =
      console_.capture(alice_, {"ginnel", "--dir", alice_.name, "--json", "master"});
  if (!output) return {};
  const auto document = nlohmann::json::parse(*output, nullptr, false);
  if (!document.is_object() || document.value("state", "") != "online") return {};
  Master out{document.value("name", ""), document.value("fence", std::uint64_t{0}), 0};
  for (const nlohmann::json& member : document["members"])
    out.voters += member.value("role", "") == "voter" ? 1 : 0;
  return out;
}

Result<FailoverDemo::Master, Error> FailoverDemo::await_master(const std::string& before,
                                                               int voters) {
  const Deadline deadline = console_.deadline_after(kElectionTimeout);
  while (true) {
    Master current = master();
    if (!current.name.empty() && current.name != before && current.voters >= voters) return current;
    if (std::chrono::steady_clock::now() > deadline.end)
      return Fail(
          console_.report_failure("ginnel master", {Errc::kNoQuorum, "no Master was elected", ""}));
    pollfd interrupt = {deadline.interrupt_fd, POLLIN, 0};
    if (::poll(&interrupt, 1, kMasterPollMs) > 0)
      return Fail(Error{Errc::kCancelled, "interrupted", ""});
  }
}

Result<void, Error> FailoverDemo::await_election() {
  console_.heading("The hubs elect a Master");
  const auto first = await_master("", static_cast<int>(hubs_.size()));
  if (!first) return Fail(first.error());
  const auto online = console_.ginnel(alice_, {"wait", "--peer", "bob", "--timeout", "10"});
  if (!online) return Fail(online.error());
  const auto shown = console_.ginnel(alice_, {"master"});
  if (!shown) return Fail(shown.error());
  return {};
}

Result<void, Error> FailoverDemo::send(int from, int to) {
  std::string numbers;
  for (int n = from; n <= to; ++n) numbers += std::to_string(n) + "\n";
  const std::string source = "seq " + std::to_string(from) + " " + std::to_string(to);
  const auto sent = console_.ginnel_with_input(alice_, {"msg", "bob", "-"}, source, numbers);
  if (!sent) return Fail(sent.error());
  return {};
}

Result<void, Error> FailoverDemo::kill_master() {
  console_.heading("Kill the Master while alice sends messages to bob");
  auto subscriber =
      console_.background(bob_, {"sub", "--consume", "-n", std::to_string(2 * kMessages)});
  if (!subscriber) return Fail(subscriber.error());
  if (auto sent = send(1, kMessages); !sent) return sent;
  const Master before = master();
  const auto is_master = [&](const DemoNode& hub) { return hub.name == before.name; };
  const auto victim = std::ranges::find_if(hubs_, is_master);
  if (victim == hubs_.end())
    return Fail(
        console_.report_failure("ginnel master", {Errc::kNoQuorum, "there is no Master", ""}));
  daemons_.kill(*victim);
  hubs_.erase(victim);
  console_.print("(" + before.name + " was killed with SIGKILL.)");
  if (auto sent = send(kMessages + 1, 2 * kMessages); !sent) return sent;
  const auto after = await_master(before.name, 0);
  if (!after) return Fail(after.error());
  const auto shown = console_.ginnel(alice_, {"master"});
  if (!shown) return Fail(shown.error());
  if (after->fence <= before.fence)
    return Fail(console_.report_failure("ginnel master",
                                        {Errc::kInternal, "fencing token did not increase", ""}));
  console_.print("(" + after->name +
                 " is the new Master. Its higher fencing token lets a store reject writes\n"
                 "from " +
                 before.name + " if that hub returns and still acts as Master.)");
  return verify_messages(*subscriber);
}

Result<void, Error> FailoverDemo::verify_messages(Process& subscriber) {
  const auto received = subscriber.finish(console_.deadline_after(kElectionTimeout), {});
  if (!received) return Fail(console_.report_failure("ginnel sub", received.error()));
  std::string expected;
  for (int n = 1; n <= 2 * kMessages; ++n) expected += "alice default " + std::to_string(n) + "\n";
  if (received->output != expected)
    return Fail(
        console_.report_failure("ginnel sub", {Errc::kInternal, "messages are missing", ""}));
  console_.print("bob received all " + std::to_string(2 * kMessages) + " messages in order.");
  return {};
}

Result<void, Error> FailoverDemo::shut_down() {
  console_.heading("Shut down");
  std::vector<const DemoNode*> all{&carol_, &bob_, &alice_};
  for (const DemoNode& hub : hubs_) all.push_back(&hub);
  return daemons_.leave(all);
}

}  // namespace ginnel::demo

#include "tools/demo/hubs_story.h"

#include <poll.h>

#include <nlohmann/json.hpp>

#include "tools/demo/stage.h"

namespace ginnel::demo {
namespace {

constexpr int kMessages = 100;  // before the Master is lost, and again after it
constexpr std::chrono::seconds kElectionMax{20};
constexpr int kAskMilliseconds = 100;

}  // namespace

Result<void, Error> HubsStory::play() {
  story_.say("Three hubs and two peers on loopback. No NAT, no TUN, no root.");
  for (const auto scene :
       {&HubsStory::start_hubs, &HubsStory::start_peers, &HubsStory::all_vote,
        &HubsStory::lose_the_master, &HubsStory::join_by_another, &HubsStory::end}) {
    auto done = (this->*scene)();
    if (done) continue;
    if (!is_cancelled(done)) cast_.show_logs();
    return done;
  }
  return {};
}

Result<void, Error> HubsStory::start_hubs() {
  story_.heading("The first hub makes the network, two more join");
  for (const Actor& hub : hubs_) {
    if (auto started = start_hub(hub); !started) return started;
    const bool is_first = &hub == &hubs_.front();
    if (!is_first) continue;
    const Words invite = {"invite", "--hub", "--uses", "2"};
    if (auto done = story_.ginnel_into(hub, invite, "hub-token"); !done) return done;
  }
  return {};
}

Result<void, Error> HubsStory::start_hub(const Actor& hub) {
  const auto port = free_udp_port();
  if (!port) return Fail(port.error());
  const std::string at = "127.0.0.1:" + std::to_string(*port);
  const bool is_first = &hub == &hubs_.front();
  const Words words =
      is_first ? Words{"init", "--hub", "--name", hub.name, "--network", "demo", "--public", at}
               : Words{"join",   "--hub",    "--token-file", "hub-token", "--name",
                       hub.name, "--no-tun", "--public",     at};
  if (const auto made = story_.ginnel(hub, words); !made) return Fail(made.error());
  if (is_first) {
    const auto set = story_.ginnel(hub, {"config", "set", "tun.enable", "no"});
    if (!set) return Fail(set.error());
  }
  return cast_.start(hub);
}

Result<void, Error> HubsStory::start_peers() {
  story_.heading("Two peers join");
  const Words invite = {"invite", "--uses", "3"};
  if (auto done = story_.ginnel_into(hubs_.front(), invite, "token"); !done) return done;
  for (const Actor* peer : {&alice_, &bob_}) {
    if (auto started = start_peer(*peer); !started) return started;
  }
  return {};
}

Result<void, Error> HubsStory::start_peer(const Actor& peer) {
  const auto joined = story_.ginnel(peer, {"join", "--token-file", "token", "--name", peer.name,
                                           "--no-tun", "--listen", "127.0.0.1:0"});
  if (!joined) return Fail(joined.error());
  return cast_.start(peer);
}

Result<void, Error> HubsStory::join_by_another() {
  story_.heading("A token of the hub that made it is good at the others");
  if (auto started = start_peer(carol_); !started) return started;
  const auto there = story_.ginnel(carol_, {"wait", "--peer", "alice", "--timeout", "10"});
  if (!there) return Fail(there.error());
  const auto shown = story_.ginnel(carol_, {"peers"});
  if (!shown) return Fail(shown.error());
  return {};
}

HubsStory::Master HubsStory::master() {
  const auto said = story_.quietly(alice_, {"ginnel", "--dir", alice_.name, "--json", "master"});
  if (!said) return {};
  const auto document = nlohmann::json::parse(*said, nullptr, false);
  if (!document.is_object() || document.value("state", "") != "online") return {};
  Master out{document.value("name", ""), document.value("fence", std::uint64_t{0}), 0};
  for (const nlohmann::json& member : document["members"])
    out.voters += member.value("role", "") == "voter" ? 1 : 0;
  return out;
}

Result<HubsStory::Master, Error> HubsStory::next_master(const std::string& before, int voters) {
  const Patience patience = story_.patience(kElectionMax);
  while (true) {
    Master now = master();
    if (!now.name.empty() && now.name != before && now.voters >= voters) return now;
    if (std::chrono::steady_clock::now() > patience.end)
      return Fail(story_.failed("ginnel master", {Errc::kNoQuorum, "no hub became Master", ""}));
    pollfd interrupt = {patience.interrupt_fd, POLLIN, 0};
    if (::poll(&interrupt, 1, kAskMilliseconds) > 0)
      return Fail(Error{Errc::kCancelled, "interrupted", ""});
  }
}

Result<void, Error> HubsStory::all_vote() {
  story_.heading("The hubs have elected a Master");
  const auto first = next_master("", static_cast<int>(hubs_.size()));
  if (!first) return Fail(first.error());
  const auto there = story_.ginnel(alice_, {"wait", "--peer", "bob", "--timeout", "10"});
  if (!there) return Fail(there.error());
  const auto shown = story_.ginnel(alice_, {"master"});
  if (!shown) return Fail(shown.error());
  return {};
}

Result<void, Error> HubsStory::send(int from, int to) {
  std::string numbers;
  for (int n = from; n <= to; ++n) numbers += std::to_string(n) + "\n";
  const std::string source = "seq " + std::to_string(from) + " " + std::to_string(to);
  const auto sent = story_.ginnel_from(alice_, {"msg", "bob", "-"}, source, numbers);
  if (!sent) return Fail(sent.error());
  return {};
}

Result<void, Error> HubsStory::lose_the_master() {
  story_.heading("The Master is killed while alice writes to bob");
  auto subscriber = story_.background(bob_, {"sub", "-n", std::to_string(2 * kMessages)});
  if (!subscriber) return Fail(subscriber.error());
  if (auto sent = send(1, kMessages); !sent) return sent;
  const Master before = master();
  const auto is_it = [&](const Actor& hub) { return hub.name == before.name; };
  const auto lost = std::ranges::find_if(hubs_, is_it);
  if (lost == hubs_.end())
    return Fail(story_.failed("ginnel master", {Errc::kNoQuorum, "there is no Master", ""}));
  cast_.kill(*lost);
  hubs_.erase(lost);
  story_.say("(" + before.name + " is killed, as by kill -9.)");
  if (auto sent = send(kMessages + 1, 2 * kMessages); !sent) return sent;
  const auto after = next_master(before.name, 0);
  if (!after) return Fail(after.error());
  const auto shown = story_.ginnel(alice_, {"master"});
  if (!shown) return Fail(shown.error());
  if (after->fence <= before.fence)
    return Fail(story_.failed("ginnel master", {Errc::kInternal, "its fence is not greater", ""}));
  story_.say("(" + after->name + " is Master now. Its fence is greater, so a store can refuse " +
             before.name + " if that comes back and does not know yet.)");
  return heard_all(*subscriber);
}

Result<void, Error> HubsStory::heard_all(Process& subscriber) {
  const auto heard = subscriber.finish(story_.patience(kElectionMax), {});
  if (!heard) return Fail(story_.failed("ginnel sub", heard.error()));
  std::string expected;
  for (int n = 1; n <= 2 * kMessages; ++n) expected += "alice default " + std::to_string(n) + "\n";
  if (heard->output != expected)
    return Fail(story_.failed("ginnel sub", {Errc::kInternal, "messages are missing", ""}));
  story_.say("bob has all " + std::to_string(2 * kMessages) + " messages, in order.");
  return {};
}

Result<void, Error> HubsStory::end() {
  story_.heading("Everybody leaves");
  std::vector<const Actor*> all{&carol_, &bob_, &alice_};
  for (const Actor& hub : hubs_) all.push_back(&hub);
  return cast_.leave(all);
}

}  // namespace ginnel::demo

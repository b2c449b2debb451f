#include "tools/demo/link_story.h"

#include <cstdio>

#include "tools/demo/transfer.h"

namespace ginnel::demo {
namespace {

constexpr std::chrono::seconds kTransfer{6};

}  // namespace

Result<void, Error> LinkStory::play(const FarWorld& world) {
  story_.say(
      "  alice 203.0.113.20 --- 100 ms, 100 Mbit/s, 1 packet of 100 is lost --- hub 203.0.113.7\n\n"
      "Two hosts in network namespaces of this machine, gone at the end.");
  if (auto placed = place_actors(world); !placed) return placed;
  for (const auto scene : {&LinkStory::start, &LinkStory::without_repair, &LinkStory::with_repair,
                           &LinkStory::explain, &LinkStory::end}) {
    auto done = (this->*scene)();
    if (done) continue;
    if (!is_cancelled(done)) cast_.show_logs();
    return done;
  }
  return {};
}

Result<void, Error> LinkStory::place_actors(const FarWorld& world) {
  for (Actor* actor : {&hub_, &alice_}) {
    auto made = make_actor(folder_, actor->name, world.network(actor->name));
    if (!made) return Fail(story_.failed("the hosts", made.error()));
    *actor = *std::move(made);
  }
  return {};
}

Result<void, Error> LinkStory::start() {
  story_.heading("A hub, and a peer far away");
  const std::string at = std::string(kFarHubAddress) + ":7700";
  const auto made =
      story_.ginnel(hub_, {"init", "--hub", "--name", "hub", "--network", "demo", "--public", at});
  if (!made) return Fail(made.error());
  if (auto started = cast_.start(hub_); !started) return started;
  if (auto done = story_.ginnel_into(hub_, {"invite"}, "token"); !done) return done;
  const auto joined = story_.ginnel(alice_, {"join", "--token-file", "token", "--name", "alice"});
  if (!joined) return Fail(joined.error());
  return {};
}

Result<void, Error> LinkStory::without_repair() {
  story_.heading("TCP cubic without repair: it slows down with each lost packet");
  const auto off = story_.ginnel(alice_, {"config", "set", "link.repair", "off"});
  if (!off) return Fail(off.error());
  if (auto started = cast_.start(alice_); !started) return started;
  const auto rate = measure();
  if (!rate) return Fail(rate.error());
  rate_before_ = *rate;
  return cast_.stop(alice_);
}

Result<void, Error> LinkStory::with_repair() {
  story_.heading("The same with repair, which is the default");
  const auto on = story_.ginnel(alice_, {"config", "set", "link.repair", "auto"});
  if (!on) return Fail(on.error());
  if (auto started = cast_.start(alice_); !started) return started;
  const auto rate = measure();
  if (!rate) return Fail(rate.error());
  char line[80];
  std::snprintf(line, sizeof line, "(%.1f times as fast. TCP bbr would gain little.)",
                *rate / rate_before_);
  story_.say(line);
  return {};
}

Result<double, Error> LinkStory::measure() {
  const auto address = Address::parse(cast_.overlay_address(hub_, alice_));
  if (!address)
    return Fail(story_.failed("TCP", {Errc::kInternal, "alice knows no address of hub", ""}));
  const auto done = transfer({.source = alice_.network,
                              .target = hub_.network,
                              .address = *address,
                              .duration = kTransfer,
                              .congestion = "cubic",  // what most hosts have
                              .interrupt_fd = story_.patience({}).interrupt_fd});
  if (!done) return Fail(story_.failed("TCP", done.error()));
  const auto bytes = static_cast<double>(done->bytes);
  const double rate = bytes * 8 / done->seconds;
  char line[120];
  std::snprintf(line, sizeof line,
                "%.1f MB from alice to hub in %.1f s, every byte compared: ", bytes / 1e6,
                done->seconds);
  story_.say(line + bit_rate_text(rate));
  return rate;
}

Result<void, Error> LinkStory::explain() {
  story_.heading("What alice says of it");
  const auto peers = story_.ginnel(alice_, {"status"});
  if (!peers) return Fail(peers.error());
  return {};
}

Result<void, Error> LinkStory::end() {
  story_.heading("Everybody leaves");
  return cast_.leave({&alice_, &hub_});
}

}  // namespace ginnel::demo

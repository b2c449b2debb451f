#include "tools/demo/far_world.h"

#include <sys/resource.h>
#include <unistd.h>

#include "tools/demo/enter.h"
#include "tools/link_emulator/served_link.h"

namespace ginnel::demo {
namespace {

constexpr std::uint8_t kPrefixBits = 120;  // an IPv4 /24
constexpr int kNice = -5;                  // the link must not wait for the daemons
constexpr std::chrono::seconds kRemoveMax{10};

struct Host {
  std::string_view name;
  Address address;
};
const std::array<Host, 2> kHosts = {
    {{"alice", Address::v4(203, 0, 113, 20)}, {"hub", *Address::parse(kFarHubAddress)}}};

}  // namespace

Result<FarWorld, Error> FarWorld::build(std::string_view link, const Patience& patience) {
  FarWorld world("gd" + std::to_string(::getpid()) + "-");
  if (auto done = world.add_namespaces(patience); !done) return Fail(done.error());
  if (auto done = world.connect(link); !done) return Fail(done.error());
  return world;
}

Result<void, Error> FarWorld::add_namespaces(const Patience& patience) {
  for (const Host& host : kHosts) {
    const std::string name = network(host.name);
    const auto added = run_quietly({.words = {"ip", "netns", "add", name}}, patience);
    if (!added) return Fail(added.error());
    const auto up =
        run_quietly({.words = {"ip", "link", "set", "lo", "up"}, .network = name}, patience);
    if (!up) return Fail(up.error());
  }
  return {};
}

Result<void, Error> FarWorld::connect(std::string_view link) {
  emulator::Cable::Ends ends;
  for (std::size_t i = 0; i < kHosts.size(); ++i) {
    const auto visit = Visit::begin(network(kHosts[i].name));
    if (!visit) return Fail(visit.error());
    auto end = emulator::open_end({.address = kHosts[i].address, .length = kPrefixBits});
    if (!end) return Fail(end.error());
    ends[i] = *std::move(end);
  }
  // The child has copies of the devices' descriptors. Ours are closed here.
  auto started = Process::start({.body = [&] {
    ::setpriority(PRIO_PROCESS, 0, kNice);
    emulator::ServedLink served(std::move(ends), {.input_fd = -1});
    if (served.obey(link)) served.run();
  }});
  if (!started) return Fail(started.error());
  link_.emplace(*std::move(started));
  return {};
}

FarWorld::~FarWorld() {
  if (prefix_.empty()) return;
  const Patience patience{std::chrono::steady_clock::now() + kRemoveMax, -1};
  for (const Host& host : kHosts) {
    const std::string name = network(host.name);
    if (::access(("/run/netns/" + name).c_str(), F_OK) != 0) continue;
    // If something cannot be removed, it is left there: a destructor has nobody to report it to.
    [[maybe_unused]] const auto done =
        run_quietly({.words = {"ip", "netns", "del", name}}, patience);
  }
}

}  // namespace ginnel::demo

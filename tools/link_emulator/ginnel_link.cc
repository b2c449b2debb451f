// ginnel-link: emulates an impaired link between two network namespaces.
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "sim/flags.h"
#include "tools/demo/netns.h"
#include "tools/link_emulator/link_server.h"

namespace {

using namespace ginnel;

constexpr std::uint8_t kPrefixBits = 120;  // an IPv4 /24
constexpr int kNice = -5;                  // prioritize the emulator over its users

constexpr const char* kUsage =
    R"(usage: ginnel-link [--seed=N] [--real-time] [--offloads] NAMESPACE=ADDRESS NAMESPACE=ADDRESS [STEP]…

Create a device `wan` with an IPv4 /24 address in each namespace and emulate a link between them
until stdin is closed. --real-time uses SCHED_FIFO for accurate timing on a loaded machine.
--offloads keeps GSO batches whole where their segments arrive together, which a gigabit needs.

Each STEP is a single argument that reconfigures the link: [at SECONDS] [uplink|downlink] KEY=VALUE…
`uplink` is from the first namespace to the second; the default is both directions. Settings:

%s
After printing `ready`, the emulator reads further steps from stdin, one per line. The command
`report` prints JSON statistics for the period since the last report.
)";

[[noreturn]] void die(const std::string& reason) {
  std::fprintf(stderr, "ginnel-link: %s\n", reason.c_str());
  std::exit(1);
}

// "NAMESPACE=ADDRESS"
std::unique_ptr<io::Tun> open_endpoint(const std::string& text, bool offloads) {
  const std::size_t equals = text.find('=');
  const auto address = Address::parse(text.substr(equals + 1));
  if (equals == std::string::npos || !address || !address->is_v4()) {
    die("expected NAMESPACE=ADDRESS: " + text);
  }
  const auto netns_guard = demo::ScopedNetns::enter(text.substr(0, equals));
  if (!netns_guard) die(netns_guard.error().text);
  auto tun = emulator::open_tun({.address = *address, .length = kPrefixBits}, "wan", offloads);
  if (!tun) die(tun.error().text);
  return *std::move(tun);
}

void raise_priority(bool real_time) {
  // Best effort. Any resulting lateness shows up in reports.
  ::setpriority(PRIO_PROCESS, 0, kNice);
  const sched_param lowest{.sched_priority = ::sched_get_priority_min(SCHED_FIFO)};
  if (real_time && ::sched_setscheduler(0, SCHED_FIFO, &lowest) != 0) {
    die("--real-time: operation not permitted");
  }
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> args(argv + 1, argv + argc);
  std::uint64_t seed = 1;
  std::erase_if(args,
                [&](const auto& arg) { return sim::parse_number_flag(arg, "--seed=", seed); });
  const bool real_time = std::erase(args, "--real-time") > 0;
  const bool offloads = std::erase(args, "--offloads") > 0;
  if (args.size() < 2 || args[0].starts_with("-")) {
    std::fprintf(stderr, kUsage, emulator::kSettingsHelp.data());
    return 2;
  }
  emulator::TunBridge::Ends ends{open_endpoint(args[0], offloads),
                                 open_endpoint(args[1], offloads)};
  emulator::LinkServer link(std::move(ends), {.seed = seed});
  for (std::size_t i = 2; i < args.size(); ++i) {
    if (const auto result = link.execute(args[i]); !result) die(result.error().text);
  }
  raise_priority(real_time);
  link.run();
}

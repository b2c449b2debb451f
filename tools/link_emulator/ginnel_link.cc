// ginnel-link: a bad link between two network namespaces (README.md in this folder).
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "sim/number_argument.h"
#include "tools/demo/enter.h"
#include "tools/link_emulator/served_link.h"

namespace {

using namespace ginnel;

constexpr std::uint8_t kPrefixBits = 120;  // an IPv4 /24
constexpr int kNice = -5;  // beside the programs that use it, the link must not be late

constexpr const char* kUsage =
    R"(usage: ginnel-link [--seed=N] [--real-time] NAMESPACE=ADDRESS NAMESPACE=ADDRESS [STEP]…

Makes a device `wan` in each namespace, with an IPv4 address in a /24, and a link between them. It
ends when its standard input ends. With --real-time it goes before all other work of the machine:
packets then come in time on a busy machine, too.

A STEP is one argument: [at SECONDS] [forth|back] WORD=VALUE…
It says what the link does from then on. `forth` is the way from the first namespace to the second;
without it both ways change. The words:

%s
When it has printed `ready`, more steps may come by standard input, a line each. The line `report`
prints what has happened since the last report, as JSON.
)";

[[noreturn]] void give_up(const std::string& why) {
  std::fprintf(stderr, "ginnel-link: %s\n", why.c_str());
  std::exit(1);
}

// "NAMESPACE=ADDRESS"
std::unique_ptr<io::Tun> open_end(const std::string& text) {
  const std::size_t equals = text.find('=');
  const auto address = Address::parse(text.substr(equals + 1));
  if (equals == std::string::npos || !address || !address->is_v4()) {
    give_up("not NAMESPACE=ADDRESS: " + text);
  }
  const auto visit = demo::Visit::begin(text.substr(0, equals));
  if (!visit) give_up(visit.error().text);
  auto tun = emulator::open_end({.address = *address, .length = kPrefixBits});
  if (!tun) give_up(tun.error().text);
  return *std::move(tun);
}

void go_before_others(bool real_time) {
  // Without the right to do so it is late more often, and says so in its reports.
  ::setpriority(PRIO_PROCESS, 0, kNice);
  const sched_param lowest{.sched_priority = ::sched_get_priority_min(SCHED_FIFO)};
  if (real_time && ::sched_setscheduler(0, SCHED_FIFO, &lowest) != 0) {
    give_up("not permitted: --real-time");
  }
}

}  // namespace

int main(int count, char** texts) {
  std::vector<std::string> words(texts + 1, texts + count);
  std::uint64_t seed = 1;
  std::erase_if(words, [&](const auto& word) { return sim::take_number(word, "--seed=", seed); });
  const bool real_time = std::erase(words, "--real-time") > 0;
  if (words.size() < 2 || words[0].starts_with("-")) {
    std::fprintf(stderr, kUsage, emulator::kSettingsHelp.data());
    return 2;
  }
  emulator::Cable::Ends ends{open_end(words[0]), open_end(words[1])};
  emulator::ServedLink link(std::move(ends), {.seed = seed});
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (const auto done = link.obey(words[i]); !done) give_up(done.error().text);
  }
  go_before_others(real_time);
  link.run();
}

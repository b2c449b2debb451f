// ginnel-sim-stalls: the table "Faults and stalls" of docs/benchmarks.md.
// usage: ginnel-sim-stalls [SEEDS]    of each case, from 1 on; 20
#include <algorithm>
#include <cstdio>
#include <vector>

#include "sim/number_argument.h"
#include "sim/stalls.h"

namespace ginnel::sim {
namespace {

struct Row {
  std::vector<double> seconds;
  std::size_t sent = 0;
  std::size_t failed = 0;
  std::size_t doubled = 0;
  std::size_t elsewhere = 0;  // runs in which the two used another kind of path
};

Row measure(Trouble trouble, Way way, std::uint64_t seeds) {
  Row row;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const Stall stall = measure_stall({.trouble = trouble, .way = way, .seed = seed});
    row.elsewhere += stall.as_meant ? 0 : 1;
    row.seconds.push_back(std::chrono::duration<double>(stall.longest).count());
    row.sent += stall.sent;
    row.failed += stall.failed;
    row.doubled += stall.doubled;
  }
  std::ranges::sort(row.seconds);
  return row;
}

void print(Trouble trouble, Way way, const Row& row) {
  std::printf("| %s | %s | %.2f s | %.2f s | %zu | %zu | %zu |\n",
              std::string(trouble_name(trouble)).c_str(),
              way == Way::kDirect ? "direct" : "relayed", row.seconds[row.seconds.size() / 2],
              row.seconds.back(), row.sent, row.failed, row.doubled);
  if (row.elsewhere > 0) std::printf("(in %zu runs on another way)\n", row.elsewhere);
  std::fflush(stdout);
}

int run(std::uint64_t seeds) {
  std::printf(
      "| what happens | path | median stall | longest | sent | lost | doubled |\n"
      "|---|---|---|---|---|---|---|\n");
  bool good = true;
  for (std::size_t i = 0; i < kTroubles; ++i) {
    for (const Way way : {Way::kDirect, Way::kRelayed}) {
      const auto trouble = static_cast<Trouble>(i);
      // There is only one hub, and it relays: the two sites have no other path that could remain.
      if (trouble == Trouble::kSilentCut && way == Way::kRelayed) continue;
      const Row row = measure(trouble, way, seeds);
      print(trouble, way, row);
      good = good && row.failed + row.doubled + row.elsewhere == 0;
    }
  }
  return good ? 0 : 1;
}

}  // namespace
}  // namespace ginnel::sim

int main(int count, char** texts) {
  std::uint64_t seeds = 20;
  const bool known = count < 2 || ginnel::sim::read_number(texts[1], seeds);
  if (!known || seeds == 0) {
    std::fputs("usage: ginnel-sim-stalls [SEEDS]\n", stderr);
    return 2;
  }
  return ginnel::sim::run(seeds);
}

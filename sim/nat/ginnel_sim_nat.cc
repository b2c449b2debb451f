// Generates the NAT matrix in docs/benchmarks.md.
#include <algorithm>
#include <cstdio>

#include "sim/flags.h"
#include "sim/nat/nat_lab.h"

namespace ginnel::sim {
namespace {

constexpr char kUsage[] =
    "usage: ginnel-sim-nat [--runs=N] [--loss=PERCENT] [--flows=PER_SECOND] [--row=KIND]\n";

using enum NatKind;
constexpr std::array kKinds = {kOpen,       kFullcone, kRestricted, kFirewall,  kPortrestricted,
                               kLinuxclash, kCgnat,    kSymseq,     kSymmetric, kCgnatsym};

void print_cell(std::size_t row, std::size_t column, NatConditions conditions, std::size_t runs) {
  std::vector<Nanoseconds> times;
  for (std::size_t i = 0; i < runs; ++i) {
    conditions.seed = (row * kKinds.size() + column) * 1'000'000 + i;
    if (const auto time = time_to_direct(kKinds[row], kKinds[column], conditions))
      times.push_back(*time);
  }
  if (times.empty()) return void(std::printf(" relay |"));
  std::ranges::sort(times);
  std::printf(" %.1f", std::chrono::duration<double>(times[times.size() / 2]).count());
  if (times.size() < runs) std::printf(" (%zu/%zu)", times.size(), runs);
  std::printf(" |");
}

void print_matrix(const NatConditions& conditions, std::size_t runs, std::optional<NatKind> only) {
  std::string header = "| |", rule = "|---|";
  for (const NatKind kind : kKinds) {
    header.append(" ").append(nat_name(kind)).append(" |");
    rule += "---|";
  }
  std::printf("%s\n%s\n", header.c_str(), rule.c_str());
  for (std::size_t row = 0; row < kKinds.size(); ++row) {
    if (only && only != kKinds[row]) continue;
    std::printf("| %s |", std::string(nat_name(kKinds[row])).c_str());
    for (std::size_t column = 0; column <= row; ++column) print_cell(row, column, conditions, runs);
    std::printf("\n");
    std::fflush(stdout);
  }
}

}  // namespace
}  // namespace ginnel::sim

int main(int argc, char** argv) {
  using namespace ginnel::sim;
  unsigned runs = 100, loss = 1, flows = 2;
  std::optional<NatKind> row;
  for (const std::string_view argument : std::span(argv, argv + argc).subspan(1)) {
    if (argument.starts_with("--row=") && (row = nat_kind(argument.substr(6)))) continue;
    if (parse_number_flag(argument, "--runs=", runs) ||
        parse_number_flag(argument, "--loss=", loss) ||
        parse_number_flag(argument, "--flows=", flows))
      continue;
    std::fputs(kUsage, stderr);
    return 2;
  }
  print_matrix({.loss = loss / 100.0, .flows_per_second = static_cast<double>(flows)}, runs, row);
}

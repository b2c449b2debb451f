// What the codes of proto/fec cost for packets of 1350 bytes, in CPU time.
//
//   build/bench/bench/fec_core_bench
#include <cstdio>
#include <ctime>

#include "base/rng.h"
#include "proto/fec/reed_solomon.h"
#include "proto/fec/sliding_window.h"

namespace {

using namespace ginnel;
using namespace ginnel::fec;

constexpr std::size_t kBytes = 1350;
constexpr std::uint32_t kPackets = 100'000;

double cpu_ns() {
  timespec now{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) * 1e9 + static_cast<double>(now.tv_nsec);
}

void show(const char* what, double began) {
  std::printf("%-66s %7.0f ns a packet\n", what, (cpu_ns() - began) / kPackets);
}

void groups() {
  const ReedSolomon code({10, 3});
  std::vector<ByteVector> parity(3, ByteVector(kBytes));
  const ByteVector shard(kBytes, std::byte{7});
  const double began = cpu_ns();
  for (std::uint32_t i = 0; i < kPackets; ++i) code.add(i % 10, shard, parity);
  show("Reed-Solomon 10+3, sending", began);
}

// One repair packet for seven packets, over the last 100. Returns the time; `decoder` may be null.
double send(WindowDecoder* decoder, double loss, std::uint32_t& lost) {
  WindowEncoder encoder({.packets = 128});
  Rng rng = Rng::from_seed(1);
  const ByteVector packet(kBytes, std::byte{7});
  ByteVector bytes;
  const double began = cpu_ns();
  for (std::uint32_t i = 0; i < kPackets; ++i) {
    const PacketNumber number = encoder.add(packet);
    const auto repair = i % 7 == 0 ? encoder.make_repair(100, bytes) : std::nullopt;
    const bool arrives = !rng.chance(loss);
    const bool repair_arrives = repair && !rng.chance(loss);
    if (decoder == nullptr) continue;
    if (!arrives) ++lost;
    if (arrives) static_cast<void>(decoder->handle_packet(number, packet));
    if (repair_arrives) static_cast<void>(decoder->handle_repair(*repair, bytes));
    while (decoder->poll_recovered()) --lost;
  }
  return (cpu_ns() - began) / kPackets;
}

void window(double loss) {
  std::uint32_t lost = 0;
  const double sending = send(nullptr, loss, lost);
  WindowDecoder decoder({.packets = 256});
  const double both = send(&decoder, loss, lost);
  std::printf("%4.1f %% lost: %6.3f %% remain lost, %5.0f ns a packet to send, %5.0f to receive\n",
              loss * 100, lost * 100.0 / kPackets, sending, both - sending);
}

}  // namespace

int main() {
  groups();
  std::puts("Sliding window, one repair packet for seven packets, over the last 100:");
  for (const double loss : {0.0, 0.01, 0.03, 0.05, 0.10}) window(loss);
}

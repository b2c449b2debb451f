// Data plane microbenchmarks without system calls: segmentation, encryption, coalescing, checksums
// and routing. Rates count datagrams and inner packet bytes.
//
//   build/bench/bench/forward_core_bench --benchmark_filter=Seal
#include <benchmark/benchmark.h>

#include "dataplane/checksum.h"
#include "dataplane/testing/link.h"
#include "proto/acl/testing/rules.h"

namespace {

using namespace ginnel;
using namespace ginnel::dataplane;

constexpr std::size_t kSuperPayload = 60'000;
constexpr std::size_t kSegment = 1340;

void set_counters(benchmark::State& state, std::size_t datagrams, std::size_t bytes) {
  state.SetItemsProcessed(static_cast<std::int64_t>(datagrams));
  state.SetBytesProcessed(static_cast<std::int64_t>(bytes));
}

// Worst case: every rule matches both nodes, but only the last matches the port.
std::shared_ptr<const AclGate> make_acl(std::int64_t rules) {
  if (rules == 0) return nullptr;
  acl::Rules all(static_cast<std::size_t>(rules), acl::testing::rule("a", "b", "tcp/22"));
  all.back() = acl::testing::rule("a", "b", "tcp/443 udp/443");
  const std::vector<acl::Principal> nodes{{.name = "a", .addresses = {testing::v4_of(0)}},
                                          {.name = "b", .addresses = {testing::v4_of(1)}}};
  const auto flows = std::make_shared<acl::FlowTables>(testing::sip_key(1));
  return std::make_shared<const AclGate>(AclGate{acl::Filter({all, {}}, nodes, flows)});
}

void ChecksumOf(benchmark::State& state) {
  const ByteVector bytes(static_cast<std::size_t>(state.range(0)), std::byte{0x5a});
  for (auto _ : state) {
    ChecksumSum sum;
    sum.add(bytes);
    benchmark::DoNotOptimize(sum.sum());
  }
  state.SetBytesProcessed(state.iterations() * state.range(0));
}
BENCHMARK(ChecksumOf)->Arg(40)->Arg(1392)->Arg(65'000);

void Route(benchmark::State& state) {
  TableContents contents;
  for (std::uint32_t i = 0; i < state.range(0); ++i) {
    contents.destinations.emplace_back();
    contents.routes.push_back({Prefix::host(Address::v4(0x0a000000 + i * 7)), i});
  }
  const auto range = static_cast<std::uint32_t>(state.range(0) * 7);
  const ForwardingTable table(contents.build());
  std::uint32_t lcg = 1;
  for (auto _ : state) {
    lcg = lcg * 1664525 + 1013904223;
    benchmark::DoNotOptimize(table.route(Address::v4(0x0a000000 + lcg % range)));
  }
}
BENCHMARK(Route)->Arg(10)->Arg(1000)->Arg(65'000);

// Segmentation only, without encryption.
void Split(benchmark::State& state) {
  testing::Link link;
  const ByteVector read = testing::as_tun_read(
      make_packet(link.packet_spec(state.range(0) == 4, true, kSuperPayload)), kSegment);
  ByteVector out(2000);
  std::size_t datagrams = 0;
  std::size_t bytes = 0;
  for (auto _ : state) {
    const auto packet = TunPacket::parse(read);
    for (std::size_t i = 0; i < packet->segments(); ++i) bytes += packet->write_segment(i, out);
    datagrams += packet->segments();
    benchmark::ClobberMemory();
  }
  set_counters(state, datagrams, bytes);
}
BENCHMARK(Split)->Arg(4)->Arg(6);

void SplitAndSeal(benchmark::State& state) {
  testing::Link link({.relayed = state.range(0) != 0});
  const ByteVector read =
      testing::as_tun_read(make_packet(link.packet_spec(true, true, kSuperPayload)), kSegment);
  Transmitter transmitter;
  SealedBatch batch;
  std::size_t datagrams = 0;
  for (auto _ : state) {
    (void)transmitter.push(link.now, *link.tables[0], read, batch);
    for (const SealedMessage& message : batch.messages()) datagrams += message.segments;
    batch.clear();
  }
  set_counters(state, datagrams, datagrams * (kSegment + 52));
}
BENCHMARK(SplitAndSeal)->ArgName("relayed")->Arg(0)->Arg(1);

void SealOne(benchmark::State& state) {
  testing::Link link({.gate = make_acl(state.range(1))});
  const auto payload = static_cast<std::size_t>(state.range(0)) - 28;
  const ByteVector read =
      testing::as_plain_tun_read(make_packet(link.packet_spec(true, false, payload)));
  Transmitter transmitter;
  SealedBatch batch;
  for (auto _ : state) {
    if (transmitter.push(link.now, *link.tables[0], read, batch).outcome == Outcome::kFull) {
      batch.clear();
    }
  }
  const auto n = static_cast<std::size_t>(state.iterations());
  set_counters(state, n, n * static_cast<std::size_t>(state.range(0)));
}
BENCHMARK(SealOne)->ArgNames({"bytes", "rules"})->ArgsProduct({{64, 1392}, {0, 10}});

// Replay protection requires fresh ciphertext for each iteration. Encryption is not timed.
void OpenAndJoin(benchmark::State& state) {
  testing::Link link({.gate = make_acl(state.range(0))});
  const ByteVector read =
      testing::as_tun_read(make_packet(link.packet_spec(true, true, kSuperPayload)), kSegment);
  Transmitter transmitter;
  SealedBatch batch;
  Receiver receiver;
  ReceiveOutput out({.tcp = true, .udp = true});
  std::size_t datagrams = 0;
  for (auto _ : state) {
    state.PauseTiming();
    batch.clear();
    (void)transmitter.push(link.now, *link.tables[0], read, batch);
    state.ResumeTiming();
    for (const SealedMessage& message : batch.messages()) {
      const ReceivedBatch run{testing::endpoint_of(0), {}, message.bytes, message.segment_size};
      receiver.handle(link.now, *link.tables[1], run, 0, out);
      datagrams += message.segments;
    }
    for (std::size_t i = 0, n = out.tun.finish(); i < n; ++i) {
      benchmark::DoNotOptimize(out.tun.parts(i));
    }
    out.clear();
  }
  set_counters(state, datagrams, datagrams * (kSegment + 52));
}
BENCHMARK(OpenAndJoin)->ArgName("rules")->Arg(0)->Arg(10)->Arg(256);

}  // namespace

BENCHMARK_MAIN();

// Forwards packets between two TUN devices, usually in different namespaces, through one LinkModel
// per direction. Not thread-safe.
//
// With offloads, one read is a GSO batch of up to 64 segments. The model decides the fate of each
// segment, and neighbors that arrive together stay one batch, as they would after a network card's
// GRO. Splitting every batch would make the emulator, and the receiver, the bottleneck at a
// gigabit.
//
//   TunBridge bridge({std::move(near), std::move(far)}, {LinkModel(…), LinkModel(…)});
//   bridge.run(io::now() + 1s, STDIN_FILENO);
#pragma once
#include <array>
#include <memory>
#include <vector>

#include "dataplane/coalescer.h"
#include "dataplane/tun_packet.h"
#include "io/linux/tun.h"
#include "tools/link_emulator/link_model.h"

namespace ginnel::emulator {

// Creates a TUN device in the current namespace, with an MTU of 1500 and a queue long enough to
// absorb scheduling delays.
Result<std::unique_ptr<io::Tun>, Error> open_tun(const io::InterfaceAddress& address,
                                                 const std::string& name = "wan",
                                                 bool offloads = false);

class TunBridge {
 public:
  // Total for both directions: 200 ms at 10 Gbit/s. Excess packets are dropped.
  static constexpr std::size_t kInFlightMax = 200'000;
  // A batch is delivered when its last segment arrives, so the others are late by up to this much.
  // 64 KiB take 0.53 ms at 1 Gbit/s. Below 20 Mbit/s, full-size segments arrive one by one.
  static constexpr Nanoseconds kBatchSpanMax = 600us;

  using Ends = std::array<std::unique_ptr<io::Tun>, 2>;
  // directions[0] is from ends[0] to ends[1]; directions[1] is the reverse.
  TunBridge(Ends ends, std::array<LinkModel, 2> directions);

  // Forwards packets until `until`. Returns true early if `interrupt_fd` (-1 for none) becomes
  // readable.
  bool run(Instant until, int interrupt_fd);

  LinkModel& direction(std::size_t index) { return directions_[index]; }

  // The emulator's own inaccuracy since the last take_faults().
  struct Faults {
    Histogram lateness{};       // actual minus scheduled delivery time
    std::uint64_t dropped = 0;  // over kInFlightMax, or the write failed
  };
  Faults take_faults() { return std::exchange(faults_, {}); }

  // One direction's system calls since the last take_calls(). Each moves a packet or a batch.
  struct Calls {
    std::uint64_t reads = 0, writes = 0;
  };
  Calls take_calls(std::size_t direction) { return std::exchange(calls_[direction], {}); }

 private:
  struct InFlightPacket {
    Instant at;
    std::uint64_t sequence;  // FIFO tie-breaker
    ByteVector bytes;        // including the virtio header
    std::size_t segments;
    std::size_t direction;
    int copies;
  };
  static bool is_later(const InFlightPacket& a, const InFlightPacket& b);

  bool wait(Instant until, int interrupt_fd);
  bool read_some(std::size_t direction);
  void submit(std::size_t direction, ConstBytes read);
  void enqueue_part(const dataplane::TunPacket& batch, std::size_t first, std::size_t count,
                    const Verdict& verdict, std::size_t direction);
  void enqueue(std::span<const ConstBytes> parts, std::size_t segments, const Verdict& verdict,
               std::size_t direction);
  void deliver_due();

  Ends ends_;
  std::array<LinkModel, 2> directions_;
  ByteVector buffer_;
  std::vector<InFlightPacket> in_flight_{};  // min-heap by delivery time
  std::size_t segments_in_flight_ = 0;
  std::vector<Verdict> verdicts_{};  // for the segments of the latest read
  ByteVector segments_{};            // those that enqueue_part() is joining
  dataplane::Coalescer coalescer_;
  std::array<Calls, 2> calls_{};
  std::uint64_t sequence_ = 0;
  Faults faults_{};
};

}  // namespace ginnel::emulator

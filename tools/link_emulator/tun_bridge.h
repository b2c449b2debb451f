// Forwards packets between two TUN devices, usually in different namespaces, through one LinkModel
// per direction. Not thread-safe.
//
//   TunBridge bridge({std::move(near), std::move(far)}, {LinkModel(…), LinkModel(…)});
//   bridge.run(io::now() + 1s, STDIN_FILENO);
#pragma once
#include <array>
#include <memory>
#include <vector>

#include "io/linux/tun.h"
#include "tools/link_emulator/link_model.h"

namespace ginnel::emulator {

// Creates a TUN device in the current namespace, with an MTU of 1500 and a queue long enough to
// absorb scheduling delays.
Result<std::unique_ptr<io::Tun>, Error> open_tun(const io::InterfaceAddress& address,
                                                 const std::string& name = "wan");

class TunBridge {
 public:
  // Total for both directions: 200 ms at 10 Gbit/s. Excess packets are dropped.
  static constexpr std::size_t kInFlightMax = 200'000;

  using Ends = std::array<std::unique_ptr<io::Tun>, 2>;
  // directions[0] is from ends[0] to ends[1]; directions[1] is the reverse.
  TunBridge(Ends ends, std::array<LinkModel, 2> directions)
      : ends_(std::move(ends)), directions_(std::move(directions)), buffer_(io::kTunBufferBytes) {}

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

 private:
  struct InFlightPacket {
    Instant at;
    std::uint64_t sequence;  // FIFO tie-breaker
    std::size_t slot;        // in packets_
    std::uint8_t direction;
    std::uint8_t copies;
  };
  static bool is_later(const InFlightPacket& a, const InFlightPacket& b);

  bool wait(Instant until, int interrupt_fd);
  bool read_some(std::size_t direction);
  void enqueue(const Verdict& verdict, std::size_t direction, ConstBytes packet);
  void deliver_due();

  Ends ends_;
  std::array<LinkModel, 2> directions_;
  ByteVector buffer_;
  std::vector<InFlightPacket> in_flight_{};  // min-heap by delivery time
  std::vector<ByteVector> packets_{};        // including the virtio header
  std::vector<std::size_t> free_{};          // free slots in packets_
  std::uint64_t sequence_ = 0;
  Faults faults_{};
};

}  // namespace ginnel::emulator

// Schedules FEC repair packets (fec_codec.h) for bulk flows, and maps the peer's recovery reports
// to stored packets.
//
// A busy flow gets one repair packet per N source packets. When it pauses, a few more protect its
// tail. Each encoder takes about 400 KB, so only kFlows flows get one, and active flows are not
// evicted.
#pragma once
#include <optional>
#include <vector>

#include "base/instant.h"
#include "proto/tunnel_arq/fec_codec.h"
#include "proto/tunnel_arq/flow_cache.h"
#include "proto/tunnel_arq/packet_store.h"

namespace ginnel::tunnel_arq {

class FecScheduler {
 public:
  static constexpr std::size_t kFlows = 4;

  // `burst` is the mean loss burst length in packets.
  void set_path(double loss, double burst, Nanoseconds rtt);

  // False if the loss rate is too low or too high for FEC.
  bool is_effective() const { return is_effective_; }

  // Records a first transmission. Only a bulk flow may claim an encoder.
  void add(Instant now, const Frame& frame, Slot slot, bool is_bulk);
  // Returns the slot passed to add(), or kNoSlot. The slot may have been reused since.
  Slot find_slot(std::uint16_t flow, std::uint32_t seq) const;

  // Writes a repair frame and returns its size, or 0 if none is due or it does not fit.
  std::size_t write(Instant now, std::uint32_t number, std::uint8_t incarnation, Bytes out);
  // Cancels the tail repairs that are due.
  void skip(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  static constexpr Instant kNever{INT64_MAX};
  static constexpr std::size_t kSlots = 1 << 13;

  struct FlowState {
    Instant flush_delay = kNever;  // when the next tail repair is due
    int tail_repairs = 0;
    FecEncoder encoder{};
    std::vector<Slot> slots;  // indexed by seq
  };

  FlowCache<FlowState, kFlows> state_;
  bool is_effective_ = false;
  std::size_t packets_per_repair_ = 1;
  int tail_repairs_ = 1;
  Nanoseconds flush_delay_{0};
};

}  // namespace ginnel::tunnel_arq

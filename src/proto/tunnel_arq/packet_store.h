// Bounded slab allocator for packets, with caller-defined metadata per slot. Grows 64 slots at a
// time, up to a limit that may change.
#pragma once
#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <vector>

#include "base/assert.h"
#include "base/bytes.h"

namespace ginnel::tunnel_arq {

using Slot = std::uint32_t;
inline constexpr Slot kNoSlot = UINT32_MAX;

template <class Meta>
class PacketStore {
 public:
  static constexpr std::size_t kBytesMax = 1520;  // per packet

  explicit PacketStore(std::size_t slots_max) { set_limit(slots_max); }

  // Packets in slots beyond a lowered limit stay where they are, but those slots are not reused. A
  // later call frees their memory once all of them are empty.
  void set_limit(std::size_t slots_max) {
    slots_max_ = (slots_max + kChunk - 1) / kChunk * kChunk;
    if (retired_.empty() && allocated() <= slots_max_) return;
    free_.insert(free_.end(), retired_.begin(), retired_.end());
    const auto beyond =
        std::partition(free_.begin(), free_.end(), [&](Slot slot) { return slot < slots_max_; });
    retired_.assign(beyond, free_.end());
    free_.erase(beyond, free_.end());
    if (slots_max_ + retired_.size() != allocated()) return;
    chunks_.resize(slots_max_ / kChunk);
    retired_ = std::vector<Slot>();
  }

  // Returns kNoSlot if full.
  Slot add(ConstBytes packet) {
    GINNEL_ASSERT(packet.size() <= kBytesMax);
    if (free_.empty() && !grow()) return kNoSlot;
    const Slot slot = free_.back();
    free_.pop_back();
    entry(slot).meta = Meta{};
    replace(slot, packet);
    return slot;
  }
  void replace(Slot slot, ConstBytes packet) {
    Entry& to = entry(slot);
    to.size = static_cast<std::uint16_t>(packet.size());
    if (!packet.empty()) std::memcpy(to.bytes, packet.data(), packet.size());
  }
  void remove(Slot slot) { (slot < slots_max_ ? free_ : retired_).push_back(slot); }

  Meta& meta(Slot slot) { return entry(slot).meta; }
  Bytes packet(Slot slot) { return {entry(slot).bytes, entry(slot).size}; }
  std::size_t size() const { return allocated() - free_.size() - retired_.size(); }
  // The slots that have memory are those below this number.
  std::size_t allocated() const { return chunks_.size() * kChunk; }

 private:
  static constexpr std::size_t kChunk = 64;
  struct Entry {
    Meta meta;
    std::uint16_t size = 0;
    std::byte bytes[kBytesMax];
  };

  Entry& entry(Slot slot) { return chunks_[slot / kChunk][slot % kChunk]; }
  bool grow() {
    if (allocated() >= slots_max_) return false;
    const auto first = static_cast<Slot>(allocated());
    chunks_.push_back(std::make_unique_for_overwrite<Entry[]>(kChunk));
    free_.reserve(std::bit_ceil(allocated()));
    for (Slot i = kChunk; i-- > 0;) free_.push_back(first + i);
    return true;
  }

  std::size_t slots_max_ = 0;  // a multiple of kChunk
  std::vector<std::unique_ptr<Entry[]>> chunks_;
  std::vector<Slot> free_;
  std::vector<Slot> retired_;  // empty slots beyond the limit
};

}  // namespace ginnel::tunnel_arq

#include "proto/kcp/payloads.h"

#include <algorithm>

#include "proto/kcp/copy.h"

namespace ginnel::kcp {
namespace {

// A new block is about this part of what is held.
constexpr std::size_t kBlockPart = 8;
constexpr std::size_t kBlockBytesMax = 64 << 10;

// A large payload takes whole cache lines.
std::size_t room_for(std::size_t size) {
  return size < Buffer::kLargeBytes ? size : (size + kLineBytes - 1) / kLineBytes * kLineBytes;
}

}  // namespace

Payloads::Payload Payloads::add(ConstBytes bytes) {
  if (bytes.empty()) return {};
  const std::size_t size = room_for(bytes.size());
  if (blocks_.empty() || blocks_.front().filled + size > blocks_.front().buffer.size())
    open_block(size);
  Block& block = blocks_.front();
  const Bytes room = block.buffer.bytes().subspan(block.filled);
  block.filled += static_cast<std::uint32_t>(size);
  ++block.payloads;
  bytes_ += bytes.size();
  copy_into_window(bytes, room, room.subspan(std::min(kPrefetchAhead * size, room.size())), bytes_);
  return {room.first(bytes.size()), blocks_.begin()};
}

void Payloads::open_block(std::size_t bytes_min) {
  const bool is_wasteful = block_bytes_ > bytes_ + bytes_ / 2;
  if (spare_.empty()) {
    blocks_.emplace_front();
  } else {
    spare_bytes_ -= kNodeBytes + spare_.front().buffer.size();
    blocks_.splice(blocks_.begin(), spare_, spare_.begin());
  }
  Block& block = blocks_.front();
  block.filled = 0;
  const std::size_t has = block.buffer.size();
  const std::size_t wanted = is_wasteful ? 0 : std::min(bytes_ / kBlockPart, kBlockBytesMax);
  if (has < std::max(bytes_min, wanted / 2) || (is_wasteful && has > bytes_min))
    block.buffer = Buffer(std::max(wanted, bytes_min));
  block_bytes_ += block.buffer.size();
}

void Payloads::remove(const Payload& payload, std::size_t spare_bytes_max) {
  if (payload.bytes.empty()) return;
  bytes_ -= payload.bytes.size();
  if (--payload.block->payloads > 0) return;
  block_bytes_ -= payload.block->buffer.size();
  const std::size_t cost = kNodeBytes + payload.block->buffer.size();
  if (spare_bytes_ + cost > spare_bytes_max) return void(blocks_.erase(payload.block));
  spare_bytes_ += cost;
  spare_.splice(spare_.begin(), blocks_, payload.block);
}

}  // namespace ginnel::kcp

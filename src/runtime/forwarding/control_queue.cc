#include "runtime/forwarding/control_queue.h"

#include <algorithm>
#include <new>
#include <type_traits>
#include <utility>

namespace ginnel::forwarding {

// The header of a pooled buffer. Items follow it, each a ControlItem and then its bytes.
struct alignas(ControlItem) ControlQueue::Buffer {
  Buffer* next = nullptr;
  std::size_t taken = sizeof(Buffer);      // offset up to which take() has returned the items
  std::size_t committed = sizeof(Buffer);  // offset up to which it may
  bool is_open = false;                    // the producer is writing beyond `committed`

  std::byte* memory() { return reinterpret_cast<std::byte*>(this); }
};

namespace {

static_assert(std::is_trivially_destructible_v<ControlItem>);

constexpr std::size_t record_size(std::size_t item_bytes) {
  constexpr std::size_t kAlignment = alignof(ControlItem);
  return sizeof(ControlItem) + (item_bytes + kAlignment - 1) / kAlignment * kAlignment;
}

constexpr bool record_fits(std::size_t offset, std::size_t record_bytes) {
  return offset + record_bytes <= BufferPool::kBufferBytes;
}

}  // namespace

// --- The forwarding threads

std::optional<Bytes> ControlQueue::Producer::append(const ControlItem& item, std::size_t size) {
  const Placement placement = classify(item);
  const std::size_t record_bytes = record_size(size);
  const bool continues_run =
      open_subqueue_ == &placement.subqueue && record_fits(written_, record_bytes);
  if (size > kItemBytesMax || !(continues_run || open(placement, record_bytes))) {
    queue_.dropped_.fetch_add(1, std::memory_order_relaxed);
    return std::nullopt;
  }
  std::byte* const record = open_buffer_->memory() + written_;
  written_ += record_bytes;
  auto* const stored = new (record) ControlItem(item);
  stored->event.bytes = Bytes(record + sizeof(ControlItem), size);

  const Instant due = item.event.deferrable ? item.event.received_at + kWakeupDelayMax : Instant{};
  wake_at_ = std::min(wake_at_.value_or(due), due);
  return stored->bytes();
}

bool ControlQueue::Producer::push(const ControlItem& item, ConstBytes bytes) {
  const auto stored = append(item, bytes.size());
  if (stored) dataplane::copy_bytes(bytes, *stored);
  return stored.has_value();
}

void ControlQueue::Producer::flush(Instant now) {
  if (open_buffer_ != nullptr) {
    const std::lock_guard lock(queue_.mutex_);
    commit();
  }
  if (!wake_at_ || now < *wake_at_) return;
  queue_.wakeup_.notify();
  wake_at_.reset();
}

ControlQueue::Producer::Placement ControlQueue::Producer::classify(const ControlItem& item) {
  const std::size_t peer = item.event.peer.value();
  Subqueue& of_peer = peers_[peer % kPeerSubqueues];
  switch (item.kind) {
    case ControlItem::Kind::kReceived: break;
    case ControlItem::Kind::kTunPacket: {
      constexpr std::size_t kStride = kFlowSubqueues / kFlowSubqueuesPerPeer;
      return {flows_[(peer + kStride * (item.flow % kFlowSubqueuesPerPeer)) % kFlowSubqueues]};
    }
    case ControlItem::Kind::kUnrouted:
    case ControlItem::Kind::kPortUnreachable: return {unverified_, kSharedSubqueueBuffersMax};
    case ControlItem::Kind::kSendFailed: return {notices_, kSharedSubqueueBuffersMax};
    case ControlItem::Kind::kDeviceGone: return {.subqueue = notices_, .may_use_reserve = true};
  }
  using EventKind = dataplane::RxEvent::Kind;
  switch (item.event.kind) {
    case EventKind::kFrames: return {of_peer};
    // A key confirmation is reported only once, and must precede the frames under that key.
    case EventKind::kSessionUpdate: return {.subqueue = of_peer, .may_use_reserve = true};
    case EventKind::kRelayed: {
      // The address of a relayed route is the destination's index at the hub.
      const std::size_t destination = item.event.from.endpoint.address.bytes.back();
      return {relayed_[destination % kRelaySubqueues]};
    }
    case EventKind::kAdvice: return {notices_, kSharedSubqueueBuffersMax};
    // A data message must not overtake the handshake response that makes its index known.
    case EventKind::kDatagram:
    case EventKind::kUnknownIndex: break;
  }
  return {unverified_, kSharedSubqueueBuffersMax};
}

// Ends the current run, and starts one in a buffer that has space for the item.
bool ControlQueue::Producer::open(const Placement& placement, std::size_t record_bytes) {
  const std::lock_guard lock(queue_.mutex_);
  if (open_buffer_ != nullptr) commit();
  Subqueue& subqueue = placement.subqueue;
  if (subqueue.back == nullptr || !record_fits(subqueue.back->committed, record_bytes)) {
    if (subqueue.buffers >= placement.buffers_max) return false;
    if (!queue_.grow(subqueue, placement.may_use_reserve)) return false;
  }
  open_subqueue_ = &subqueue;
  open_buffer_ = subqueue.back;
  open_buffer_->is_open = true;
  written_ = open_buffer_->committed;
  return true;
}

// Requires the mutex and an open buffer.
void ControlQueue::Producer::commit() {
  open_buffer_->committed = written_;
  open_buffer_->is_open = false;
  open_buffer_ = nullptr;
  queue_.mark_ready(*std::exchange(open_subqueue_, nullptr));
}

// The number of busy peers is unknown, so fixed shares would be too small for a single one.
// Instead, the more a subqueue holds, the more it must leave free, as in base/fair_share.h.
bool ControlQueue::grow(Subqueue& subqueue, bool may_use_reserve) {
  const bool is_exempt = may_use_reserve || subqueue.buffers == 0;
  const std::size_t leave_if_exempt = subqueue.is_flow ? kReservedBuffers / 2 : 0;
  const std::size_t must_leave =
      is_exempt ? leave_if_exempt : kReservedBuffers + subqueue.buffers / 2;
  if (pool_.available() <= must_leave) return false;
  auto* const buffer = new (pool_.acquire()) Buffer;
  (subqueue.back == nullptr ? subqueue.front : subqueue.back->next) = buffer;
  subqueue.back = buffer;
  ++subqueue.buffers;
  return true;
}

void ControlQueue::mark_ready(Subqueue& subqueue) {
  if (std::exchange(subqueue.is_ready, true)) return;
  subqueue.next_ready = nullptr;
  ReadyList& list = subqueue.is_flow ? ready_flows_ : ready_others_;
  (list.first == nullptr ? list.first : list.last->next_ready) = &subqueue;
  list.last = &subqueue;
}

// --- The control thread

ControlQueue::ControlQueue(io::Wakeup wakeup) : wakeup_(std::move(wakeup)) {
  static_assert(record_fits(sizeof(Buffer), record_size(kItemBytesMax)));
  records_.reserve(kBatchBuffersMax);
  finished_.reserve(kBatchBuffersMax);
  batch_.reserve(kBatchBuffersMax * BufferPool::kBufferBytes / record_size(0));
}

std::span<const ControlItem* const> ControlQueue::take() {
  batch_.clear();
  if (!take_records()) {
    // Clear the wakeup before rechecking, so that a concurrent flush is not missed.
    wakeup_.acknowledge();
    if (!take_records()) return {};
    wakeup_.notify();  // more batches may follow
  }
  for (Bytes records : records_) {
    while (!records.empty()) {
      const auto* const item = std::launder(reinterpret_cast<const ControlItem*>(records.data()));
      batch_.push_back(item);
      records = records.subspan(record_size(item->bytes().size()));
    }
  }
  return batch_;
}

// Releases the previous batch, and fills `records_` from the subqueue whose turn it is.
bool ControlQueue::take_records() {
  const std::lock_guard lock(mutex_);
  for (Buffer* const buffer : finished_) pool_.release(buffer->memory());
  finished_.clear();
  records_.clear();
  const bool takes_flow =
      ready_others_.first == nullptr || (ready_flows_.first != nullptr && !last_took_flow_);
  ReadyList& list = takes_flow ? ready_flows_ : ready_others_;
  if (list.first == nullptr) return false;
  last_took_flow_ = takes_flow;
  Subqueue& subqueue = *std::exchange(list.first, list.first->next_ready);
  subqueue.is_ready = false;
  while (subqueue.front != nullptr && subqueue.front->taken < subqueue.front->committed) {
    if (records_.size() == kBatchBuffersMax) {
      mark_ready(subqueue);
      break;
    }
    Buffer& buffer = *subqueue.front;
    records_.emplace_back(buffer.memory() + buffer.taken, buffer.committed - buffer.taken);
    buffer.taken = buffer.committed;
    // The producer is adding an item to an open buffer, so a later batch will finish it.
    if (buffer.is_open) break;
    finished_.push_back(&buffer);
    subqueue.front = buffer.next;
    if (--subqueue.buffers == 0) subqueue.back = nullptr;
  }
  return true;
}

void ControlQueue::trim() {
  const std::lock_guard lock(mutex_);
  pool_.trim();
}

std::size_t ControlQueue::resident_bytes() const {
  const std::lock_guard lock(mutex_);
  return pool_.resident_bytes();
}

}  // namespace ginnel::forwarding

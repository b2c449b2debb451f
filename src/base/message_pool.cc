#include "base/message_pool.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace ginnel {
namespace {

bool is_pooled_size(std::size_t bytes) {
  return bytes >= MessagePool::kBufferBytesMin && bytes <= MessagePool::kBufferBytesMax;
}

// With sixteen capacities per power of two, messages of similar sizes share their buffers.
std::size_t pooled_capacity(std::size_t bytes) {
  const std::size_t step = std::bit_floor(bytes) / 16;
  return (bytes + step - 1) / step * step;
}

}  // namespace

ByteVector MessagePool::take(std::size_t bytes) {
  ByteVector out;
  if (!is_pooled_size(bytes)) {
    out.reserve(bytes);
    return out;
  }
  was_used_ = true;
  if (try_lock()) {
    // The buffer that returned last is the most likely to be in the CPU's cache.
    const auto found = std::find_if(buffers_.rbegin(), buffers_.rend(), [&](const auto& buffer) {
      return buffer.capacity() >= bytes && buffer.capacity() <= bytes + bytes / 8;
    });
    if (found != buffers_.rend()) {
      out = std::move(*found);
      buffers_.erase(std::next(found).base());
      pooled_bytes_ -= out.capacity();
    }
    unlock();
  }
  if (out.capacity() == 0) out.reserve(pooled_capacity(bytes));
  return out;
}

std::shared_ptr<ByteVector> MessagePool::share(ByteVector buffer) {
  if (!is_pooled_size(buffer.capacity())) return std::make_shared<ByteVector>(std::move(buffer));
  struct Loan {
    ~Loan() {
      if (const auto owner = pool.lock()) owner->put(std::move(buffer));
    }
    std::weak_ptr<MessagePool> pool;
    ByteVector buffer;
  };
  const auto loan = std::make_shared<Loan>();
  loan->pool = weak_from_this();
  loan->buffer = std::move(buffer);
  return {loan, &loan->buffer};
}

std::shared_ptr<ByteVector> MessagePool::copy(ConstBytes bytes) {
  ByteVector buffer = take(bytes.size());
  buffer.assign(bytes.begin(), bytes.end());
  return share(std::move(buffer));
}

void MessagePool::put(ByteVector buffer) {
  if (!is_pooled_size(buffer.capacity()) || !try_lock()) return;
  if (is_active()) {
    buffer.clear();
    pooled_bytes_ += buffer.capacity();
    buffers_.push_back(std::move(buffer));
    auto kept = buffers_.begin();
    for (; pooled_bytes_ > kPooledBytesMax; ++kept) pooled_bytes_ -= kept->capacity();
    buffers_.erase(buffers_.begin(), kept);
  }
  unlock();
}

void MessagePool::trim(Instant now) {
  if (was_used_) {
    expires_at_ = now + kIdleTimeout;
    was_used_ = false;
  }
  if (const auto due = next_timeout(); !due || now < *due) return;
  if (!try_lock()) {
    expires_at_ = now + kIdleTimeout;
    return;
  }
  const std::vector<ByteVector> freed = std::exchange(buffers_, {});
  pooled_bytes_ = 0;
  expires_at_ = Instant{};
  unlock();
}

std::optional<Instant> MessagePool::next_timeout() const {
  const Instant at = expires_at_;
  return at == Instant{} ? std::nullopt : std::optional(at);
}

}  // namespace ginnel

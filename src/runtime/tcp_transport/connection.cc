#include "runtime/tcp_transport/connection.h"

#include <algorithm>

namespace ginnel::tcp_transport {
namespace {

// Maximum unsent bytes in the kernel, and likewise in `out_`. Kept small because data in either
// place can no longer be dropped or prioritized.
constexpr std::size_t kUnsentBytes = 32 << 10;
// Abort if the remote end accepts no data for this long.
constexpr Nanoseconds kUserTimeout = 10s;

}  // namespace

Connection::Connection(MaybeTlsStream stream)
    : stream_(std::move(stream)), queue_(stream_.tcp().progress().min_rtt) {
  tcp().limit_unsent(kUnsentBytes);
  tcp().set_user_timeout(kUserTimeout);
  tcp().reset_on_close();
  // Link repair does not run over TCP, and CUBIC takes every random loss for congestion.
  tcp().use_bbr();
}

void Connection::refill_output(Instant now) {
  out_.clear();
  written_ = 0;
  while (out_.size() < kUnsentBytes && queue_.pop(now, out_)) {
  }
  if (out_.empty()) out_.shrink_to_fit();  // a hub has many idle connections
}

// Writes a bounded amount per call, so that other connections get their turn.
void Connection::write(Instant now) {
  constexpr int kWritesMax = 32;
  for (int writes = 0; !is_broken_; ++writes) {
    if (written_ == out_.size()) refill_output(now);
    if (out_.empty() || writes == kWritesMax) return;
    const auto [status, size] = stream_.write(ConstBytes(out_).subspan(written_));
    if (status == MaybeTlsStream::Status::kWouldBlock) return;
    is_broken_ = status != MaybeTlsStream::Status::kOk;
    written_ += size;
  }
}

Bytes Connection::read(Bytes buffer) {
  constexpr int kReadsMax = 16;
  std::ranges::copy(partial_, buffer.begin());
  std::size_t filled = partial_.size();
  for (int reads = 0; reads < kReadsMax && buffer.size() - filled >= MaybeTlsStream::kReadBytesMin;
       ++reads) {
    const auto [status, size] = stream_.read(buffer.subspan(filled));
    filled += size;
    if (status == MaybeTlsStream::Status::kOk) continue;
    is_broken_ = is_broken_ || status != MaybeTlsStream::Status::kWouldBlock;
    break;
  }
  Bytes rest = buffer.first(filled);
  while (const auto record = tcp_fallback::take_record(rest)) {
    if (record->is_valid()) continue;
    is_broken_ = true;
    return {};
  }
  partial_ = to_vector(rest);
  return buffer.first(filled - rest.size());
}

}  // namespace ginnel::tcp_transport

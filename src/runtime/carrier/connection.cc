#include "runtime/carrier/connection.h"

#include <algorithm>

namespace ginnel::carrier {
namespace {

// So much may wait in the kernel, and as much in `out_`. Nothing can be dropped or overtaken there.
constexpr std::size_t kUnsentBytes = 32 << 10;
// A connection ends if its other end takes nothing for this long.
constexpr Nanoseconds kDeafFor = 10s;
constexpr std::array<std::byte, kUnsentBytes> kFiller{};

}  // namespace

Connection::Connection(Stream stream)
    : stream_(std::move(stream)), queue_(stream_.tcp().progress().round_trip) {
  tcp().limit_unsent(kUnsentBytes);
  tcp().give_up_after(kDeafFor);
  tcp().reset_on_close();
}

// Reno yields to each loss. So filler takes next to nothing from a link that is just lossy, where
// UDP with repair is the better way.
void Connection::fill(std::size_t bytes, Instant until) {
  if (bytes == 0 || filler_ > 0) return;
  congestion_control_ = tcp().swap_congestion_control("reno");
  filler_ = bytes;
  filler_until_ = until;
}

void Connection::gather_filler(Instant now) {
  if (now < filler_until_) {
    const std::size_t size = std::min(filler_, kFiller.size());
    transport::write_record(ConstBytes(kFiller).first(size), 0, out_);
    filler_ -= size;
    if (filler_ > 0) return;
    transport::write_record({}, 0, out_);
  }
  filler_ = 0;
  (void)tcp().swap_congestion_control(congestion_control_);
}

void Connection::gather(Instant now) {
  out_.clear();
  written_ = 0;
  while (out_.size() < kUnsentBytes && queue_.pop(now, out_)) {
  }
  if (out_.empty() && filler_ > 0) gather_filler(now);
  if (out_.empty()) out_.shrink_to_fit();  // a hub has many idle connections
}

// One call writes only so much: its thread has other connections, too.
void Connection::write(Instant now) {
  constexpr int kWritesMax = 32;
  for (int writes = 0; !is_broken_; ++writes) {
    if (written_ == out_.size()) gather(now);
    if (out_.empty() || writes == kWritesMax) return;
    const auto [status, size] = stream_.write(ConstBytes(out_).subspan(written_));
    if (status == Stream::Status::kWait) return;
    is_broken_ = status != Stream::Status::kOk;
    written_ += size;
  }
}

Bytes Connection::read(Bytes room) {
  constexpr int kReadsMax = 16;
  std::ranges::copy(partial_, room.begin());
  std::size_t filled = partial_.size();
  for (int reads = 0; reads < kReadsMax && room.size() - filled >= Stream::kReadBytesLeast;
       ++reads) {
    const auto [status, size] = stream_.read(room.subspan(filled));
    filled += size;
    if (status == Stream::Status::kOk) continue;
    is_broken_ = is_broken_ || status != Stream::Status::kWait;
    break;
  }
  Bytes rest = room.first(filled);
  while (const auto record = transport::take_record(rest)) {
    if (record->is_valid()) continue;
    is_broken_ = true;
    return {};
  }
  partial_ = to_vector(rest);
  return room.first(filled - rest.size());
}

}  // namespace ginnel::carrier

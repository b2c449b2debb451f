#include "daemon/gateway/splice.h"

#include "base/assert.h"
#include "base/writer.h"

namespace ginnel::gateway {
namespace {

// After this many buffers, other connections get their turn.
constexpr int kCopiesPerTurn = 8;
// The kernel does not signal when all data has been acknowledged.
constexpr Nanoseconds kDrainPollInterval = 20ms;

}  // namespace

Splice::Direction::Direction(Connection& source, Connection& target, ConstBytes pending,
                             Framing framing)
    : source_(source), target_(target), framing_(framing), pending_(buffer_.get(), pending.size()) {
  GINNEL_ASSERT(pending.size() <= kBufferBytes);
  std::ranges::copy(pending, buffer_.get());
}

Connection::IoResult Splice::Direction::fill_buffer() {
  using Status = Connection::Status;
  constexpr std::size_t kPrefixBytes = sizeof(std::uint32_t);
  const Bytes buffer(buffer_.get(), kBufferBytes);
  if (framing_ == Framing::kNone) return source_.read(buffer);
  if (has_last_frame_) return {Status::kEof};
  const auto [status, size] = source_.read(buffer.subspan(kPrefixBytes));
  if (status != Status::kOk && status != Status::kEof) return {status};
  has_last_frame_ = status == Status::kEof;
  Writer(buffer).u32be(static_cast<std::uint32_t>(size));
  return {Status::kOk, kPrefixBytes + size};
}

bool Splice::Direction::copy() {
  using Status = Connection::Status;
  if (has_ended_ || source_.is_connecting() || target_.is_connecting()) return false;
  if (pending_.empty()) {
    const auto [status, size] = fill_buffer();
    if (status == Status::kWouldBlock) return false;
    if (status == Status::kEof) target_.shutdown_write();
    has_ended_ = status != Status::kOk;
    if (has_ended_) return true;
    pending_ = {buffer_.get(), size};
  }
  const std::size_t written = target_.write(pending_).size;
  pending_ = pending_.subspan(written);
  return written > 0;
}

bool Splice::Direction::is_drained() const {
  return target_.error() != 0 || (has_ended_ && !target_.has_unacknowledged());
}

Splice::Splice(std::unique_ptr<Connection> client, std::unique_ptr<Connection> server,
               ConstBytes early_data, Framing framing)
    : client_(std::move(client)),
      server_(std::move(server)),
      upload_(*client_, *server_, early_data, Framing::kNone),
      download_(*server_, *client_, {}, framing) {}

bool Splice::advance(Instant now) {
  for (int copies = 1;; ++copies) {
    const bool uploaded = upload_.copy(), downloaded = download_.copy();
    if (!uploaded && !downloaded) break;
    last_progress_ = now;
    next_timeout_ = now;
    if (copies == kCopiesPerTurn) return true;
  }
  if (client_->error() != 0 || server_->error() != 0) {
    if (!std::exchange(has_failed_, true)) last_progress_ = now;
    next_timeout_ = now + kDrainPollInterval;
    return !(upload_.is_drained() && download_.is_drained()) &&
           now < last_progress_ + kDrainTimeout;
  }
  if (upload_.has_ended() != download_.has_ended()) {
    next_timeout_ = last_progress_ + kHalfClosedTimeout;
    return now < *next_timeout_;
  }
  next_timeout_.reset();
  return !upload_.has_ended();
}

}  // namespace ginnel::gateway

#include "bridge/splice.h"

#include <array>

#include "base/assert.h"
#include "base/writer.h"

namespace ginnel::bridge {
namespace {

// After this many buffers, other connections get their turn.
constexpr int kCopiesPerTurn = 8;
// The kernel does not signal when all data has been acknowledged.
constexpr Nanoseconds kDrainPollIntervalMin = 2ms;
constexpr Nanoseconds kDrainPollIntervalMax = 1s;

}  // namespace

Splice::Direction::Direction(Connection& source, Connection& target, ConstBytes pending,
                             Framing framing)
    : source_(source),
      target_(target),
      framing_(framing),
      kept_(to_vector(pending)),
      pending_(kept_) {
  GINNEL_ASSERT(pending.size() <= 2 * kBufferBytes);
}

Connection::IoResult Splice::Direction::fill(Bytes buffer) {
  using Status = Connection::Status;
  constexpr std::size_t kPrefixBytes = sizeof(std::uint32_t);
  if (framing_ == Framing::kNone) return source_.read(buffer);
  if (has_last_frame_) return {Status::kEof};
  const auto [status, size] = source_.read(buffer.subspan(kPrefixBytes));
  if (status != Status::kOk && status != Status::kEof) return {status};
  has_last_frame_ = status == Status::kEof;
  Writer(buffer).u32be(static_cast<std::uint32_t>(size));
  return {Status::kOk, kPrefixBytes + size};
}

Splice::Step Splice::Direction::copy(Bytes buffer) {
  using Status = Connection::Status;
  if (has_ended_ || source_.is_connecting()) return Step::kBlocked;
  if (target_.is_connecting() && !target_.accepts_early_data()) return Step::kBlocked;
  if (pending_.empty()) {
    const auto [status, size] = fill(buffer);
    if (status == Status::kWouldBlock) return Step::kBlocked;
    if (status == Status::kEof) target_.shutdown_write();
    has_ended_ = status != Status::kOk;
    if (has_ended_) return Step::kCopied;
    pending_ = buffer.first(size);
  }
  const auto [status, written] = target_.write(pending_);
  // The source may not read the target's last data until it has finished writing.
  pending_ = status == Status::kFailed ? ConstBytes() : pending_.subspan(written);
  if (pending_.empty()) {
    kept_ = ByteVector();
  } else if (kept_.empty()) {
    kept_ = to_vector(pending_);
    pending_ = kept_;
  }
  if (status == Status::kFailed) return Step::kDiscarded;
  return written > 0 ? Step::kCopied : Step::kBlocked;
}

bool Splice::Direction::is_drained() const {
  return target_.error() != 0 || (has_ended_ && target_.unacknowledged() == 0);
}

Splice::Splice(std::unique_ptr<Connection> client, std::unique_ptr<Connection> server,
               ConstBytes early_data, Framing framing)
    : client_(std::move(client)),
      server_(std::move(server)),
      upload_(*client_, *server_, early_data, Framing::kNone),
      download_(*server_, *client_, {}, framing) {}

void Splice::use_small_buffers() {
  buffer_bytes_ = kSmallBufferBytes;
  client_->limit_unsent(kSmallBufferBytes);
  server_->limit_unsent(kSmallBufferBytes);
}

bool Splice::advance(Instant now) {
  // Data passes through the stack, so that an idle connection holds no buffer.
  std::array<std::byte, kBufferBytes> storage;
  const Bytes buffer = Bytes(storage).first(buffer_bytes_);
  Step step = Step::kCopied;
  for (int copies = 0; copies < kCopiesPerTurn && step != Step::kBlocked; ++copies) {
    step = upload_.copy(buffer);
    step = std::max(step, download_.copy(buffer));
    if (step == Step::kCopied) last_progress_ = now;
  }
  const bool is_open = check_ending(now);
  if (step != Step::kBlocked) next_timeout_ = now;
  return is_open;
}

// Sets the next timeout, or returns false.
bool Splice::check_ending(Instant now) {
  if (client_->error() != 0 || server_->error() != 0) {
    if (!std::exchange(has_failed_, true)) last_progress_ = now;
    const Connection& failed = client_->error() != 0 ? *client_ : *server_;
    if (drain(now, failed.has_complete_input() ? kHalfClosedTimeout : kDrainTimeout)) return true;
    client_->reset_on_close();
    server_->reset_on_close();
    return false;
  }
  if (upload_.has_ended() && download_.has_ended()) return drain(now, kHalfClosedTimeout);
  next_timeout_.reset();
  if (upload_.has_ended() || download_.has_ended())
    next_timeout_ = last_progress_ + kHalfClosedTimeout;
  return !next_timeout_ || now < *next_timeout_;
}

// Returns false once all data has been delivered, or has been stuck for `timeout`.
bool Splice::drain(Instant now, Nanoseconds timeout) {
  const std::size_t unacknowledged = client_->unacknowledged() + server_->unacknowledged();
  if (std::exchange(unacknowledged_, unacknowledged) > unacknowledged) last_progress_ = now;
  const Nanoseconds stalled = now - last_progress_;
  next_timeout_ = now + std::clamp(stalled, kDrainPollIntervalMin, kDrainPollIntervalMax);
  return !(upload_.is_drained() && download_.is_drained()) && stalled < timeout;
}

}  // namespace ginnel::bridge

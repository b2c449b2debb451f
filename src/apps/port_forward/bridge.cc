#include "apps/port_forward/bridge.h"

#include <atomic>
#include <cerrno>

#include "io/clock.h"

namespace ginnel::apps {
namespace {

using namespace std::chrono_literals;

// How often to check for errors on a side that is not being read.
constexpr Nanoseconds kErrorPollInterval = 1s;
constexpr Nanoseconds kDrainPollInterval = 50ms;
// After a failure, the surviving side is reset if it stalls for this long.
constexpr Nanoseconds kDrainTimeout = 10s;

}  // namespace

Bridge::~Bridge() {
  loop_.remove(alarm_);
  if (watched_) loop_.unwatch(tcp_.fd());
}

void Bridge::start(OnClosed on_closed) {
  on_closed_ = std::move(on_closed);
  tcp_.reset_on_close();  // also takes effect if this process is killed
  watch_stream();
  pump();
}

// Unwatches the descriptor when there is no interest, or a hangup would wake the loop continuously.
void Bridge::update_interest() {
  const io::Interest interest{.read = !out_.source_closed && out_.empty(), .write = tcp_full_};
  if (!interest.read || tcp_full_ || is_broken())
    loop_.set_if_earlier(alarm_,
                         io::now() + (is_broken() ? kDrainPollInterval : kErrorPollInterval));
  const bool watched = std::exchange(watched_, interest.read || interest.write);
  if (!watched_) return loop_.unwatch(tcp_.fd());
  if (watched) return loop_.set_interest(tcp_.fd(), interest);
  watched_ = loop_
                 .watch(tcp_.fd(), interest,
                        [this](io::Ready ready) {
                          if (ready.write) tcp_full_ = false;
                          pump();
                        })
                 .has_value();
  if (!watched_) close(true);
}

// The callbacks hold a weak pointer to avoid a cycle. It is locked only on the loop thread, so the
// bridge is always destroyed there.
void Bridge::watch_stream() {
  const auto scheduled = std::make_shared<std::atomic<bool>>(false);
  const auto schedule = [weak = weak_from_this(), scheduled, &tasks = tasks_] {
    if (weak.expired() || scheduled->exchange(true)) return;
    tasks.post([weak, scheduled] {
      *scheduled = false;
      if (const auto bridge = weak.lock()) bridge->pump();
    });
  };
  stream_.on_readable(schedule);
  stream_.on_writable(schedule);
}

// Transfers data until both directions block, then updates the poll interest.
void Bridge::pump() {
  if (!on_closed_) return;
  pump_out();
  pump_in();
  // After EOF, only a write can detect a reset.
  if (in_.finished && !out_.finished) {
    if (const auto probe = stream_.write({}); !probe) fail_stream(probe.error());
  }
  if ((tcp_broken_ && stream_broken_) || (is_broken() && has_drained())) return close(true);
  if (out_.finished && in_.finished && !is_broken()) return linger();
  update_interest();
}

// No event signals an empty send queue, so poll for it.
void Bridge::linger() {
  constexpr std::size_t kFinBytes = 1;
  if (tcp_.unacknowledged() <= kFinBytes) return close(false);
  tcp_.reset_on_close(false);
  linger_interval_ = std::min(2 * linger_interval_, kErrorPollInterval);
  loop_.set(alarm_, io::now() + linger_interval_);
  update_interest();
}

void Bridge::pump_out() {
  for (Step step = Step::kProgress; step == Step::kProgress && !out_.finished;)
    step = out_.empty() && !out_.source_closed ? read_tcp() : write_stream();
}

void Bridge::pump_in() {
  for (Step step = Step::kProgress; step == Step::kProgress && !in_.finished;)
    step = in_.empty() && !in_.source_closed ? read_stream() : write_tcp();
}

Bridge::Step Bridge::read_tcp() {
  using Status = io::TcpStream::Status;
  const auto got = tcp_.read(out_.writable());
  if (got.status == Status::kWouldBlock) return Step::kBlocked;
  if (got.status == Status::kFailed) fail_tcp(errno);
  out_.source_closed = got.status != Status::kOk;
  out_.close += got.size;
  return Step::kProgress;
}

Bridge::Step Bridge::write_stream() {
  if (out_.empty()) {
    out_.finished = true;
    if (out_.is_aborted) return Step::kProgress;
    if (const auto finished = stream_.finish(); !finished) fail_stream(finished.error());
    return Step::kProgress;
  }
  const auto sent = stream_.write(out_.readable());
  if (!sent && sent.error().code != Errc::kWouldBlock) fail_stream(sent.error());
  if (!sent) return Step::kBlocked;
  out_.consume(*sent);
  return Step::kProgress;
}

Bridge::Step Bridge::read_stream() {
  const auto got = stream_.read(in_.writable());
  if (!got && got.error().code == Errc::kWouldBlock) return Step::kBlocked;
  if (!got) fail_stream(got.error());
  in_.is_aborted = !got;
  if (got) in_.close += *got;
  in_.source_closed = in_.empty();
  return Step::kProgress;
}

Bridge::Step Bridge::write_tcp() {
  using Status = io::TcpStream::Status;
  if (in_.empty()) {
    in_.finished = true;
    if (!in_.is_aborted) tcp_.shutdown_write();
    return Step::kProgress;
  }
  const auto sent = tcp_.write(in_.readable());
  tcp_full_ = sent.status == Status::kWouldBlock;
  if (tcp_full_) return Step::kBlocked;
  if (sent.status != Status::kOk) fail_tcp(errno);
  // If the TCP peer has fully closed, the write above triggers a reset, so check for that error.
  if (const int error = out_.source_closed ? tcp_.take_error() : 0) fail_tcp(error);
  // Discard data for a failed connection: the sender may not read until it has finished writing.
  in_.consume(tcp_broken_ ? in_.readable().size() : sent.size);
  return Step::kProgress;
}

// The kernel reports the error only once; later reads look like a clean EOF. EPIPE means that a FIN
// preceded the reset.
void Bridge::fail_tcp(int error) {
  if (!std::exchange(tcp_broken_, true)) out_.is_aborted = !out_.source_closed && error != EPIPE;
}

void Bridge::fail_stream(const Error& error) {
  if (!is_broken()) stream_error_ = error;
  stream_broken_ = true;
}

void Bridge::poll_errors() {
  if (const int error = tcp_.take_error()) fail_tcp(error);
  if (out_.finished && in_.finished && !is_broken()) return linger();
  // The stream is not read while TCP is blocked, so probe for a reset with an empty write.
  if (const auto probe = stream_.write({}); !probe && probe.error().code != Errc::kClosed)
    fail_stream(probe.error());
  pump();
}

// Returns true once the surviving side has acknowledged all data or has stalled.
bool Bridge::has_drained() {
  const Direction& direction = tcp_broken_ ? out_ : in_;
  const std::size_t unacked = tcp_broken_ ? stream_.unacknowledged() : tcp_.unacknowledged();
  const std::uint64_t drained =
      direction.written - std::min<std::uint64_t>(unacked, direction.written);
  if (std::exchange(drained_, drained) != drained) drained_at_ = io::now();
  return (direction.finished && unacked == 0) || io::now() - drained_at_ >= kDrainTimeout;
}

void Bridge::close(bool broken) {
  if (watched_) loop_.unwatch(tcp_.fd());
  watched_ = false;
  loop_.set(alarm_, std::nullopt);
  tcp_.reset_on_close(broken);
  if (broken) stream_.reset();
  stream_.on_readable({});
  stream_.on_writable({});
  // The owner destroys this bridge, so it is told only after the current call has returned.
  if (on_closed_) tasks_.post(std::bind_front(std::exchange(on_closed_, nullptr), stream_error_));
}

}  // namespace ginnel::apps

#include "cli/forward/bridge.h"

#include <atomic>
#include <cerrno>

#include "io/clock.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

// An end that we do not read is asked so often if it has broken.
constexpr Nanoseconds kBreakLookEach = 1s;
constexpr Nanoseconds kDrainLookEach = 50ms;
// After a break, the other end is reset if it takes nothing for so long.
constexpr Nanoseconds kDrainPatience = 10s;

}  // namespace

Bridge::~Bridge() {
  loop_.remove(alarm_);
  if (watched_) loop_.unwatch(tcp_.fd());
}

void Bridge::start(std::function<void()> ended) {
  ended_ = std::move(ended);
  tcp_.reset_on_close();  // also if this program is killed
  wait_for_stream();
  pump();
}

// A descriptor from which nothing is needed now is not watched, because the loop would report its
// end again and again.
void Bridge::watch() {
  const io::Interest wanted{.read = !out_.source_over && out_.empty(), .write = tcp_full_};
  if (!wanted.read || tcp_full_ || is_broken())
    loop_.set_at_latest(alarm_, io::now() + (is_broken() ? kDrainLookEach : kBreakLookEach));
  const bool watched = std::exchange(watched_, wanted.read || wanted.write);
  if (!watched_) return loop_.unwatch(tcp_.fd());
  if (watched) return loop_.set_interest(tcp_.fd(), wanted);
  watched_ = loop_
                 .watch(tcp_.fd(), wanted,
                        [this](io::Ready ready) {
                          if (ready.write) tcp_full_ = false;
                          const auto self = shared_from_this();  // pump() may destroy this bridge
                          pump();
                        })
                 .has_value();
  if (!watched_) end(true);
}

// The handlers hold only a weak pointer. The stream lives as long as its handlers do, so a strong
// one would keep the bridge and the stream alive for ever. Only the loop's thread locks it, so
// only that one destroys the bridge.
void Bridge::wait_for_stream() {
  const auto told = std::make_shared<std::atomic<bool>>(false);  // a task waits in tasks_
  const auto tell = [weak = weak_from_this(), told, &tasks = tasks_] {
    if (weak.expired() || told->exchange(true)) return;
    tasks.put([weak, told] {
      *told = false;
      if (const auto bridge = weak.lock()) bridge->pump();
    });
  };
  stream_.on_readable(tell);
  stream_.on_writable(tell);
}

// Moves bytes in both directions until no more can move, then sets what the connection is watched
// for.
void Bridge::pump() {
  if (!ended_) return;
  pump_out();
  pump_in();
  // After the peer's end only a write tells of its reset.
  if (in_.over && !out_.over && !stream_.write({})) stream_broken_ = true;
  if ((tcp_broken_ && stream_broken_) || (is_broken() && has_drained())) return end(true);
  if (out_.over && in_.over && !is_broken()) return end(false);
  watch();
}

void Bridge::pump_out() {
  for (Step step = Step::kMoved; step == Step::kMoved && !out_.over;)
    step = out_.empty() && !out_.source_over ? read_tcp() : write_stream();
}

void Bridge::pump_in() {
  for (Step step = Step::kMoved; step == Step::kMoved && !in_.over;)
    step = in_.empty() && !in_.source_over ? read_stream() : write_tcp();
}

Bridge::Step Bridge::read_tcp() {
  using Status = io::TcpStream::Status;
  const auto got = tcp_.read(out_.room());
  if (got.status == Status::kWait) return Step::kWaits;
  if (got.status == Status::kFailed) break_tcp(errno);
  out_.source_over = got.status != Status::kOk;
  out_.end += got.size;
  return Step::kMoved;
}

Bridge::Step Bridge::write_stream() {
  if (out_.empty()) {
    out_.over = true;
    if (!out_.is_cut && !stream_.finish()) stream_broken_ = true;
    return Step::kMoved;
  }
  const auto took = stream_.write(out_.rest());
  if (!took && took.error().code != Errc::kWouldBlock) stream_broken_ = true;
  if (!took) return Step::kWaits;
  out_.took(*took);
  return Step::kMoved;
}

Bridge::Step Bridge::read_stream() {
  const auto got = stream_.read(in_.room());
  if (!got && got.error().code == Errc::kWouldBlock) return Step::kWaits;
  if (!got) stream_broken_ = in_.is_cut = true;
  if (got) in_.end += *got;
  in_.source_over = in_.empty();
  return Step::kMoved;
}

Bridge::Step Bridge::write_tcp() {
  using Status = io::TcpStream::Status;
  if (in_.empty()) {
    in_.over = true;
    if (!in_.is_cut) tcp_.shut_down();
    return Step::kMoved;
  }
  const auto took = tcp_.write(in_.rest());
  tcp_full_ = took.status == Status::kWait;
  if (tcp_full_) return Step::kWaits;
  if (took.status != Status::kOk) break_tcp(errno);
  // If its end was a close, it answers these bytes with a reset.
  if (const int error = out_.source_over ? tcp_.take_error() : 0) break_tcp(error);
  // Bytes for a broken connection are dropped: their sender may read only when it has written all.
  in_.took(tcp_broken_ ? in_.rest().size() : took.size);
  return Step::kMoved;
}

// The system tells the reason once; after that, a read shows a proper end in any case. EPIPE: there
// was one before the reset.
void Bridge::break_tcp(int error) {
  if (!std::exchange(tcp_broken_, true)) out_.is_cut = !out_.source_over && error != EPIPE;
}

void Bridge::look() {
  const auto self = shared_from_this();  // it may end
  if (const int error = tcp_.take_error()) break_tcp(error);
  // While the connection takes nothing we do not read the stream, so only a write tells of its
  // reset.
  if (const auto probe = stream_.write({}); !probe && probe.error().code != Errc::kClosed)
    stream_broken_ = true;
  pump();
}

// True: the end that is not broken has all that came before the break, or takes no more of it.
bool Bridge::has_drained() {
  const Way& way = tcp_broken_ ? out_ : in_;
  const std::size_t waiting = tcp_broken_ ? stream_.unacknowledged() : tcp_.unacknowledged();
  const std::uint64_t drained = way.written - std::min<std::uint64_t>(waiting, way.written);
  if (std::exchange(drained_, drained) != drained) drained_at_ = io::now();
  return (way.over && waiting == 0) || io::now() - drained_at_ >= kDrainPatience;
}

void Bridge::end(bool broken) {
  if (watched_) loop_.unwatch(tcp_.fd());
  watched_ = false;
  loop_.set(alarm_, std::nullopt);
  tcp_.reset_on_close(broken);
  if (broken) stream_.reset();
  stream_.on_readable({});
  stream_.on_writable({});
  if (const auto ended = std::exchange(ended_, nullptr)) ended();
}

}  // namespace ginnel::cli

#include "daemon/link_bench/tcp_load.h"

namespace ginnel::runtime::bench {

// What was not sent when the time is over is of no use, so it is dropped.
TcpLoad::TcpLoad(io::EventLoop& loop, io::TcpStream stream, Task task)
    : loop_(loop), stream_(std::move(stream)), task_(task), piece_(kPieceBytes) {
  stream_.reset_on_close();
  const io::Interest interest{.read = task == Task::kReceive, .write = task == Task::kSend};
  (void)loop_.watch(stream_.fd(), interest, [this](io::Ready) { move(); });
}

TcpLoad::~TcpLoad() { loop_.unwatch(stream_.fd()); }

std::uint64_t TcpLoad::bytes() const {
  return task_ == Task::kSend ? stream_.progress().arrived : received_;
}

void TcpLoad::move() {
  for (std::size_t moved = 0; moved < kTurnBytes;) {
    const auto done = task_ == Task::kSend ? stream_.write(piece_) : stream_.read(piece_);
    if (done.status == io::TcpStream::Status::kWait) return;
    if (done.status != io::TcpStream::Status::kOk) return loop_.unwatch(stream_.fd());
    moved += done.size;
    if (task_ == Task::kReceive) received_ += done.size;
  }
}

}  // namespace ginnel::runtime::bench

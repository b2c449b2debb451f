#include "daemon/link_bench/stream_load.h"

namespace ginnel::runtime::bench {

StreamLoad::StreamLoad(node::Streams& streams, const node::StreamId& id, Task task)
    : streams_(streams), id_(id), task_(task), piece_(kPieceBytes) {
  move();
}

std::uint64_t StreamLoad::bytes() const {
  return task_ == Task::kSend ? moved_ - streams_.unacknowledged(id_) : moved_;
}

void StreamLoad::move() {
  while (true) {
    const auto done =
        task_ == Task::kSend ? streams_.write(id_, piece_) : streams_.read(id_, piece_);
    if (!done || *done == 0) return;
    moved_ += *done;
  }
}

}  // namespace ginnel::runtime::bench

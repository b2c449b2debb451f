// A load over a stream of the node, where there is no TUN device for TCP.
#pragma once
#include "daemon/link_bench/load.h"
#include "node/messaging/streams.h"

namespace ginnel::runtime::bench {

class StreamLoad final : public Load {
 public:
  StreamLoad(node::Streams& streams, const node::StreamId& id, Task task);
  ~StreamLoad() override { streams_.release(id_); }
  StreamLoad(const StreamLoad&) = delete;
  StreamLoad& operator=(const StreamLoad&) = delete;

  std::uint64_t bytes() const override;
  const node::StreamId& id() const { return id_; }
  // Call it when the stream is readable or writable. It moves at most a window.
  void move();

 private:
  node::Streams& streams_;
  const node::StreamId id_;
  const Task task_;
  ByteVector piece_;  // nobody looks at what is in it
  std::uint64_t moved_ = 0;
};

}  // namespace ginnel::runtime::bench

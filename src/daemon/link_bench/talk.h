// The messages of a measurement (message.h) over a stream between the two nodes. Whoever has it may
// destroy it at any time; the other end then finds is_over().
#pragma once
#include "daemon/link_bench/message.h"
#include "node/messaging/streams.h"

namespace ginnel::runtime::bench {

class Talk {
 public:
  Talk(node::Streams& streams, const node::StreamId& id) : streams_(streams), id_(id) {}
  ~Talk() { streams_.release(id_); }
  Talk(const Talk&) = delete;
  Talk& operator=(const Talk&) = delete;

  const node::StreamId& id() const { return id_; }
  void say(const Message& message) { (void)streams_.write(id_, encode(message)); }
  // We say no more. The other end then ends it.
  void finish() { (void)streams_.finish(id_); }
  // The next message of the other node. nullopt: none came yet; StreamReadable follows.
  std::optional<Message> hear();
  // The other node has gone, or it says what we do not understand.
  bool is_over() const { return is_over_; }

 private:
  node::Streams& streams_;
  const node::StreamId id_;
  std::array<std::byte, Message::kBytes> heard_{};
  std::size_t heard_bytes_ = 0;
  bool is_over_ = false;
};

}  // namespace ginnel::runtime::bench

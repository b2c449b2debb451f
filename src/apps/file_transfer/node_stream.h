// Adapts ginnel::Stream to ByteStream. Use from one thread. The node must outlive it.
#pragma once
#include <ginnel/node.h>

#include <condition_variable>
#include <mutex>

#include "apps/file_transfer/byte_stream.h"

namespace ginnel::apps {

class NodeStream final : public ByteStream {
 public:
  // Errors: those of Node::open_stream, and kCancelled once `interrupted` returns true.
  static Result<std::unique_ptr<ByteStream>, Error> open(Node& node, const std::string& peer,
                                                         std::string_view channel,
                                                         Nanoseconds timeout,
                                                         const std::function<bool()>& interrupted);
  explicit NodeStream(Stream stream);

  Result<std::size_t, Error> write(ConstBytes bytes) override { return stream_.write(bytes); }
  Result<std::size_t, Error> read(Bytes buffer) override { return stream_.read(buffer); }
  // Waits briefly for the peer's EOF, since destroying the handle earlier would reset the stream.
  void finish() override;
  void reset() override { stream_.reset(); }
  void wait(Nanoseconds timeout) override;

 private:
  // Shared with the node's handlers, because they may run after this object is destroyed.
  struct Notifier {
    std::mutex mutex;
    std::condition_variable changed;
    bool signaled = false;  // since the last wait()
  };

  Stream stream_;
  const std::shared_ptr<Notifier> notifier_ = std::make_shared<Notifier>();
};

}  // namespace ginnel::apps

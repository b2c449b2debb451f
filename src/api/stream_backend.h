// The implementation behind a public Stream: in-process (NodeStream) or through the local daemon
// (ClientStream). Destroyed with the last Stream handle.
#pragma once
#include <ginnel/stream.h>

#include "api/listener.h"
#include "base/bytes.h"

namespace ginnel::api {

class StreamBackend {
 public:
  virtual ~StreamBackend();

  enum class Readiness : std::uint8_t { kReadable, kWritable };
  // Replaces the application's handler, which runs on the handler thread.
  void set_handler(Readiness readiness, std::function<void()> handler);

  virtual Id peer() const = 0;
  virtual std::string channel() const = 0;
  virtual Result<std::size_t, Error> write(ConstBytes data) = 0;
  virtual Result<std::size_t, Error> read(Bytes buffer) = 0;
  virtual Result<void, Error> finish() = 0;
  virtual void reset() = 0;
  // These handlers run on the I/O thread.
  virtual void on_readable(std::function<void()> handler) = 0;
  virtual void on_writable(std::function<void()> handler) = 0;
  virtual std::size_t unacknowledged() const = 0;
  // May return null once the node is gone.
  virtual std::shared_ptr<Executor> executor() const = 0;

 private:
  std::mutex handlers_mutex_;
  std::array<std::weak_ptr<Listener<>>, 2> handlers_;  // by Readiness
};

}  // namespace ginnel::api

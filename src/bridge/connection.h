// A non-blocking connection, of the kernel, the userspace stack or a Ginnel stream. Not
// thread-safe.
#pragma once
#include <functional>
#include <memory>

#include "io/tcp.h"

namespace ginnel::bridge {

/// Tells the owner of a connection to try again. It must only schedule that work, because it can be
/// called from within the TCP stack.
using Waker = std::function<void()>;

/// Destroying a connection before shutdown_write() resets it, so that the other end cannot mistake
/// truncated data for complete data.
class Connection {
 public:
  using Status = io::TcpStream::Status;
  using IoResult = io::TcpStream::IoResult;

  Connection() = default;
  Connection(const Connection&) = delete;
  virtual ~Connection() = default;

  /// `waker` is called when connecting ends, and when a call that would have blocked may succeed.
  void set_waker(Waker waker) { waker_ = std::move(waker); }

  /// Data that arrived before a failure can still be read.
  virtual IoResult read(Bytes out) = 0;
  virtual IoResult write(ConstBytes bytes) = 0;
  virtual void shutdown_write() = 0;
  /// Makes destruction reset the connection even after shutdown_write().
  virtual void reset_on_close() {}
  /// Lets the kernel buffer only about this much of what is written.
  virtual void limit_unsent(std::size_t) {}

  virtual bool is_connecting() const = 0;
  /// Whether write() and shutdown_write() work while it is connecting.
  virtual bool accepts_early_data() const { return false; }
  /// The errno value with which the connection failed, or 0.
  virtual int error() const = 0;
  /// Whether the kernel holds data or an end of file for read().
  virtual bool has_input() const { return false; }
  /// After a failure: whether the other end had finished, so that reading ends with kEof.
  virtual bool has_complete_input() const { return false; }
  /// In any unit.
  virtual std::size_t unacknowledged() const = 0;

 protected:
  void wake() const {
    if (waker_) waker_();
  }

 private:
  Waker waker_;
};

/// A connection that may still be connecting, or an errno value.
using DialResult = Result<std::unique_ptr<Connection>, int>;

}  // namespace ginnel::bridge

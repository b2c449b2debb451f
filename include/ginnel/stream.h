/// @file
/// A reliable, ordered, flow-controlled, bidirectional byte stream to a peer.
///
/// @code
///   auto stream = node.open_stream("bob", "logs", 5s).get().value();
///   stream.write(bytes);  // may be partial; on kWouldBlock, wait for on_writable
///   stream.finish();      // the peer sees end of stream after the last byte
/// @endcode
///
/// Stream is a shared handle with the same thread safety as Node. Destroying the last copy resets
/// the stream unless both directions are finished and fully read.
///
/// Streams survive path changes, roaming and hub outages. They fail if the peer restarts, leaves,
/// or is unresponsive for network.retain while data is pending. Handlers and their captures, which
/// may include the stream itself, stay alive until the stream ends.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/id.h>

#include <functional>
#include <memory>
#include <span>
#include <string>

namespace ginnel {

namespace api {
class StreamBackend;
}

/// A shared handle to a byte stream. See stream.h.
class GINNEL_EXPORT Stream {
 public:
  /// For internal use; call Node::open_stream().
  explicit Stream(std::shared_ptr<api::StreamBackend> impl);
  /// Creates another handle to the same stream.
  Stream(const Stream&);
  /// Move constructor.
  Stream(Stream&&) noexcept;
  /// Copy assignment.
  Stream& operator=(const Stream&);
  /// Move assignment.
  Stream& operator=(Stream&&) noexcept;
  ~Stream();

  /// Returns the remote node's Id.
  Id peer() const;
  /// Returns the channel on which the stream was opened.
  std::string channel() const;

  /// Writes without blocking and returns the number of bytes accepted (at least one). The send
  /// window is 1 MiB, or up to 4 MiB on high-RTT paths.
  ///
  /// Errors: kWouldBlock (wait for on_writable()), kClosed (finished or reset locally, or node
  /// closed), kCancelled (reset by the peer), kUnreachable (the peer restarted, left or timed out).
  Result<std::size_t, Error> write(std::span<const std::byte> data);
  /// Returns the number of bytes read, or 0 at end of stream.
  ///
  /// Errors: kWouldBlock (wait for on_readable()) and those of write().
  Result<std::size_t, Error> read(std::span<std::byte> buffer);
  /// Half-closes the stream. Written data is still delivered, and reading remains possible.
  ///
  /// Errors: those of write().
  Result<void, Error> finish();
  /// Aborts both directions. Data the peer has not yet read is discarded.
  void reset();

  /// Sets the readiness handler, replacing the previous one. It runs on the handler thread when the
  /// stream becomes readable after kWouldBlock, at end of stream and on error, or
  /// shortly after being set if the stream is already ready.
  void on_readable(std::function<void()> handler);
  /// Like on_readable(), for when the stream becomes writable.
  void on_writable(std::function<void()> handler);

  /// Returns true if called from a handler of the stream's node. The readiness handlers do not
  /// run until it returns.
  bool in_handler() const;

  /// Returns the number of written bytes not yet acknowledged by the peer's node.
  std::size_t unacknowledged() const;

 private:
  std::shared_ptr<api::StreamBackend> impl_;
};

}  // namespace ginnel

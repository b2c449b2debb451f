/// @file
/// A reliable, ordered, flow-controlled, bidirectional byte stream to a peer.
///
/// @code
///   auto stream = node.open_stream("bob", "logs", 5s).get().value();
///   stream.write(bytes);  // may be partial; on kWouldBlock, wait for on_writable
///   stream.finish();      // the peer sees end of stream after the last byte
/// @endcode
///
/// Stream is a shared handle with the same thread safety as Node. If the last copy is destroyed
/// after finish(), the written data is still delivered, and further writes by the peer fail.
/// Otherwise the stream is reset. Node::flush() and Node::close() wait for written data and report
/// its loss, whether or not a handle remains.
///
/// Streams survive path changes, roaming and outages. They fail if the peer restarts, leaves, or is
/// silent for 15 minutes. The data that this node has acknowledged stays readable, followed by the
/// end of stream if it is complete, and by the error otherwise. Handlers and their captures, which
/// may include the stream itself, stay alive until both directions have ended.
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
struct StreamHandle;
class StreamConnection;
}  // namespace api

/// A shared handle to a byte stream. See stream.h.
class GINNEL_EXPORT Stream {
 public:
  /// For internal use; call Node::open_stream().
  explicit Stream(std::shared_ptr<api::StreamHandle> impl);

  /// Returns the remote node's Id.
  Id peer() const;
  /// Returns the channel on which the stream was opened.
  std::string channel() const;

  /// Writes without blocking and returns the number of bytes accepted (at least one). An empty
  /// write only checks for an error.
  ///
  /// Errors: kWouldBlock (wait for on_writable()), kClosed (finished or reset locally, or node
  /// closed), kCancelled (reset or closed by the peer), kUnreachable (the peer restarted, left or
  /// timed out, or the daemon was lost), kDenied (the access rules changed), kLimit.
  Result<std::size_t, Error> write(std::span<const std::byte> data);
  /// Returns the number of bytes read, or 0 at end of stream.
  ///
  /// Errors: kWouldBlock (wait for on_readable()) and those of write().
  Result<std::size_t, Error> read(std::span<std::byte> buffer);
  /// Half-closes the stream. Written data is still delivered, and reading remains possible.
  ///
  /// Errors: those of write().
  Result<void, Error> finish();
  /// Aborts both directions. Unread and unacknowledged data is discarded.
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

  /// Returns the number of written bytes not yet acknowledged by the peer's node. It decreases in
  /// steps, and stops doing so if the stream fails. To wait for it, use Node::flush().
  std::size_t unacknowledged() const;

 private:
  friend api::StreamConnection;

  std::shared_ptr<api::StreamHandle> impl_;
};

}  // namespace ginnel

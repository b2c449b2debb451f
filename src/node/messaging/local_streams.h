// Streams with both ends on this node. Streams dispatches to this class for each StreamId that has
// `is_local`, and the methods behave like its own. No packet can refer to such an id.
//
// An end's `peer` is the node for which the other end stands. That need not be this node, because
// the daemon also connects local streams to TCP connections through the tunnel.
#pragma once
#include <deque>
#include <functional>

#include "node/core/outputs.h"
#include "node/messaging/stream.h"
#include "node/messaging/stream_quota.h"

namespace ginnel::node {

class LocalStreams {
 public:
  // Unread bytes in each direction.
  static constexpr std::size_t kWindowBytes = 2 * kStreamChunkBytes;

  // Each end counts in `quota` until it is released.
  LocalStreams(Outputs& out, StreamQuota& quota) : out_(out), quota_(quota) {}

  void add(const StreamId& opener, const StreamId& acceptor, const std::string& channel);
  Result<std::size_t, Error> write(const StreamId& id, ConstBytes data);
  Result<ByteVector, Error> take(const StreamId& id);
  Result<void, Error> finish(const StreamId& id);
  void stop_reading(const StreamId& id, std::uint64_t unread);
  void reset(const StreamId& id, std::uint64_t unread, const std::optional<Error>& reason);
  void release(const StreamId& id, std::uint64_t unread);
  // Releases an end that was never accepted. The other end fails with `reason`.
  void reject(const StreamId& id, const Error& reason);
  // Resets the streams for which `check` returns an error.
  void reset_if(
      const std::function<std::optional<Error>(const StreamId&, const std::string&)>& check);

  const StreamProgress& progress(const StreamId& id) const { return ends_.at(id); }
  bool is_terminated(const StreamId& id) const;

 private:
  struct End : StreamProgress {
    StreamId other;
    std::string channel;
    std::deque<ByteVector> unread;
    std::size_t unread_bytes = 0;
    std::uint64_t bytes_read = 0;
    std::uint64_t bytes_written = 0;
    bool has_fin = false;       // the end of file follows `unread`
    bool is_stopped = false;    // closed for reading
    bool is_finished = false;   // closed for writing
    bool notify_reader = true;  // emit StreamReadable on new data
  };

  End* find(const StreamId& id);
  void wake_reader(const StreamId& id, End& end);
  void fail(const StreamId& id, const Error& reason);

  Outputs& out_;
  StreamQuota& quota_;
  std::map<StreamId, End> ends_;
};

}  // namespace ginnel::node

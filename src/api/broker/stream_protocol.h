// The commands and notifications of byte streams (see protocol.h).
//
// Stream numbers are local to a connection. An outgoing stream has the number of the call that
// opened it, and the Broker numbers incoming ones. All counters are totals since the stream opened.
#pragma once
#include <ginnel/error.h>
#include <ginnel/socket.h>

#include <memory>
#include <optional>
#include <variant>

#include "base/bytes.h"

namespace ginnel::broker {

// How far a writer may be ahead of its node, and the node ahead of a reader.
inline constexpr std::size_t kStreamWindowBytes = std::size_t{1} << 20;
// The windows of a client shrink as its streams buffer more in one direction, so that stalled
// streams neither exhaust memory nor stop the others. From this amount on, they are smallest.
inline constexpr std::size_t kStreamBufferBytesMax = std::size_t{32} << 20;
inline constexpr std::size_t kReducedStreamWindowBytes = std::size_t{16} << 10;
inline constexpr std::size_t stream_window(std::size_t buffered_bytes) {
  if (buffered_bytes < 2 * kStreamWindowBytes) return kStreamWindowBytes;
  if (buffered_bytes < kStreamBufferBytesMax) return kStreamWindowBytes / 16;
  return kReducedStreamWindowBytes;
}

// See Call::Kind::kOpenStream. Further ones are ignored.
inline constexpr std::size_t kAvoidedListenersMax = 64;

// --- Commands

// Several listeners on a channel take turns; see StreamBroker::assign(). A listener on a port may
// be refused, which Call::Kind::kSync reports.
struct StreamListen {
  std::uint64_t listener = 0;
  std::string channel;
  bool is_active = true;
};
struct StreamWrite {
  static constexpr std::size_t kOverheadBytes = 128;

  std::uint64_t stream = 0;
  std::shared_ptr<const ByteVector> data;  // empty for the FIN

  std::size_t cost() const { return data->size() + kOverheadBytes; }
};
struct StreamConsumed {
  std::uint64_t stream = 0;
  std::uint64_t bytes_read = 0;
};
// The last command for a stream. Answered by StreamRemoved once the fate of its data is known.
struct StreamClose {
  std::uint64_t stream = 0;
  std::uint64_t bytes_read = 0;
  bool is_reset = false;  // implied unless the FIN was written
};
// For a pending kOpenStream; see node::Streams::offer_early_data(). Ignored once it has completed.
struct StreamEarlyData {
  std::uint64_t call = 0;
  std::uint64_t offset = 0;
  std::shared_ptr<const ByteVector> data;
};
using StreamCommand =
    std::variant<StreamListen, StreamWrite, StreamConsumed, StreamClose, StreamEarlyData>;

// --- Notifications

struct StreamAccepted {
  std::uint64_t stream = 0;
  std::uint64_t listener = 0;
  PeerIdentity peer;
  std::string address;  // the peer's overlay IPv4 address; empty if it is unknown
};
// The identity has changed since an incoming stream was accepted. Precedes further data.
struct StreamIdentity {
  std::uint64_t stream = 0;
  PeerIdentity peer;
};
struct StreamData {
  std::uint64_t stream = 0;
  ByteVector data = {};             // empty at the end
  std::optional<Error> error = {};  // the end is a truncation
};
// The state of the outgoing direction.
struct StreamStatus {
  std::uint64_t stream = 0;
  std::uint64_t credit = 0;                     // the cost of the writes that left the window
  std::uint64_t acknowledged = 0;               // bytes; the FIN counts as one
  std::optional<std::uint64_t> peer_read = {};  // set once the peer reads no more
  std::optional<Error> error = {};
};
struct StreamRemoved {
  std::uint64_t stream = 0;
};
// The index is the type on the socket, and type 0 is unassigned.
using StreamNotification = std::variant<std::monostate, StreamData, StreamStatus, StreamRemoved,
                                        StreamIdentity, StreamAccepted>;

}  // namespace ginnel::broker

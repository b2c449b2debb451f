// Per-stream state for Streams.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>

#include "node/channels/channels.h"
#include "node/core/events.h"

namespace ginnel::node {

// An established stream outlasts this much silence of its peer. Linux retransmits TCP about as
// long.
inline constexpr Nanoseconds kStreamSilenceMax = 15min;

// Shared fairly, so that an unresponsive target cannot starve the others.
inline constexpr std::size_t kPendingOpensMax = 1024;
// The early data of all pending opens. Further data waits until its stream is accepted.
inline constexpr std::size_t kEarlyBytesPerNodeMax = std::size_t{8} << 20;

// Unread data of failed streams. Data beyond this is dropped, so the reader gets the error sooner.
inline constexpr std::size_t kSalvagedBytesMax = std::size_t{96} << 20;
inline constexpr std::size_t kSalvagedBytesPerPeerMax = std::size_t{32} << 20;

// What has become of the data that was written to a stream.
struct StreamProgress {
  std::uint64_t acknowledged = 0;  // bytes; the FIN counts as one
  // Set once the peer's application reads no more: the bytes that it is known to have read.
  std::optional<std::uint64_t> peer_read;
  std::optional<Error> error;  // both directions have failed; implies `peer_read`
};

// A stream that is open or waiting to be accepted by either side.
struct Stream : StreamProgress {
  explicit Stream(std::string name) : channel(std::move(name)) {}

  std::string channel;
  ByteVector salvaged;          // the data that was unread at a failure; see kSalvagedBytesMax
  std::size_t read_offset = 0;  // into `salvaged`
  std::uint64_t bytes_read = 0;
  std::uint64_t bytes_written = 0;
  bool eof = false;           // the peer's FIN follows `salvaged`
  bool stopped = false;       // closed for reading
  bool finished = false;      // closed for writing
  bool fin_pending = false;   // the FIN is waiting for window space
  bool released = false;      // kept only until the FIN is acknowledged
  bool notify_reader = true;  // emit StreamReadable on new data

  bool is_terminated() const { return error || (eof && finished); }
  // Whether anything is still expected from the peer.
  bool is_open() const { return !error && !(peer_read && (eof || stopped)); }
  bool is_sending() const { return !peer_read && acknowledged <= bytes_written; }
};

template <class Entry>
auto entries_for_peer(const std::map<StreamId, Entry>& entries, const Id& peer) {
  struct Range {
    typename std::map<StreamId, Entry>::const_iterator first, last;
    auto begin() const { return first; }
    auto end() const { return last; }
  };
  return Range{entries.lower_bound({peer, false, 0}),
               entries.upper_bound({peer, true, UINT64_MAX})};
}

// The progress of an open to kAnyAlias. No data precedes the acceptance of a stream, so it is
// always safe to try another listener.
struct ListenerSearch {
  std::set<Id> avoided;  // by the caller; chosen only if there is no other
  std::optional<Id> choice{};
  Instant chosen_at{};
  Instant review_at{};
  std::map<Id, int> timeouts{};
  std::set<Id> rejected_by{};
  std::optional<Error> rejection{};  // the latest
};

struct PendingOpen {
  std::string peer_text;
  std::string channel;
  Instant deadline;
  Instant resolve_deadline;    // fail if the name is still unknown
  std::optional<StreamId> id;  // set once the request is sent
  std::optional<ListenerSearch> search{};
  std::optional<Id> peer{};  // of the latest attempt
  ByteVector early_data{};   // kept for another attempt, in case this one is rejected
};

}  // namespace ginnel::node

// The commands and notifications between a Client and the Broker. Inside one process they are
// passed as values. On the daemon's socket, each is one frame (docs/reference/local-api.md):
//
//   0  length u32le (of the rest)    4  type u8 (index in the variant)    5  fields, in order
//
// The client chooses each `call`, which the matching notification repeats.
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>

#include <memory>
#include <variant>

#include "base/instant.h"
#include "proto/wire/message_batch.h"

namespace ginnel::broker {

inline constexpr int kProtocolVersion = 1;
inline constexpr std::size_t kPeerTextBytesMax = 255;
// Subscribed channels per client.
inline constexpr std::size_t kTopicsMax = 16'384;
// Only a batch with a single message may be larger.
inline constexpr std::size_t kSendBatchBytes = std::size_t{32} << 10;
// Charged against each window in addition to the size of a batch.
inline constexpr std::size_t kBatchOverheadBytes = 512;
// Delivered but unconsumed bytes at which a channel applies backpressure.
inline constexpr std::size_t kReceiveWindowBytes = std::size_t{1} << 20;
// Caps timeouts so that adding them to the clock cannot overflow.
inline constexpr Nanoseconds kTimeoutMax = std::chrono::hours(24 * 365);

// Shared between threads, and never modified once it has been handed over.
using Payload = std::shared_ptr<const ByteVector>;
inline Payload make_payload(ByteVector bytes) {
  return std::make_shared<ByteVector>(std::move(bytes));
}

struct Topic {
  // A subscription to kMessages includes kDatagrams, which have their own window.
  enum class Kind : std::uint8_t { kMessages, kRequests, kDatagrams, kCount };
  Kind kind = Kind::kMessages;
  std::string channel;
  friend auto operator<=>(const Topic&, const Topic&) = default;
};

// --- Commands

// Answered by Settled, which follows any Undelivered.
struct Send {
  enum class Kind : std::uint8_t { kMessages, kPublish, kReply, kCount };
  std::uint64_t call = 0;
  Kind kind = Kind::kMessages;
  std::string peer;
  std::string channel;
  Payload batch;
};
// Answered by Completed.
struct Call {
  enum class Kind : std::uint8_t {
    kSync,  // does nothing, after all earlier commands
    kAcked,
    kRequest,
    kWaitingRequest,
    kDatagram,
    kSubscribers,  // the result is the concatenated Id strings
    kResponders,
    kLock,  // `channel` is its name; Granted is repeated while it is held
    kTryLock,
    kProvisionalLock,  // also accepts an unfenced grant from a provisional Master
    kProvisionalTryLock,
    kCount
  };
  std::uint64_t call = 0;
  Kind kind = Kind::kSync;
  std::string peer = {};
  std::string channel = {};
  Nanoseconds timeout{};
  Payload data = make_payload({});
};
struct Subscribe {
  Topic topic;
  bool is_active = true;
};
// Returns the cost of a Deliver to the window.
struct Consumed {
  Topic topic;
  std::uint64_t cost = 0;
};
struct Acknowledge {
  Id from;
  std::uint64_t message = 0;
  bool failed = false;
};
struct Unlock {
  std::uint64_t call = 0;
  bool let_expire = false;  // the holder may still be working
};
using Command = std::variant<Send, Call, Subscribe, Consumed, Acknowledge, Unlock>;

// --- Notifications

struct Settled {
  std::uint64_t call = 0;
  Id peer;
};
struct Undelivered {
  Id peer;
  std::string peer_text;
  std::string channel;
  bool sent = false;
  Error error;
  Payload batch;  // all or part of one Send
};
struct Completed {
  std::uint64_t call = 0;
  std::optional<Error> error = {};
  Id peer = {};
  std::string peer_name = {};
  ByteVector data = {};
};
struct Deliver {
  Topic topic;
  Id from;
  std::string from_name;
  Payload batch;

  // A window holds at most 64 requests, so that one channel cannot use up a peer's open requests.
  std::size_t cost() const {
    return batch->size() +
           (topic.kind == Topic::Kind::kRequests ? kReceiveWindowBytes / 64 : kBatchOverheadBytes);
  }
};
struct Missed {
  std::string channel;
  std::uint64_t count = 0;
};
struct Granted {
  std::uint64_t call = 0;
  std::uint64_t fence = 0;
  Instant until;
};
using Notification = std::variant<Settled, Undelivered, Completed, Deliver, Missed, Granted>;

// --- Framing

void append_frame(ByteVector& out, const Command& command);
void append_frame(ByteVector& out, const Notification& notification);

enum class FrameError : std::uint8_t { kIncomplete, kMalformed };
// Both remove the first frame from `input` on success. A parsed command is safe to execute.
Result<Command, FrameError> pop_command(ConstBytes& input);
Result<Notification, FrameError> pop_notification(ConstBytes& input);

using wire::is_valid_channel;

}  // namespace ginnel::broker

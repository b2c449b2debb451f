// The commands and notifications between a Client and the Broker. Inside one process they are
// passed as values. On the daemon's socket, each is one frame:
//
//   0  length u32le (of the rest)    4  type u8 (index in the variant)    5  fields, in order
//
// The client chooses each `call`, which the matching notification repeats.
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>

#include <memory>
#include <variant>

#include "api/broker/status_protocol.h"
#include "api/broker/stream_protocol.h"
#include "api/broker/watch_protocol.h"
#include "base/instant.h"
#include "base/job_history.h"
#include "proto/wire/parcel.h"

namespace ginnel::broker {

// The client offers this range when it attaches, and the daemon chooses the highest common version.
inline constexpr int kProtocolVersionMin = 6;
inline constexpr int kProtocolVersion = 7;
inline constexpr std::size_t kPeerTextBytesMax = 255;
// Per client.
inline constexpr std::size_t kSubscriptionsMax = 16'384;
// Per subscription. Larger values are reduced to this.
inline constexpr std::uint32_t kConcurrencyMax = 1 << 20;
// Caps timeouts so that adding them to the clock cannot overflow.
inline constexpr Nanoseconds kTimeoutMax = std::chrono::hours(24 * 365);

inline constexpr Nanoseconds kKvRetryDelay = 1s;

// --- Flow control
//
// A parcel occupies a window of its sending program, and later one of its receiving program, until
// it has been handled. Both sides use the same windows, per peer and channel.

inline constexpr std::size_t kMessageWindowBytes = std::size_t{4} << 20;
// Calls and replies are not written one after another, so their callers cannot easily wait.
inline constexpr std::size_t kCallWindowBytes = std::size_t{32} << 20;
// For all windows of a program, in each direction. Beyond half of this, each one shrinks to
// kReducedWindowBytes, so that stalled channels leave space for the others.
inline constexpr std::size_t kProgramBytesMax = std::size_t{96} << 20;
inline constexpr std::size_t kReducedWindowBytes = std::size_t{64} << 10;
// Like wire::kParcelOverheadBytes, for a call.
inline constexpr std::size_t kCallOverheadBytes = 2048;

struct WindowUsage {
  std::size_t window_bytes = 0;
  std::size_t program_bytes = 0;
};
// A window that is not full accepts a parcel of any size, or small ones could starve a large one.
constexpr bool fits_window(WindowUsage usage, std::size_t window, std::size_t size) {
  if (usage.program_bytes > kProgramBytesMax / 2) window = kReducedWindowBytes;
  return usage.program_bytes + size <= kProgramBytesMax && usage.window_bytes < window;
}

// Shared between threads, and never modified once it has been handed over.
using Payload = std::shared_ptr<const ByteVector>;
inline Payload make_payload(ByteVector bytes) {
  return std::make_shared<ByteVector>(std::move(bytes));
}

struct Topic {
  enum class Kind : std::uint8_t { kMessages, kRequests, kCount };  // kMessages includes datagrams
  Kind kind = Kind::kMessages;
  std::string channel;                // or a prefix followed by `*`
  bool is_observer = false;           // of messages
  std::uint32_t concurrency = 1;      // see SubscribeOptions
  Nanoseconds max_running_time = {};  // zero: no limit
  bool is_requests() const { return kind == Kind::kRequests; }
};

// --- Commands

// Answered by Settled, which follows any Undelivered.
struct Send {
  enum class Kind : std::uint8_t { kMessages, kPublish, kReply, kCount };
  std::uint64_t call = 0;
  Kind kind = Kind::kMessages;
  std::string peer;
  std::string channel;
  Payload batch;               // or an encoded reply
  std::uint64_t delivery = 0;  // which a reply settles
};
// Answered by Completed.
struct Call {
  enum class Kind : std::uint8_t {
    kSync,  // follows all earlier commands; fails if the client's listener on `channel` is refused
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
    kOpenStream,  // `data` is the concatenated Id strings of the listeners that @any avoids
    kKvRead,      // `data` is a kv::Operation, and the result is a kv::Response
    kKvWrite,
    kDelayedKvRead,  // waits kKvRetryDelay first
    kQuery,          // `channel` is its name; see CallData
    kOnline,         // fails with the reason if the node is offline; see Broker::await_online()
    kStatus,         // see CallData
    kSubscriptionsVersion,  // the result identifies the subscriptions so far
    kVisible,      // `data` is such a result; fails with kTimeout until the other nodes know them
    kRepeatedJob,  // like kAcked, with `history`
    kCount
  };
  std::uint64_t call = 0;
  Kind kind = Kind::kSync;
  std::string peer = {};
  std::string channel = {};
  Nanoseconds timeout{};
  Payload data = make_payload({});
  wire::Durable durable = {};
  bool reports_acceptance = false;  // with Progressed; see node::Outgoing
  std::string headers = {};         // a header block
  JobHistory history = {};          // encoded only for kRepeatedJob

  bool is_acked() const { return kind == Kind::kAcked || kind == Kind::kRepeatedJob; }
  bool sends_parcel() const {
    return is_acked() || kind == Kind::kRequest || kind == Kind::kWaitingRequest;
  }
};
// The client chooses `subscription`.
struct Subscribe {
  std::uint64_t subscription = 0;
  Topic topic;
};
// Deliveries that are already on their way must still be settled.
struct Unsubscribe {
  std::uint64_t subscription = 0;
};
// The handler of a durable message is about to run. Sent if the message is tracked or recalled, or
// if its running time is limited.
struct Begin {
  std::uint64_t delivery = 0;
};
// Ends a Deliver.
struct Settle {
  // If several subscriptions got the parcel, the greatest value counts.
  enum class Outcome : std::uint8_t {
    kDeclined,
    kShed,
    kAborted,
    kHandled,
    kFailed,
    kRejected,
    kCount
  };
  std::uint64_t delivery = 0;
  Outcome outcome = Outcome::kHandled;
  std::uint64_t handled = 0;  // the leading messages of a batch, to which `outcome` does not apply
  Nanoseconds running_time = {};  // of a durable message
};
// Precedes the Settle of a delivery whose handler has failed; see wire::MessageFailed.
struct HandlerFailed {
  static constexpr int kVersionMin = 7;
  std::uint64_t delivery = 0;
  std::string reason;
  std::vector<std::uint32_t> indexes;
};
// Answers a Probe.
struct Alive {};
// Withdraws a Call, or releases its lock. Its result may already be on its way.
struct Cancel {
  std::uint64_t call = 0;
  bool let_expire = false;  // the holder may still be working
};
using Command = std::variant<Send, Call, Subscribe, Unsubscribe, Settle, Cancel, StreamCommand,
                             Watch, Respond, Begin, Alive, HandlerFailed>;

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
  ByteVector data = {};        // of an opened stream, one byte if node::StreamOpened::is_selected
  bool was_delivered = false;  // see node::AckCompleted
  bool is_rejected = false;
  std::string headers = {};       // of a reply, as a header block
  std::uint64_t early_bytes = 0;  // see node::StreamOpened
};
struct Deliver {
  std::uint64_t delivery = 0;
  std::uint64_t subscription = 0;
  Id from;
  std::string from_name;
  std::string channel;
  bool is_call = false;  // a request or an acknowledged message, rather than a batch
  Instant deadline;
  wire::Durable durable;
  Payload buffer;
  std::uint64_t offset = 0;
  std::string headers = {};  // of a call, as a header block
  bool reserved = true;      // nobody reads it, but it is part of the frame in version 6
  ConstBytes data() const { return ConstBytes(*buffer).subspan(static_cast<std::size_t>(offset)); }
};
// The sender has lost its access, so the client must decline its queued deliveries.
struct Retract {
  std::uint64_t subscription = 0;
  Id from;
  std::string channel;
  friend auto operator<=>(const Retract&, const Retract&) = default;
};
// The caller of a request no longer waits. The client must still settle it, but need not run it.
struct Abandoned {
  std::uint64_t delivery = 0;
};
// The client must decline this durable message if it is still queued, and otherwise send Begin.
struct Recall {
  std::uint64_t subscription = 0;
  Id from;
  std::uint64_t delivery = 0;
};
// A client that holds durable messages must answer, or they are taken from it.
struct Probe {};
struct Missed {
  std::uint64_t subscription = 0;
  std::uint64_t count = 0;
};
struct Granted {
  std::uint64_t call = 0;
  std::uint64_t fence = 0;
  Instant until;
};
// The call's timeout has started again, because its data is moving or a consumer has accepted it.
struct Progressed {
  std::uint64_t call = 0;
};
using Notification =
    std::variant<Settled, Undelivered, Completed, Deliver, Missed, Granted, StreamNotification,
                 WatchEvent, Retract, Progressed, Abandoned, Recall, Probe>;

// The data of the calls that have structured arguments and results, encoded as a frame.
using CallData = std::variant<OutgoingQuery, QueryResult, StatusRequest, PeerIdentity,
                              std::vector<PeerInfo>, std::vector<HubInfo>, std::vector<MemberInfo>,
                              std::optional<MasterInfo>, TagMap, PathInfo, std::vector<Attempt>>;

// --- Framing

void append_frame(ByteVector& out, const Command& command);
void append_frame(ByteVector& out, const Notification& notification);
ByteVector encode_call_data(const CallData& data);

enum class FrameError : std::uint8_t { kIncomplete, kMalformed };
// These remove the first frame from `input` on success. A parsed command is safe to execute.
Result<Command, FrameError> pop_command(ConstBytes& input);
Result<Notification, FrameError> pop_notification(ConstBytes& input);
Result<CallData, FrameError> pop_call_data(ConstBytes& input);

Error malformed_result_error();

template <class T>
Result<T, Error> parse_call_data(ConstBytes input) {
  auto data = pop_call_data(input);
  if (auto* value = data ? std::get_if<T>(&*data) : nullptr) return std::move(*value);
  return Fail(malformed_result_error());
}

using wire::is_valid_channel;

}  // namespace ginnel::broker

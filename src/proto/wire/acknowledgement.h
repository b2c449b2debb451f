// Application-level acknowledgements, cancellation and stream resets.
//
//   MESSAGE_ACK       0  message id u64le
//   MESSAGE_NACK      0  message id u64le    8  code u8    9  handled u32le
//   MESSAGE_FAILED    0  message id u64le    8  reason text8    …  indexes u32le
//   GOAWAY            0  last message id u64le
//   CANCEL            0  message id u64le
//   CREDIT            0  slots u32le         4  limit u32le    8  channel text8
//   RECALL            0  message id u64le    8  channel text8
//   KCP_STREAM_RESET  0  KCP stream u32le
//   STREAM_RESET      0  stream u64le        8  opened by u8    9  code u8    10  bytes read u64le
#pragma once
#include "proto/wire/control_message.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

// An application has handled all messages of the parcel (parcel.h).
struct MessageAck {
  static constexpr ControlType kControlType = ControlType::kMessageAck;
  static constexpr std::size_t kBytesMax = 8;

  std::uint64_t message_id = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.message_id);
    codec.require(x.message_id != 0);
  }
  friend bool operator==(const MessageAck&, const MessageAck&) = default;
};

// The parcel was not handled completely.
struct MessageNack {
  static constexpr ControlType kControlType = ControlType::kMessageNack;
  static constexpr std::size_t kBytesMax = 13;
  enum class Code : std::uint8_t {
    kNoSubscriber = 1,
    kDenied = 2,
    kOverloaded = 3,
    kStopping = 4,  // the receiver is shutting down
    kHandlerFailed = 5,
    kAborted = 6,   // an application had the parcel, and its outcome is unknown
    kRejected = 7,  // by the handler, permanently
    kStarted = 8,   // the handler is starting; an interim response, which another one follows
    // For durable messages, since wire version 5.
    kInProgress = 9,  // it is waiting or running; another interim response
    kReturned = 10,   // after a RECALL; no handler has had it
    kTimedOut = 11,   // its handler has exceeded the longest running time
  };

  std::uint64_t message_id = 0;
  Code code = Code::kNoSubscriber;
  std::uint32_t handled = 0;  // the leading messages of a batch, to which `code` does not apply

  static void layout(auto& codec, auto& x) {
    codec(x.message_id, x.code, x.handled);
    codec.require(x.message_id != 0 && x.code >= Code::kNoSubscriber && x.code <= Code::kTimedOut);
  }
  friend bool operator==(const MessageNack&, const MessageNack&) = default;
};

// A handler has failed. The parcel's final response follows.
struct MessageFailed {
  static constexpr ControlType kControlType = ControlType::kMessageFailed;
  static constexpr std::size_t kReasonBytesMax = 255;
  static constexpr std::size_t kIndexesMax = 8192;  // in a full batch
  static constexpr std::size_t kBytesMax = 9 + kReasonBytesMax + 4 * kIndexesMax;

  std::uint64_t message_id = 0;
  std::string reason;                  // the application's words; may be empty
  std::vector<std::uint32_t> indexes;  // of a batch's messages, which count as handled nevertheless

  static void layout(auto& codec, auto& x) {
    codec(x.message_id, x.reason, x.indexes);
    codec.require(x.message_id != 0 && x.indexes.size() <= kIndexesMax);
  }
  friend bool operator==(const MessageFailed&, const MessageFailed&) = default;
};

// The receiver is shutting down. No application has received, or will receive, a parcel with a
// greater ID. Source: RFC 9113 §6.8.
struct GoAway {
  static constexpr ControlType kControlType = ControlType::kGoAway;
  static constexpr std::size_t kBytesMax = 8;

  std::uint64_t last_message_id = 0;

  static void layout(auto& codec, auto& x) { codec(x.last_message_id); }
  friend bool operator==(const GoAway&, const GoAway&) = default;
};

// Asks the receiver to discard a message that it has not yet delivered, or to tell the handler of a
// request that nobody waits for the reply.
struct Cancel {
  static constexpr ControlType kControlType = ControlType::kCancel;
  static constexpr std::size_t kBytesMax = 8;

  std::uint64_t message_id = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.message_id);
    codec.require(x.message_id != 0);
  }
  friend bool operator==(const Cancel&, const Cancel&) = default;
};

// How many unanswered durable messages the receiver may have at this consumer. Since version 5.
struct Credit {
  static constexpr ControlType kControlType = ControlType::kCredit;
  static constexpr std::size_t kBytesMax = 9 + kChannelBytesMax;
  static constexpr std::uint32_t kLimitMax = 1024;

  std::uint32_t slots = 0;  // up to this many, a further one starts at once
  std::uint32_t limit = 0;  // includes those that would wait
  std::string channel;

  static void layout(auto& codec, auto& x) {
    codec(x.slots, x.limit, x.channel);
    codec.require(x.slots <= x.limit && x.limit <= kLimitMax && is_valid_channel(x.channel));
  }
  friend bool operator==(const Credit&, const Credit&) = default;
};

// Asks for a durable message back, unless its handler has started. Since version 5.
struct Recall {
  static constexpr ControlType kControlType = ControlType::kRecall;
  static constexpr std::size_t kBytesMax = 9 + kChannelBytesMax;

  std::uint64_t message_id = 0;
  std::string channel;

  static void layout(auto& codec, auto& x) {
    codec(x.message_id, x.channel);
    codec.require(x.message_id != 0 && is_valid_channel(x.channel));
  }
  friend bool operator==(const Recall&, const Recall&) = default;
};

// Aborts one of the sender's KCP streams. A partially received message is discarded.
struct KcpStreamReset {
  static constexpr ControlType kControlType = ControlType::kKcpStreamReset;
  static constexpr std::size_t kBytesMax = 4;

  std::uint32_t kcp_stream = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.kcp_stream);
    codec.require(x.kcp_stream != 0);  // the control stream cannot be reset
  }
  friend bool operator==(const KcpStreamReset&, const KcpStreamReset&) = default;
};

// Aborts a stream, discarding data in flight. All codes except kStopped affect both directions.
struct StreamReset {
  static constexpr ControlType kControlType = ControlType::kStreamReset;
  static constexpr std::size_t kBytesMax = 18;
  enum class Code : std::uint8_t {
    kApplication = 1,  // reset or abandoned by the application
    kNotServed = 2,    // no listener on this channel
    kRejected = 3,     // stream limit reached
    kPeerTimeout = 4,
    kDenied = 5,   // by access rules
    kStopped = 6,  // the sender reads no more, but its own data still follows
  };

  std::uint64_t stream = 0;         // nonzero
  bool opened_by_receiver = false;  // of this reset
  Code code = Code::kApplication;
  std::uint64_t bytes_read = 0;  // by the sender's application; a lower bound

  static void layout(auto& codec, auto& x) {
    codec(x.stream, x.opened_by_receiver, x.code, x.bytes_read);
    codec.require(x.stream != 0 && x.code >= Code::kApplication && x.code <= Code::kStopped);
  }
  friend bool operator==(const StreamReset&, const StreamReset&) = default;
};

}  // namespace ginnel::wire

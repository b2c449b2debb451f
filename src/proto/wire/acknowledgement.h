// Application-level acknowledgements, cancellation and stream resets.
//
//   MESSAGE_ACK       0  message id u64le
//   MESSAGE_NACK      0  message id u64le    8  code u8
//   CANCEL            0  message id u64le
//   KCP_STREAM_RESET  0  KCP stream u32le
//   STREAM_RESET      0  stream u64le        8  opened by u8    9  code u8
#pragma once
#include "proto/wire/control_message.h"

namespace ginnel::wire {

// The message was delivered to an application.
struct MessageAck {
  static constexpr ControlType kControlType = ControlType::kMessageAck;
  static constexpr std::size_t kBytesMax = 8;

  std::uint64_t message_id = 0;
  friend bool operator==(const MessageAck&, const MessageAck&) = default;
};
// Errors: kBadField (id 0).
Result<MessageAck, Drop> parse_message_ack(ConstBytes body);
void encode(const MessageAck& message, Writer& w);

// The message was not delivered and will not be.
struct MessageNack {
  static constexpr ControlType kControlType = ControlType::kMessageNack;
  static constexpr std::size_t kBytesMax = 9;
  enum class Code : std::uint8_t {
    kNoSubscriber = 1,  // final for a request; a message waits for a subscriber
    kRejected = 2,
    kTooLarge = 3,  // too large for the receiver
    kStopping = 4,  // the receiver is shutting down
    kHandlerFailed = 5,
    kKcpStreamDenied = 6,  // `message_id` is the number of a KCP stream
  };

  std::uint64_t message_id = 0;
  Code code = Code::kNoSubscriber;
  friend bool operator==(const MessageNack&, const MessageNack&) = default;
};
// Errors: kBadField (id 0, unknown code).
Result<MessageNack, Drop> parse_message_nack(ConstBytes body);
void encode(const MessageNack& message, Writer& w);

// Asks the receiver to discard a message that it has not yet delivered.
struct Cancel {
  static constexpr ControlType kControlType = ControlType::kCancel;
  static constexpr std::size_t kBytesMax = 8;

  std::uint64_t message_id = 0;
  friend bool operator==(const Cancel&, const Cancel&) = default;
};
Result<Cancel, Drop> parse_cancel(ConstBytes body);
void encode(const Cancel& message, Writer& w);

// Aborts one of the sender's KCP streams. A partially received message is discarded.
struct KcpStreamReset {
  static constexpr ControlType kControlType = ControlType::kKcpStreamReset;
  static constexpr std::size_t kBytesMax = 4;

  std::uint32_t kcp_stream = 0;
  friend bool operator==(const KcpStreamReset&, const KcpStreamReset&) = default;
};
// Errors: kBadField (the control stream cannot be reset).
Result<KcpStreamReset, Drop> parse_kcp_stream_reset(ConstBytes body);
void encode(const KcpStreamReset& message, Writer& w);

// Aborts a stream in both directions, discarding data in flight.
struct StreamReset {
  static constexpr ControlType kControlType = ControlType::kStreamReset;
  static constexpr std::size_t kBytesMax = 10;
  enum class Code : std::uint8_t {
    kApplication = 1,  // reset or abandoned by the application
    kNotServed = 2,    // no listener on this channel
    kRejected = 3,     // stream limit reached
    kPeerTimeout = 4,
    kDenied = 5,  // by access rules
  };

  std::uint64_t stream = 0;       // nonzero
  bool opened_by_sender = false;  // the sender of this reset opened the stream
  Code code = Code::kApplication;
  friend bool operator==(const StreamReset&, const StreamReset&) = default;
};
// Errors: kBadField (stream 0, unknown opener or code).
Result<StreamReset, Drop> parse_stream_reset(ConstBytes body);
void encode(const StreamReset& message, Writer& w);

}  // namespace ginnel::wire

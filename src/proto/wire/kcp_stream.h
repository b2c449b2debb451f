// Framing of a KCP stream, which carries one direction of one channel: OPEN followed by messages.
//
//   OPEN     0  kind u8    1  priority u8    2  channel text8    …  stream id u64le (streams only)
//   message  0  length u32le    4  message id u64le    12  data
#pragma once
#include <algorithm>
#include <string>
#include <string_view>

#include "proto/wire/codec.h"
#include "proto/wire/framed_reader.h"

namespace ginnel::wire {

inline constexpr std::size_t kChannelBytesMax = 64;
inline constexpr std::size_t kMessageBytesMax = std::size_t{16} << 20;
// The largest body on a KCP stream: an application's message and its metadata.
inline constexpr std::size_t kParcelBytesMax = kMessageBytesMax + 256;
inline constexpr std::size_t kMessageHeaderBytes = 12;
inline constexpr std::uint8_t kPriorityMax = 7;  // lowest priority
inline constexpr std::uint32_t kControlKcpStream = 0;
// A second control stream, so that lock renewals do not wait behind records or lists.
inline constexpr std::uint32_t kLeaseKcpStream = UINT32_MAX;
constexpr bool is_control_stream(std::uint32_t number) {
  return number == kControlKcpStream || number == kLeaseKcpStream;
}

// Names reach C strings and terminals, where a control character could disguise them.
constexpr bool has_control_character(std::string_view name) {
  return std::ranges::any_of(name, [](unsigned char c) { return c < 0x20 || c == 0x7f; });
}
constexpr bool is_valid_channel(std::string_view name) {
  return !name.empty() && name.size() <= kChannelBytesMax && !has_control_character(name);
}

void channel_layout(auto& codec, auto& name) {
  codec(name);
  codec.limit(!name.empty());
  codec.limit(name.size() <= kChannelBytesMax, Drop::kTooLong);
  codec.require(!has_control_character(name));
}

struct KcpStreamOpen {
  enum class Kind : std::uint8_t {
    kMessages = 0,
    kRequests = 1,       // the message id is the request id
    kReplies = 2,        // likewise; the first byte is a ReplyCode
    kStream = 3,         // byte stream from its opener; an empty message is EOF
    kStreamReverse = 4,  // byte stream to its opener
  };
  static constexpr std::size_t kBytesMax = 3 + kChannelBytesMax + sizeof(std::uint64_t);

  static bool is_stream(Kind kind) { return kind == Kind::kStream || kind == Kind::kStreamReverse; }

  Kind kind = Kind::kMessages;
  std::uint8_t priority = 0;  // 0 is highest
  std::string channel;        // 1..64 bytes
  std::uint64_t stream = 0;   // nonzero id; byte streams only

  static void layout(auto& codec, auto& x) {
    codec(x.kind, x.priority);
    codec.require(x.kind <= Kind::kStreamReverse && x.priority <= kPriorityMax);
    channel_layout(codec, x.channel);
    if (!is_stream(x.kind)) return;
    codec(x.stream);
    codec.require(x.stream != 0);
  }
  friend bool operator==(const KcpStreamOpen&, const KcpStreamOpen&) = default;
};

struct MessageHeader {
  static constexpr std::size_t kBytes = kMessageHeaderBytes;

  std::uint32_t size = 0;        // payload size, at most kParcelBytesMax
  std::uint64_t message_id = 0;  // 0 if no ACK is requested

  // Errors: kTooLong.
  static Result<MessageHeader, Drop> parse(ConstBytes bytes);
  std::size_t body_size() const { return size; }
};
void encode(const MessageHeader& header, Writer& w);

using MessageReader = FramedReader<MessageHeader>;

// Parses OPEN and then messages. Like FramedReader, buffers at most one message.
class KcpStreamReader {
 public:
  // Returns the number of bytes consumed. Stops when a message is ready or on failure.
  std::size_t feed(ConstBytes bytes);
  bool ready() const { return messages_.ready(); }
  MessageReader::Message take() { return messages_.take(); }
  std::size_t bytes_needed() const {
    if (failed()) return 0;
    return is_open_ ? messages_.bytes_needed() : open_bytes_needed();
  }
  std::size_t message_size() const { return messages_.message_size(); }
  void reserve_body(MessagePool* pool = nullptr) { messages_.reserve_body(pool); }
  void shrink_body() { messages_.shrink_body(); }
  // Returns the OPEN header once, after it has been received.
  std::optional<KcpStreamOpen> take_open();

  std::optional<Drop> drop() const { return drop_ ? drop_ : messages_.drop(); }
  bool failed() const { return drop().has_value(); }

 private:
  std::size_t open_bytes_needed() const;

  ByteVector open_;  // until take_open()
  bool is_open_ = false;
  MessageReader messages_;
  std::optional<Drop> drop_;
};

}  // namespace ginnel::wire

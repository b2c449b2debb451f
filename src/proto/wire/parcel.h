// A parcel is the unit that a receiver confirms: a batch of messages, or one *call*, which is an
// acknowledged message or a request. Parcels and replies are the messages of a KCP stream
// (kcp_stream.h).
//
//   batch   0  flags u8    1  {length u32le, headers, data}…
//   call    0  flags u8    1  deadline u32le    5  durable id text8    …  durable    …  headers,
//   data durable 0  deliveries u32le    4  label u64le    12  after u64le    20  is_tracked u8
//   reply   0  code u8     1  headers, data; after kFailed: application code u32le, text
//   headers 0  length u16le    2  header block (headers.h)
//
// `headers` is present only if a flag says so: in a call's flags, or the highest bit of a message's
// length or a reply's code.
//
// A batch passes between threads, processes and nodes as one buffer, so the cost of each step is
// shared by its messages.
#pragma once
#include "base/reader.h"
#include "proto/wire/headers.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

inline constexpr std::size_t kLengthPrefixBytes = 4;
inline constexpr std::uint32_t kMessageHasHeaders = std::uint32_t{1} << 31;
// Only a batch with a single message may be larger.
inline constexpr std::size_t kBatchBytesMax = std::size_t{32} << 10;
inline constexpr std::size_t kDurableIdBytesMax = 64;
inline constexpr std::size_t kErrorTextBytesMax = 1024;
// Charged against each limit in addition to the size of a parcel.
inline constexpr std::size_t kParcelOverheadBytes = 512;

// Describes one attempt to deliver a durable message. Other parcels have only the empty id.
struct Durable {
  static constexpr std::size_t kBytesMax = 22 + kDurableIdBytesMax;

  std::string id = {};
  std::uint32_t deliveries = 0;  // to a handler, in earlier attempts
  std::uint64_t label = 0;       // tells the sender's stored messages apart, or 0
  std::uint64_t after = 0;       // the label of a message that must not have failed, or 0
  bool is_tracked = false;       // the receiver reports when the handler starts
  explicit operator bool() const { return !id.empty(); }
};

struct ParcelHeader {
  static constexpr std::size_t kBytesMax = 5 + Durable::kBytesMax;

  bool is_transient = false;  // rejected, rather than held, if there is no subscriber
  std::optional<std::uint32_t> deadline_ms;  // set for a call; on the clock of KCP's timestamps
  Durable durable = {};
  bool has_headers = false;  // of a call; append_headers() must follow encode()
};
void encode(const ParcelHeader& header, Writer& w);

struct Parcel {
  ParcelHeader header;
  ConstBytes payload;
  std::string_view headers = {};  // of a call
};
// Errors: kBadField (unknown flags, invalid batch or headers), kTooShort, kTooLong.
Result<Parcel, Drop> parse_parcel(ConstBytes body);

// Appends nothing if `block` is empty.
void append_headers(ByteVector& out, std::string_view block);

// --- Batches

// The bytes that a message adds to a batch.
constexpr std::size_t batched_size(std::size_t data_bytes, std::string_view headers) {
  return kLengthPrefixBytes + (headers.empty() ? 0 : 2 + headers.size()) + data_bytes;
}

inline void append_message(ByteVector& batch, ConstBytes data, std::string_view headers = {}) {
  std::array<std::byte, kLengthPrefixBytes> length;
  Writer(length).u32le(static_cast<std::uint32_t>(data.size()) |
                       (headers.empty() ? 0 : kMessageHasHeaders));
  batch.insert(batch.end(), length.begin(), length.end());
  if (!headers.empty()) append_headers(batch, headers);
  batch.insert(batch.end(), data.begin(), data.end());
}

// Removes the first message, and returns its data. Returns nullopt, leaving `batch` unchanged, if
// there is no complete one.
inline std::optional<ConstBytes> pop_message(ConstBytes& batch) {
  Reader r(batch);
  std::uint32_t length = r.u32le();
  std::size_t length_max = kMessageBytesMax;
  if (length >= kMessageHasHeaders) [[unlikely]] {
    length -= kMessageHasHeaders;
    length_max -= read_blob16(r).size();
  }
  const ConstBytes data = r.take(length);
  if (!r.ok() || data.size() > length_max) return std::nullopt;
  batch = r.rest();
  return data;
}

inline ConstBytes first_message(ConstBytes batch) {
  return pop_message(batch).value_or(ConstBytes());
}
inline bool first_has_headers(ConstBytes batch) {
  return Reader(batch).u32le() >= kMessageHasHeaders;
}
// Returns the header block of the first message.
inline std::string_view first_headers(ConstBytes batch) {
  Reader r(batch);
  return r.u32le() >= kMessageHasHeaders ? as_string_view(read_blob16(r)) : std::string_view();
}
// Returns what follows the first `count` messages.
ConstBytes skip_messages(ConstBytes batch, std::uint64_t count);
std::size_t count_messages(ConstBytes batch);
bool is_valid_batch(ConstBytes batch);

// --- Replies

enum class ReplyCode : std::uint8_t {
  kOk = 0,
  kFailed = 1,
  kDenied = 2,
  kNotServed = 3,   // not handled
  kOverloaded = 4,  // not handled
};

struct Reply {
  ReplyCode code = ReplyCode::kOk;
  ConstBytes data = {};  // after kFailed, a text, which is cut to kErrorTextBytesMax
  std::uint32_t application_code = 0;
  std::string_view headers = {};  // only after kOk

  // True if the handler failed without giving a code or a text. Any other error is a deliberate
  // answer, which shows that the handler works.
  bool is_handler_failure() const {
    return code == ReplyCode::kFailed && application_code == 0 && data.empty();
  }
};
ByteVector encode_reply(const Reply& reply);
// Anything invalid counts as kFailed.
Reply parse_reply(ConstBytes body);

}  // namespace ginnel::wire

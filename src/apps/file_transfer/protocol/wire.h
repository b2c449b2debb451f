// File transfer wire format (docs/protocol.md). Parsers accept arbitrary input.
//
//   message   0  type u8    1  length u24le    4  body
#pragma once
#include <ginnel/result.h>

#include <string>

#include "base/writer.h"
#include "crypto/sha256.h"
#include "proto/wire/files_channel.h"
#include "proto/wire/framed_reader.h"

namespace ginnel::file_transfer {

using wire::Drop;

inline constexpr std::string_view kChannel = wire::kFilesChannel;
inline constexpr std::uint8_t kProtocolVersion = 1;

enum class Type : std::uint8_t {
  // Sender to receiver.
  kOffer = 0x01,
  kStart = 0x02,
  kData = 0x03,
  kEnd = 0x04,
  // Receiver to sender.
  kTake = 0x81,
  kHave = 0x82,
  kWritten = 0x83,
  kDone = 0x84,
  kRefused = 0x85,
};

// The parser rejects larger values.
inline constexpr std::size_t kNameBytesMax = 255;   // NAME_MAX
inline constexpr std::size_t kPathBytesMax = 4096;  // PATH_MAX
inline constexpr std::size_t kDataBytesMax = std::size_t{64} << 10;
inline constexpr std::size_t kReasonBytesMax = 256;
inline constexpr std::uint16_t kModeMax = 0777;  // excludes setuid

struct MessageHeader {
  static constexpr std::size_t kBytes = 4;

  Type type = Type::kOffer;
  std::size_t size = 0;  // of the body

  // Errors: kBadType, kTooLong (over the limit for its type).
  static Result<MessageHeader, Drop> parse(ConstBytes bytes);
  std::size_t body_size() const { return size; }
};
void encode(const MessageHeader& header, Writer& w);

using MessageReader = wire::FramedReader<MessageHeader>;

enum class Kind : std::uint8_t {
  kFile = 0,
  kLink = 1,       // content is the symlink target
  kDirectory = 2,  // follows its children; content is the manifest
  kTree = 3,       // starts a directory transfer; no content
};

// Announces a file.
//
//    0  version u8    1  flags u8 (bit 0: replace)    2  kind u8    3  mode u16    5  size u64
//   13  transfer u64    21  name blob16    directory blob16    tree blob16
struct Offer {
  bool replace = false;  // overwrite if the content differs
  Kind kind = Kind::kFile;
  std::uint16_t mode = 0600;   // permission bits
  std::uint64_t size = 0;      // bytes
  std::uint64_t transfer = 0;  // random ID, reused when reconnecting
  std::string name;            // 1 to 255 raw bytes
  std::string directory;       // destination, relative to the receiver's root
  std::string tree;            // parent path within a directory transfer
  friend bool operator==(const Offer&, const Offer&) = default;
};
// Errors: kBadVersion (checked first), kTooShort, kTooLong, kBadField, kTrailing.
Result<Offer, Drop> parse_offer(ConstBytes body);

// Content follows from `offset`, which is either the one in TAKE or 0.
struct Start {
  std::uint64_t offset = 0;
};
Result<Start, Drop> parse_start(ConstBytes body);

// The SHA-256 of the whole content.
struct End {
  crypto::Digest digest{};
};
Result<End, Drop> parse_end(ConstBytes body);

// Accepts an offer and proposes resuming at `offset`.
struct Take {
  std::uint64_t offset = 0;
  crypto::Digest digest{};  // SHA-256 of the bytes before `offset`
};
Result<Take, Drop> parse_take(ConstBytes body);

// Acknowledges written bytes and serves as a keepalive.
struct Written {
  std::uint64_t offset = 0;
};
Result<Written, Drop> parse_written(ConstBytes body);

enum class RejectCode : std::uint8_t {
  kDenied = 1,    // name or path not allowed
  kExists = 2,    // exists with different content
  kFile = 3,      // filesystem error on the receiver
  kChecksum = 4,  // the content does not match END
  kVersion = 5,   // unsupported protocol version
  kSender = 6,    // sender not allowed
};

// Rejects an offer or aborts a file.
struct Rejection {
  RejectCode code = RejectCode::kFile;
  std::string reason;  // human-readable UTF-8, up to kReasonBytesMax
  friend bool operator==(const Rejection&, const Rejection&) = default;
};
Result<Rejection, Drop> parse_rejection(ConstBytes body);

// Each appends a whole message, header first, to `out`.
void append(const Offer& offer, ByteVector& out);
void append(const Start& start, ByteVector& out);
void append_data(ConstBytes content, ByteVector& out);
void append(const End& end, ByteVector& out);
void append(const Take& take, ByteVector& out);
// HAVE: a file with this name and size exists; the sender should send its digest.
void append_have(ByteVector& out);
void append(const Written& written, ByteVector& out);
void append_done(ByteVector& out);
void append(const Rejection& rejection, ByteVector& out);

}  // namespace ginnel::file_transfer

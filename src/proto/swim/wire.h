// Messages of hashicorp/memberlist (0.2.2, and HEAD of 2026-07): a type byte, then a msgpack map
// keyed by Go field names. kPushPull and kUser have a raw tail.
//
//    0      1
//    +------+------------------------------------------------------------+
//    | type | msgpack map: key, value, ... with keys in bytewise order   |
//    +------+------------------------------------------------------------+
//
//   ByteVector out;
//   write(Ping{.seq = seq, .node = "b"}, out);              // appends
//   auto ping = Ping::parse(ConstBytes(out).subspan(1));    // without the type byte
//
// Strings and spans are borrowed. A null span represents Go's nil slice, which has its own
// encoding. As in Go, trailing bytes are ignored.
#pragma once
#include <ginnel/result.h>

#include "base/address.h"
#include "base/strong_int.h"
#include "proto/swim/drop.h"
#include "proto/swim/vsn.h"

namespace ginnel::swim {

using Incarnation = StrongInt<struct IncarnationTag, std::uint32_t>;  // SWIM section 4.2
using SequenceNumber = StrongInt<struct SequenceNumberTag, std::uint32_t>;

enum class MessageType : std::uint8_t {
  kPing = 0,
  kIndirectPing = 1,
  kAck = 2,
  kSuspect = 3,
  kAlive = 4,
  kDead = 5,
  kPushPull = 6,  // streams only
  kCompound = 7,  // datagrams only
  kUser = 8,
  kCompress = 9,
  kEncrypt = 10,  // streams only
  kNack = 11,
  kHasCrc = 12,   // datagrams only, outermost
  kError = 13,    // streams only
  kDigest = 128,  // Ginnel extension; datagrams only
  kHasLabel = 244,
};

// `node` is the intended receiver, or empty for any. `source` is the reply address, which old
// senders omit.
struct Ping {
  SequenceNumber seq;
  std::string_view node;
  Endpoint source;
  std::string_view source_node;
  static Result<Ping, Drop> parse(ConstBytes body);
};

// A request to ping `target` and relay its ack.
struct IndirectPing {
  SequenceNumber seq;
  Endpoint target;  // port 0 means the receiver's port
  std::string_view node;
  bool nack = false;  // the sender understands kNack
  Endpoint source;
  std::string_view source_node;
  static Result<IndirectPing, Drop> parse(ConstBytes body);
};

struct Ack {
  SequenceNumber seq;
  ConstBytes payload;  // application data, e.g. a serf coordinate
  static Result<Ack, Drop> parse(ConstBytes body);
};

struct Nack {
  SequenceNumber seq;
  static Result<Nack, Drop> parse(ConstBytes body);
};

// The response to an unreadable stream request.
struct ErrorReply {
  std::string_view text;
  static Result<ErrorReply, Drop> parse(ConstBytes body);
};

struct Suspect {
  Incarnation incarnation;
  std::string_view node;
  std::string_view from;
  static Result<Suspect, Drop> parse(ConstBytes body);
};

struct Alive {
  Incarnation incarnation;
  std::string_view node;
  Endpoint endpoint;  // unspecified if the address was not 4 or 16 bytes
  ConstBytes meta;
  Vsn vsn = kNoVsn;
  static Result<Alive, Drop> parse(ConstBytes body);
};

// `from == node` denotes a graceful leave.
struct Dead {
  Incarnation incarnation;
  std::string_view node;
  std::string_view from;
  bool is_leave() const { return node == from; }
  static Result<Dead, Drop> parse(ConstBytes body);
};

// Summarizes the state that a push/pull would exchange: is_response u8, hash u64le.
struct StateDigest {
  bool is_response = false;
  std::uint64_t hash = 0;
  static Result<StateDigest, Drop> parse(ConstBytes body);
};

// Each appends the whole message, type byte first.
void write(const Ping& message, ByteVector& out);
void write(const IndirectPing& message, ByteVector& out);
void write(const Ack& message, ByteVector& out);
void write(const Nack& message, ByteVector& out);
void write(const ErrorReply& message, ByteVector& out);
void write(const Suspect& message, ByteVector& out);
void write(const Alive& message, ByteVector& out);
void write(const Dead& message, ByteVector& out);
void write(const StateDigest& message, ByteVector& out);

template <class Message>
ByteVector encode(const Message& message) {
  ByteVector out;
  write(message, out);
  return out;
}

}  // namespace ginnel::swim

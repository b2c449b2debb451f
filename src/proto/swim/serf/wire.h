// The messages that serf carries as memberlist's user messages: a type byte, then a msgpack map
// with Go's field names, as in swim's wire.h.
//
//   ByteVector out = encode(JoinIntent{.ltime = 7, .node = "a"});
//   auto intent = JoinIntent::parse(ConstBytes(out).subspan(1));   // without the type byte
//
// Strings and spans are borrowed. Source: serf a24f620, serf/messages.go; Debian's serf 0.9.4.
#pragma once
#include <vector>

#include "base/instant.h"
#include "proto/swim/wire.h"

namespace ginnel::swim::serf {

// A Lamport time. Values above kLtimeMax are malformed; LtimeLimit applies a tighter bound.
using Ltime = std::uint64_t;
inline constexpr Ltime kLtimeMax = Ltime{1} << 62;

enum class Type : std::uint8_t {
  kLeave = 0,
  kJoin = 1,
  kPushPull = 2,  // the user state of a push/pull
  kUserEvent = 3,
  kQuery = 4,
  kQueryResponse = 5,
  kConflictResponse = 6,  // the payload of a response
  kKeyRequest = 7,        // the payload of a query
  kKeyResponse = 8,       // the payload of a response
  kRelay = 9,
};

// Overrides older leave intents.
struct JoinIntent {
  Ltime ltime = 0;
  std::string_view node;
  static Result<JoinIntent, Drop> parse(ConstBytes body);
};

// Announces a graceful leave, or marks a failed member as left.
struct LeaveIntent {
  Ltime ltime = 0;
  std::string_view node;
  bool prune = false;  // reap the member immediately
  static Result<LeaveIntent, Drop> parse(ConstBytes body);
};

struct UserEvent {
  Ltime ltime = 0;
  std::string_view name;
  ConstBytes payload;
  bool coalesce = true;
  static Result<UserEvent, Drop> parse(ConstBytes body);
};

// With an Authenticator, the payload of a UserEvent. Unlike a trailer, it survives a push/pull.
//
//   0  signature[64]    64  signed_at u64le    72  size u8    73  sender[size], then the payload
struct SignedEvent {
  ConstBytes signature;         // of the UserEvent without these 64 bytes and with `coalesce` unset
  std::uint64_t signed_at = 0;  // Unix seconds
  std::string_view sender;
  ConstBytes payload;
  static Result<SignedEvent, Drop> parse(ConstBytes bytes);
  ByteVector bytes() const;
};

inline constexpr std::uint32_t kFlagAck = 1;          // requests an ack, or marks a response as one
inline constexpr std::uint32_t kFlagNoBroadcast = 2;  // do not rebroadcast the query

inline constexpr std::size_t kFiltersMax = 64;

struct Query {
  Ltime ltime = 0;
  std::uint32_t id = 0;
  Endpoint source;  // reply address
  std::string_view source_node;
  std::vector<ConstBytes> filters;  // see filter.h
  std::uint32_t flags = 0;
  std::uint8_t relay_factor = 0;
  Nanoseconds timeout{};  // unbounded
  std::string_view name;
  ConstBytes payload;
  std::uint64_t signed_at = 0;  // Unix seconds; an extension that is omitted if 0
  static Result<Query, Drop> parse(ConstBytes body);
};

struct QueryResponse {
  Ltime ltime = 0;
  std::uint32_t id = 0;
  std::string_view from;
  std::uint32_t flags = 0;
  ConstBytes payload;
  bool is_ack() const { return (flags & kFlagAck) != 0; }
  static Result<QueryResponse, Drop> parse(ConstBytes body);
};

// A request to forward `message` to another member.
struct Relay {
  Endpoint to;
  ConstBytes message;  // follows the map; includes its type byte
  static Result<Relay, Drop> parse(ConstBytes body);
};

struct KeyRequest {
  ConstBytes key;  // raw bytes; empty for a list request
  static Result<KeyRequest, Drop> parse(ConstBytes body);
};

struct KeyResponse {
  bool result = false;
  std::string message;
  std::vector<std::string> keys;  // base64; list requests only
  std::string primary_key;
  static Result<KeyResponse, Drop> parse(ConstBytes body);
};

// Serf's Member struct, sent in response to a name conflict query.
struct ConflictResponse {
  std::string_view name;
  Endpoint endpoint;
  std::vector<std::pair<std::string, std::string>> tags;
  Vsn vsn;
  std::uint8_t status = 1;  // serf's StatusAlive
};

// Each appends the whole message, type byte first.
void write(const JoinIntent& message, ByteVector& out);
void write(const LeaveIntent& message, ByteVector& out);
void write(const UserEvent& message, ByteVector& out);
void write(const Query& message, ByteVector& out);
void write(const QueryResponse& message, ByteVector& out);
void write(const Relay& message, ByteVector& out);
void write(const KeyRequest& message, ByteVector& out);
void write(const KeyResponse& message, ByteVector& out);
void write(const ConflictResponse& message, ByteVector& out);

// Parses the payload of a query or response that is a message with a type byte of its own.
template <class Message>
Result<Message, Drop> parse_payload(Type type, ConstBytes payload) {
  if (payload.empty() || payload[0] != static_cast<std::byte>(type)) return Fail(Drop::kMalformed);
  return Message::parse(payload.subspan(1));
}

using swim::encode;

}  // namespace ginnel::swim::serf

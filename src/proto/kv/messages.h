// The operations of the key-value store, in the encoding of records/codec.h. They pass unchanged
// from the library to its node, and from there to a hub. See docs/design/kv.md.
#pragma once
#include <ginnel/error.h>
#include <variant>

#include "proto/records/bodies.h"

namespace ginnel::kv {

using records::StoreAddress;

inline constexpr std::size_t kKeyBytesMax = 512;
inline constexpr std::size_t kValueBytesMax = std::size_t{128} << 10;
// A page ends with the entry that reaches this size, so it always fits a message.
inline constexpr std::size_t kPageBytes = std::size_t{112} << 10;
// A larger request or response from another node is not parsed.
inline constexpr std::size_t kMessageBytesMax = std::size_t{256} << 10;
// By default, etcd allows 128 operations in a transaction.
inline constexpr std::size_t kLoadEntriesMax = 120;

// generation * kSequenceLimit + the backend's sequence number
using Revision = std::uint64_t;
inline constexpr std::uint64_t kSequenceLimit = 1'000'000'000'000;
constexpr std::uint64_t generation_of(Revision revision) { return revision / kSequenceLimit; }
constexpr std::uint64_t sequence_of(Revision revision) { return revision % kSequenceLimit; }

struct Entry {
  std::string key;
  ByteVector value{};
  Revision revision = 0;
  bool deleted = false;

  // An upper bound on the encoded size, and an estimate of the memory used.
  std::size_t cost() const { return key.size() + value.size() + 64; }
  static auto fields(auto& x) { return std::tie(x.key, x.value, x.revision, x.deleted); }
  friend bool operator==(const Entry&, const Entry&) = default;
};
using Entries = std::vector<Entry>;

struct RequestId {
  Revision since = 0;  // one that the store had reached before the write was first sent
  std::array<std::uint8_t, 16> nonce{};

  std::string text() const;
  static std::optional<RequestId> parse(std::string_view text);
  static auto fields(auto& x) { return std::tie(x.since, x.nonce); }
};

// --- Operations of applications

// Returns the current revision.
struct Probe {
  static auto fields(auto&) { return std::tie(); }
};
struct Get {
  std::string key;
  static auto fields(auto& x) { return std::tie(x.key); }
};
// Returns one page of the keys that sort after `after`.
struct Scan {
  std::string prefix;
  std::string after{};
  std::uint32_t limit = 0;  // 0 for none
  static auto fields(auto& x) { return std::tie(x.prefix, x.after, x.limit); }
};
// Returns one page of the writes in (after, until]. Without `until`, waits a while for one.
struct Changes {
  std::string prefix;
  Revision after = 0;
  std::optional<Revision> until{};
  static auto fields(auto& x) { return std::tie(x.prefix, x.after, x.until); }
};
struct Write {
  std::string key;
  std::optional<ByteVector> value{};  // nullopt deletes the key
  std::optional<Revision> expected{};
  std::uint64_t fence = 0;
  RequestId id{};
  bool has_duplicates = false;  // another copy may arrive, so a rejection must be recorded too
  static auto fields(auto& x) {
    return std::tie(x.key, x.value, x.expected, x.fence, x.id, x.has_duplicates);
  }
};

// --- Operations of admins, which move a store. Their entries are rows of the Storage.

// Succeeds even if the store is stopped. Sets `has_more` if it holds a key.
struct Inspect {
  static auto fields(auto&) { return std::tie(); }
};
// Permanently stops serving applications.
struct Stop {
  static auto fields(auto&) { return std::tie(); }
};
struct Dump {
  std::string after{};
  static auto fields(auto& x) { return std::tie(x.after); }
};
// Page 0 creates the store, and an empty page completes it.
struct Load {
  std::uint64_t page = 0;
  Entries rows{};
  static auto fields(auto& x) { return std::tie(x.page, x.rows); }
};

// Not part of a move. Lowers a key's fencing token to `fence`. It conflicts with any write to the
// key after `since`, so neither a late copy nor a replay has an effect.
struct ResetFence {
  std::string key;
  std::uint64_t fence = 0;
  Revision since = 0;
  crypto::Signature signature{};  // by the sender's admin key

  ByteVector signing_input() const;
  static auto fields(auto& x) { return std::tie(x.key, x.fence, x.since, x.signature); }
};

using Operation =
    std::variant<Probe, Get, Scan, Changes, Write, Inspect, Stop, Dump, Load, ResetFence>;

bool is_administrative(const Operation& operation);
bool is_long_poll(const Operation& operation);
// Whether it transfers one page of a larger whole.
bool is_paged(const Operation& operation);
// Errors: kUsage, kTooLarge.
Result<void, Error> validate(const Operation& operation);

enum class Status : std::uint8_t {
  // These hold for every copy of a write.
  kOk,
  kConflict,
  kFenced,
  kNotFound,
  kReusedId,  // the id belongs to a different write
  // This copy had no effect.
  kDenied,
  kFull,
  kGap,      // the changes are no longer known
  kStaleId,  // the result of an earlier copy would no longer be known
  kMissing,  // the backend does not hold this store
  kStopped,
  kUnavailable,
  // This copy may have an effect.
  kUnknown,
};
constexpr bool is_verdict(Status status) { return status <= Status::kReusedId; }

struct Response {
  Status status = Status::kOk;
  Revision revision = 0;  // of the write, or of the state that was read
  Entries entries{};
  bool has_more = false;
  std::string detail{};  // for people

  bool ok() const { return status == Status::kOk; }
  static auto fields(auto& x) {
    return std::tie(x.status, x.revision, x.entries, x.has_more, x.detail);
  }
};
inline Response failure(Status status, std::string detail = {}) {
  return {.status = status, .detail = std::move(detail)};
}
// Requires !response.ok().
Error to_error(const Response& response);
Error outcome_unknown_error(const std::string& reason);

// What a node sends to a hub, whose reply is a Response.
struct Request {
  StoreAddress store;
  Operation operation;
  static auto fields(auto& x) { return std::tie(x.store, x.operation); }
};

ByteVector encode(const Operation& operation);
ByteVector encode(const Response& response);
ByteVector encode(const Request& request);
// These return nullopt if the input is malformed, or fails validate().
std::optional<Operation> parse_operation(ConstBytes bytes);
std::optional<Response> parse_response(ConstBytes bytes);
std::optional<Request> parse_request(ConstBytes bytes);

// The text form of a location that has a successor, for the local API.
std::string plan_text(const records::StoreLocation& plan);
std::optional<records::StoreLocation> parse_plan(std::string_view text);

// Distinguishes the store's file or etcd prefix from those of other generations.
std::string storage_name(const StoreAddress& store);

}  // namespace ginnel::kv

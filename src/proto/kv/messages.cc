#include "proto/kv/messages.h"

#include <ginnel/remedy.h>

#include <charconv>

#include "base/printable.h"
#include "base/problem_ids.h"
#include "proto/records/codec.h"

namespace ginnel::kv {
namespace {

constexpr std::size_t kDetailBytesMax = 512;

Result<void, Error> check_length(std::string_view key) {
  if (key.size() <= kKeyBytesMax) return {};
  return Fail(Error{Errc::kTooLarge, "the key exceeds 512 bytes", "use a shorter key"});
}

Result<void, Error> check_key(const std::string& key) {
  if (!key.empty() && printable(key) == key) return check_length(key);
  return Fail(Error{Errc::kUsage, "a key must be nonempty UTF-8 without control characters",
                    "encode a binary key, for example in hexadecimal"});
}

struct Validator {
  using Outcome = Result<void, Error>;
  Outcome operator()(const Get& get) const { return check_key(get.key); }
  Outcome operator()(const ResetFence& reset) const { return check_key(reset.key); }
  Outcome operator()(const Changes& changes) const { return check_length(changes.prefix); }
  Outcome operator()(const Scan& scan) const {
    return check_length(std::ranges::max(scan.prefix, scan.after, {}, std::ranges::size));
  }
  Outcome operator()(const Write& write) const {
    if (!write.value || write.value->size() <= kValueBytesMax) return check_key(write.key);
    return Fail(Error{Errc::kTooLarge, "the value exceeds 128 KiB",
                      "split it over several keys, or store a reference to it"});
  }
  Outcome operator()(const auto&) const { return {}; }
};

bool is_valid(const Operation& operation) { return validate(operation).has_value(); }
bool is_valid(const Response& response) { return response.status <= Status::kUnknown; }
bool is_valid(const Request& request) { return is_valid(request.operation); }

}  // namespace

std::string RequestId::text() const {
  return std::to_string(since) + "-" + to_hex(bytes_of(nonce));
}

std::optional<RequestId> RequestId::parse(std::string_view text) {
  RequestId out;
  std::from_chars(text.data(), text.data() + text.size(), out.since);
  const auto bytes = from_hex(text.substr(text.find('-') + 1));
  if (bytes) out.nonce = Reader(*bytes).array<sizeof out.nonce>();
  return generation_of(out.since) > 0 && out.text() == text ? std::optional(out) : std::nullopt;
}

ByteVector ResetFence::signing_input() const {
  return wire::make_signing_input("ginnel fence reset v1", {records::encode(key, fence, since)});
}

bool is_administrative(const Operation& operation) {
  return operation.index() >= Operation(Inspect()).index();
}

bool is_long_poll(const Operation& operation) {
  const auto* changes = std::get_if<Changes>(&operation);
  return changes && !changes->until;
}

bool is_paged(const Operation& operation) {
  return std::holds_alternative<Scan>(operation) || std::holds_alternative<Changes>(operation) ||
         std::holds_alternative<Dump>(operation) || std::holds_alternative<Load>(operation);
}

Result<void, Error> validate(const Operation& operation) {
  return std::visit(Validator(), operation);
}

Error outcome_unknown_error(const std::string& reason) {
  return {Errc::kOutcomeUnknown, "the write may or may not have been applied: " + reason,
          "it is safe to repeat if it has an expected revision or a request id"};
}

Error to_error(const Response& response) {
  const std::string detail = printable(response.detail.substr(0, kDetailBytesMax));
  switch (response.status) {
    case Status::kConflict:
      return {Errc::kConflict, "the key does not have the expected revision",
              "read it again, and retry"};
    case Status::kFenced:
      return {Errc::kFenced, "the key was written with a newer fencing token",
              Remedy::kReacquireLock};
    case Status::kNotFound: return {Errc::kUnknownKey, "no such key", hints::kListKeys};
    case Status::kReusedId:
      return {Errc::kUsage, "the request id was already used for a different write",
              "repeat that write exactly, or use a new id"};
    case Status::kDenied: return {Errc::kDenied, detail, hints::kShowPolicy};
    case Status::kFull:
      return {Errc::kLimit, "the key-value store is full: " + detail,
              "on SQLite, delete keys or free disk space; with etcd, compact and defragment it, "
              "then disarm its alarm"};
    case Status::kMissing:
      return {Errc::kUnavailable, "the key-value store is missing from its hub or etcd cluster",
              hints::kRestoreStore};
    case Status::kStopped:
      return {Errc::kUnavailable, "the key-value store was stopped for a move or restore",
              hints::kResumeStoreMove};
    default:
      return {Errc::kUnavailable, "the key-value store is unavailable: " + detail,
              hints::kCheckStore};
  }
}

ByteVector encode(const Operation& operation) { return records::encode(operation); }
ByteVector encode(const Response& response) { return records::encode(response); }
ByteVector encode(const Request& request) { return records::encode(request); }

std::optional<Operation> parse_operation(ConstBytes bytes) {
  return records::decode<Operation>(bytes, is_valid);
}
std::optional<Response> parse_response(ConstBytes bytes) {
  return records::decode<Response>(bytes, is_valid);
}
std::optional<Request> parse_request(ConstBytes bytes) {
  return records::decode<Request>(bytes, is_valid);
}

std::string plan_text(const records::StoreLocation& plan) { return to_hex(records::encode(plan)); }

std::optional<records::StoreLocation> parse_plan(std::string_view text) {
  const auto plan = records::decode<records::StoreLocation>(from_hex(text).value_or(ByteVector()));
  return plan && plan->successor ? plan : std::nullopt;
}

std::string storage_name(const StoreAddress& store) {
  return "kv-" + std::to_string(store.generation) + "-" + to_hex(bytes_of(store.nonce));
}

}  // namespace ginnel::kv

#include "daemon/etcd/messages.h"

#include <algorithm>

#include "base/printable.h"
#include "daemon/etcd/fields.h"

namespace ginnel::etcd {
namespace {

constexpr std::uint64_t kLeaseSecondsMax = 3600;
constexpr std::size_t kErrorTextBytesMax = 200;

// Both branches end by reading `master` and `offset`.
Request transaction(const std::string& prefix, const std::vector<json>& conditions,
                    std::vector<json> success) {
  std::vector<json> failure;
  for (const char* name : {"master", "offset"}) {
    const json get = {{"request_range", {{"key", encoded(prefix + name)}}}};
    success.push_back(get);
    failure.push_back(get);
  }
  return {"/v3/kv/txn",
          dump({{"compare", conditions}, {"success", success}, {"failure", failure}})};
}

// Returns JSON null if the key does not exist.
const json& key_value(const json& range) {
  const json& kvs = child(range, "kvs");
  return kvs.is_array() && !kvs.empty() ? kvs[0] : kvs;
}

}  // namespace

Request Transactions::read() const { return transaction(prefix_, {}, {}); }

Request Transactions::claim(const Snapshot& seen, std::string_view id, const std::string& lease,
                            std::uint64_t offset) const {
  return transaction(
      prefix_,
      {is_unchanged(prefix_ + "master", seen.master_revision),
       is_unchanged(prefix_ + "offset", seen.offset_revision)},
      {put(prefix_ + "master", id, lease), put(prefix_ + "offset", std::to_string(offset))});
}

Request Transactions::next_token(const Snapshot& seen) const {
  return transaction(prefix_, {is_unchanged(prefix_ + "master", seen.master_revision)},
                     {put(prefix_ + "token", "")});
}

std::optional<Snapshot> parse_snapshot(std::string_view body) {
  const json document = json::parse(body, nullptr, false);
  const json& responses = child(document, "responses");
  if (!responses.is_array() || responses.size() < 2) return std::nullopt;
  const json& master_range = child(responses[responses.size() - 2], "response_range");
  const json& offset_range = child(responses.back(), "response_range");
  if (!master_range.is_object() || !offset_range.is_object()) return std::nullopt;
  const json& master = key_value(master_range);
  const json& offset = key_value(offset_range);
  const auto offset_value = parse_number(offset.is_object() ? value_of(offset) : "0");
  if (!offset_value) return std::nullopt;
  Snapshot out{.succeeded = bool_at(document, "succeeded"),
               .revision = integer_at(child(document, "header"), "revision"),
               .offset = *offset_value,
               .offset_revision = integer_at(offset, "mod_revision"),
               .master = value_of(master),
               .master_lease = string_at(master, "lease"),
               .master_revision = integer_at(master, "mod_revision")};
  if (out.revision == 0 || out.master_revision > out.revision || out.high_water() > kFenceMax)
    return std::nullopt;
  return out;
}

Request grant_lease(Nanoseconds ttl) {
  return {"/v3/lease/grant", dump({{"TTL", std::chrono::ceil<std::chrono::seconds>(ttl).count()}})};
}

Request keep_alive(const std::string& lease) {
  return {"/v3/lease/keepalive", dump({{"ID", lease}})};
}

Request revoke_lease(const std::string& lease) {
  return {"/v3/lease/revoke", dump({{"ID", lease}})};
}

std::optional<Lease> parse_lease(std::string_view body) {
  const json document = json::parse(body, nullptr, false);
  // LeaseKeepAlive is a streaming call, whose messages the gateway wraps.
  const json& lease = document.contains("result") ? child(document, "result") : document;
  std::string id = string_at(lease, "ID");
  if (id.empty()) return std::nullopt;
  return Lease{std::move(id),
               std::chrono::seconds(std::min(integer_at(lease, "TTL"), kLeaseSecondsMax))};
}

Request authenticate(const std::string& user, std::string_view password) {
  return {"/v3/auth/authenticate", dump({{"name", user}, {"password", password}})};
}

std::optional<std::string> parse_auth_token(std::string_view body) {
  std::string token = string_at(json::parse(body, nullptr, false), "token");
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  if (token.empty() || !std::ranges::all_of(token, is_visible)) return std::nullopt;
  return token;
}

std::string parse_error_text(std::string_view body) {
  const json document = json::parse(body, nullptr, false);
  const json& status = child(document, "error").is_object() ? child(document, "error") : document;
  const std::string text = string_at(status, "message", std::string(body));
  return printable(text.substr(0, std::min(text.find('\n'), kErrorTextBytesMax)));
}

}  // namespace ginnel::etcd

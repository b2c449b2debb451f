// The encoding of fields in etcd's v3 JSON gateway.
#pragma once
#include <charconv>

#include "crypto/base64.h"
#include "daemon/etcd/messages.h"
#include "local_api/doc/json_util.h"

namespace ginnel::etcd {

using nlohmann::json;

inline std::string encoded(std::string_view text) { return crypto::to_base64(bytes_of(text)); }

inline std::string value_of(const json& kv) {
  const auto bytes = crypto::from_base64(string_at(kv, "value"));
  return bytes ? std::string(as_string_view(*bytes)) : std::string();
}

inline std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t out = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
  if (error != std::errc() || end != text.data() + text.size() || out > kFenceMax)
    return std::nullopt;
  return out;
}

// The gateway encodes 64-bit integers as strings and omits zeros.
inline std::uint64_t integer_at(const json& object, std::string_view key) {
  return parse_number(string_at(object, key)).value_or(0);
}

inline json is_unchanged(const std::string& key, std::uint64_t revision) {
  return {{"key", encoded(key)}, {"target", "MOD"}, {"mod_revision", std::to_string(revision)}};
}

inline json put(const std::string& key, std::string_view value, const std::string& lease = "0") {
  return {{"request_put", {{"key", encoded(key)}, {"value", encoded(value)}, {"lease", lease}}}};
}

}  // namespace ginnel::etcd

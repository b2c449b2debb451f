// Lenient accessors for JSON that has no struct in local_api/doc, such as etcd's responses. They
// never fail: a missing or mistyped value is treated as absent.
#pragma once
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace ginnel {

// Returns JSON null if the key is missing.
inline const nlohmann::json& child(const nlohmann::json& object, std::string_view key) {
  static const nlohmann::json none;
  const auto found = object.find(key);
  return found == object.end() ? none : *found;
}

inline std::string string_at(const nlohmann::json& object, std::string_view key,
                             std::string fallback = {}) {
  const nlohmann::json& value = child(object, key);
  return value.is_string() ? value.get<std::string>() : std::move(fallback);
}

inline bool bool_at(const nlohmann::json& object, std::string_view key, bool fallback = false) {
  const nlohmann::json& value = child(object, key);
  return value.is_boolean() ? value.get<bool>() : fallback;
}

// Serializes to one line, replacing invalid UTF-8, which a peer could use to make json::dump()
// throw.
inline std::string dump(const nlohmann::json& document) {
  return document.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace ginnel

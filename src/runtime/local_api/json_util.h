// JSON helpers for the local API, shared by the daemon, gossip agents, the library and the CLI.
//
// Accessors never fail: a missing or mistyped value is treated as absent. `Json` is nlohmann::json,
// or ordered_json where key order is visible to users.
// These helpers are in namespace ginnel because their callers are in four different namespaces.
#pragma once
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/instant.h"
#include "crypto/base64.h"

namespace ginnel {

// Returns JSON null if the key is missing.
template <class Json>
const Json& child(const Json& object, std::string_view key) {
  static const Json none;
  const auto found = object.find(key);
  return found == object.end() ? none : *found;
}

template <class Json>
std::string string_at(const Json& object, std::string_view key, std::string fallback = {}) {
  const Json& value = child(object, key);
  return value.is_string() ? value.template get<std::string>() : std::move(fallback);
}

template <class Json>
bool bool_at(const Json& object, std::string_view key, bool fallback = false) {
  const Json& value = child(object, key);
  return value.is_boolean() ? value.template get<bool>() : fallback;
}

template <class Json>
std::optional<double> number_at(const Json& object, std::string_view key) {
  const Json& value = child(object, key);
  return value.is_number() ? std::optional(value.template get<double>()) : std::nullopt;
}

// Skips elements that are not strings.
template <class Json>
std::vector<std::string> strings_at(const Json& object, std::string_view key) {
  std::vector<std::string> out;
  const Json& list = child(object, key);
  if (!list.is_array()) return out;
  for (const Json& entry : list) {
    if (entry.is_string()) out.push_back(entry.template get<std::string>());
  }
  return out;
}

// Sorts an array of objects by a field.
template <class Json>
Json sorted_by(Json rows, std::string_view key) {
  std::stable_sort(rows.begin(), rows.end(),
                   [key](const Json& a, const Json& b) { return child(a, key) < child(b, key); });
  return rows;
}

// Returns `fallback` for negative or implausibly large values.
template <class Json>
Nanoseconds seconds_at(const Json& object, std::string_view key, Nanoseconds fallback) {
  constexpr double kSecondsMax = 4e9;
  const double seconds = number_at(object, key).value_or(-1);
  if (!(seconds >= 0) || seconds > kSecondsMax) return fallback;
  return std::chrono::duration_cast<Nanoseconds>(std::chrono::duration<double>(seconds));
}

// Returns the payload in `data` or `data_b64`, or nullopt if it is missing or invalid.
template <class Json>
std::optional<ByteVector> get_data(const Json& object) {
  const Json& text = child(object, "data");
  if (text.is_string()) return to_vector(bytes_of(text.template get_ref<const std::string&>()));
  const Json& base64 = child(object, "data_b64");
  if (!base64.is_string()) return std::nullopt;
  return crypto::from_base64(base64.template get_ref<const std::string&>());
}

// Like get_data(), but a missing payload is empty.
template <class Json>
std::optional<ByteVector> get_data_or_empty(const Json& object) {
  return object.contains("data") || object.contains("data_b64") ? get_data(object) : ByteVector();
}

// Returns false for large payloads that JSON escaping (up to 6x) would inflate more than base64.
inline bool is_compact_as_json(ConstBytes data) {
  constexpr std::size_t kSmallBytes = std::size_t{64} << 10;
  if (data.size() <= kSmallBytes) return true;
  constexpr std::string_view kShortEscapes = "\"\\\b\t\n\f\r";
  std::size_t overhead = 0;
  for (const char c : as_string_view(data)) {
    if (kShortEscapes.find(c) != kShortEscapes.npos) {
      overhead += 1;
    } else if (static_cast<unsigned char>(c) < ' ') {
      overhead += 5;
    }
  }
  return overhead <= data.size() / 3;
}

// `text` must be a JSON string.
inline bool is_utf8(const nlohmann::json& text) {
  try {
    (void)text.dump();
    return true;
  } catch (const nlohmann::json::type_error&) {
    return false;
  }
}

// Stores the payload in `data` if it is UTF-8 and escapes compactly, otherwise in `data_b64`.
template <class Json>
void put_data(Json& object, ConstBytes data) {
  nlohmann::json text = as_string_view(data);
  if (is_compact_as_json(data) && is_utf8(text)) {
    object["data"] = std::move(text);
  } else {
    object["data_b64"] = crypto::to_base64(data);
  }
}

// Serializes to one line, replacing invalid UTF-8, which a peer could use to make json::dump()
// throw.
template <class Json>
std::string dump_compact(const Json& document) {
  return document.dump(-1, ' ', false, Json::error_handler_t::replace);
}
inline std::string dump(const nlohmann::json& document) { return dump_compact(document); }

}  // namespace ginnel

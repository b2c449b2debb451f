// Parses TOML into plain values with source positions. The only user of the TOML library.
#pragma once
#include <ginnel/result.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "config/problem.h"

namespace ginnel::config {

enum class ValueType : std::uint8_t {
  kString,
  kInteger,
  kFloat,
  kBoolean,
  kList,
  kTable,
  kTime,  // unused by any key
};
// Describes a type for error messages, such as "a string".
std::string_view type_name(ValueType type);

struct Field;

struct Value {
  ValueType type = ValueType::kString;
  Position begin{};
  Position end{};  // one past the last character
  std::string text{};
  std::int64_t integer = 0;
  bool boolean = false;
  std::vector<Value> items;   // for kList
  std::vector<Field> fields;  // for kTable, in the order of the file

  const Field* find(std::string_view key) const;
  // For a key that takes a string or an integer.
  std::string scalar_text() const {
    return type == ValueType::kInteger ? std::to_string(integer) : text;
  }
};

struct Field {
  std::string key;
  Position at;
  Value value;
};

// Returns the root table, or the first syntax error.
Result<Value, Problem> parse_toml(std::string_view text);

// `text` as a TOML string, with quotes.
std::string toml_string(std::string_view text);
// The value as TOML on one line.
std::string to_toml(const Value& value);

}  // namespace ginnel::config

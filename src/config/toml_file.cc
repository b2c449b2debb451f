#include "config/toml_file.h"

#include <toml++/toml.h>

#include <algorithm>

#include "base/byte_order_mark.h"
#include "base/join_text.h"
#include "config/toml_syntax.h"

namespace ginnel::config {
namespace {

Position position_of(const toml::source_position& at) { return {at.line, at.column}; }

Value convert(const toml::node& node);

Value convert_table(const toml::table& table) {
  Value out{.type = ValueType::kTable};
  for (const auto& [key, node] : table) {
    out.fields.push_back({std::string(key.str()), position_of(key.source().begin), convert(node)});
  }
  // toml++ sorts keys; restore file order so that problems are reported in order.
  std::ranges::stable_sort(
      out.fields, {}, [](const Field& field) { return std::pair(field.at.line, field.at.column); });
  return out;
}

Value convert_list(const toml::array& array) {
  Value out{.type = ValueType::kList};
  for (const toml::node& node : array) out.items.push_back(convert(node));
  return out;
}

Value convert_scalar(const toml::node& node) {
  Value out;
  if (const auto* text = node.as_string()) {
    out.text = text->get();
  } else if (const auto* integer = node.as_integer()) {
    out.type = ValueType::kInteger;
    out.integer = integer->get();
  } else if (const auto* boolean = node.as_boolean()) {
    out.type = ValueType::kBoolean;
    out.boolean = boolean->get();
  } else {
    out.type = node.is_floating_point() ? ValueType::kFloat : ValueType::kTime;
  }
  return out;
}

Value convert(const toml::node& node) {
  Value out = node.is_table()   ? convert_table(*node.as_table())
              : node.is_array() ? convert_list(*node.as_array())
                                : convert_scalar(node);
  out.begin = position_of(node.source().begin);
  out.end = position_of(node.source().end);
  return out;
}

}  // namespace

std::string_view type_name(ValueType type) {
  switch (type) {
    case ValueType::kString: return "a string";
    case ValueType::kInteger: return "an integer";
    case ValueType::kFloat: return "a float";
    case ValueType::kBoolean: return "true or false";
    case ValueType::kList: return "a list";
    case ValueType::kTable: return "a table";
    case ValueType::kTime: return "a date or time";
  }
  return "an unknown type";
}

const Field* Value::find(std::string_view key) const {
  const auto found = std::ranges::find(fields, key, &Field::key);
  return found == fields.end() ? nullptr : &*found;
}

Result<Value, Problem> parse_toml(std::string_view text) {
  if (has_utf16_mark(text))
    return Fail(
        Problem{{1, 1}, Errc::kConfigSyntax, "the file is in UTF-16; save it as UTF-8", ""});
  if (auto problem = check_toml_nesting(text)) return Fail(*std::move(problem));
  try {
    return convert(toml::parse(text));
  } catch (const toml::parse_error& error) {
    return Fail(toml_problem(position_of(error.source().begin), error.description()));
  }
}

std::string toml_string(std::string_view text) {
  constexpr std::string_view kHex = "0123456789abcdef";
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (byte < 0x20 || byte == 0x7f) {
      out += "\\u00";
      out += kHex[byte >> 4];
      out += kHex[byte & 15];
    } else {
      out += c;
    }
  }
  return out + "\"";
}

std::string to_toml(const Value& value) {
  switch (value.type) {
    case ValueType::kInteger: return std::to_string(value.integer);
    case ValueType::kBoolean: return value.boolean ? "true" : "false";
    case ValueType::kList: return "[" + join_text(value.items, ", ", to_toml) + "]";
    default: return toml_string(value.text);
  }
}

}  // namespace ginnel::config

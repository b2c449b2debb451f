// set_key() has three cases:
//
//  1. The key exists: the bytes of its value are replaced.
//  2. Only its section exists: the key is added after the section's last key.
//  3. Neither exists: a new section is added at the end.
//
// The result is parsed again. If the key does not have the wanted value then, the edit fails.
#include "config/edit.h"

#include "base/byte_order_mark.h"
#include "config/load.h"
#include "config/toml_file.h"

namespace ginnel::config {
namespace {

struct KeyPath {
  std::string_view section;
  std::string_view key;
};
KeyPath split(std::string_view path) {
  const auto dot = path.find('.');
  return {path.substr(0, dot), path.substr(dot + 1)};
}

const Value* find_value(const Value& root, const KeyPath& path) {
  const Field* section = root.find(path.section);
  const Field* key = section == nullptr ? nullptr : section->value.find(path.key);
  return key == nullptr ? nullptr : &key->value;
}

std::size_t start_of(std::string_view text) {
  return text.starts_with(kUtf8Mark) ? kUtf8Mark.size() : 0;
}

// The byte offset of a position. Columns count characters (UTF-8), not bytes.
std::size_t offset_of(std::string_view text, Position at) {
  std::size_t offset = start_of(text);
  for (std::uint32_t line = 1; line < at.line; ++line) {
    const auto end = text.find('\n', offset);
    if (end == std::string_view::npos) return text.size();
    offset = end + 1;
  }
  for (std::uint32_t column = 1; column < at.column && offset < text.size(); ++column) {
    ++offset;
    while (offset < text.size() && (static_cast<unsigned char>(text[offset]) & 0xc0) == 0x80)
      ++offset;
  }
  return offset;
}

std::string_view trimmed(std::string_view line) {
  const auto first = line.find_first_not_of(" \t\r");
  if (first == std::string_view::npos) return {};
  return line.substr(first, line.find_last_not_of(" \t\r") - first + 1);
}

bool is_header_of(std::string_view line, std::string_view section) {
  line = trimmed(line.substr(0, line.find('#')));
  if (line.size() < 2 || line.front() != '[' || line.back() != ']') return false;
  return trimmed(line.substr(1, line.size() - 2)) == section;
}

// Returns the offset after the line of the section's last key, or npos if it has no header.
std::size_t end_of_section(std::string_view text, const Value& root, std::string_view section) {
  std::size_t offset = start_of(text);
  std::size_t after = std::string_view::npos;
  while (offset < text.size() && after == std::string_view::npos) {
    const std::size_t end = std::min(text.find('\n', offset), text.size());
    if (is_header_of(text.substr(offset, end - offset), section))
      after = std::min(end + 1, text.size());
    offset = end + 1;
  }
  const Field* table = root.find(section);
  if (after == std::string_view::npos || table == nullptr) return std::string_view::npos;
  for (const Field& field : table->value.fields) {
    const std::size_t end = text.find('\n', offset_of(text, field.value.end));
    after = std::max(after, end == std::string_view::npos ? text.size() : end + 1);
  }
  return after;
}

std::string insert_line(std::string_view text, std::size_t at, const std::string& line) {
  std::string out(text.substr(0, at));
  if (!out.empty() && out.back() != '\n') out += '\n';
  return out + line + "\n" + std::string(text.substr(at));
}

bool round_trips(std::string_view text, const KeyPath& path, std::string_view literal) {
  const auto root = parse_toml(text);
  const Value* value = root ? find_value(*root, path) : nullptr;
  return value != nullptr && to_toml(*value) == literal;
}

std::size_t count_keys(const Value& root) {
  std::size_t count = 0;
  for (const Field& section : root.fields) {
    count += section.value.type == ValueType::kTable ? section.value.fields.size() : 1;
  }
  return count;
}

}  // namespace

std::optional<std::string> set_key(std::string_view text, std::string_view path,
                                   std::string_view literal) {
  const auto root = parse_toml(text);
  if (!root) return std::nullopt;
  const KeyPath names = split(path);
  const std::string line = std::string(names.key) + " = " + std::string(literal);
  std::string out(text);
  if (const Value* value = find_value(*root, names)) {
    const std::size_t begin = offset_of(text, value->begin);
    out.replace(begin, offset_of(text, value->end) - begin, literal);
  } else if (const std::size_t at = end_of_section(text, *root, names.section);
             at != std::string_view::npos) {
    out = insert_line(text, at, line);
  } else {
    const std::string gap = text.empty() ? "" : "\n";
    out = insert_line(text, text.size(), gap + "[" + std::string(names.section) + "]\n" + line);
  }
  if (!round_trips(out, names, literal)) return std::nullopt;
  return out;
}

std::optional<std::string> unset_key(std::string_view text, std::string_view path) {
  const auto before = parse_toml(text);
  if (!before) return std::nullopt;
  const KeyPath names = split(path);
  std::string out(text);
  const Value* value = find_value(*before, names);
  if (value == nullptr) return out;
  const std::size_t begin = offset_of(text, {value->begin.line, 1});
  out.erase(begin, offset_of(text, {value->end.line + 1, 1}) - begin);
  const auto after = parse_toml(out);
  if (!after || count_keys(*after) + 1 != count_keys(*before)) return std::nullopt;
  if (after->find(names.section) != nullptr) return out;
  // A dotted key implied the section, and even an empty [hub] is significant.
  return insert_line(out, out.size(), "[" + std::string(names.section) + "]");
}

}  // namespace ginnel::config

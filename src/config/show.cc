#include "config/show.h"

#include <algorithm>

#include "base/join_text.h"
#include "config/schema.h"

namespace ginnel::config {
namespace {

std::string section_header(std::string_view path) {
  const std::string_view section = path.substr(0, path.rfind('.'));
  if (section.starts_with("wireguard.peer[")) return "[[wireguard.peer]]";
  if (section.starts_with("allow[")) return "[[allow]]";
  return "[" + std::string(section) + "]";
}

// Keys without a fixed default are commented out.
std::string format_setting(const Setting& setting) {
  const std::string name = setting.path.substr(setting.path.rfind('.') + 1);
  if (is_secret(setting.path) && !setting.toml.empty()) return name + " = " + toml_string(kHidden);
  return setting.toml.empty() ? "# " + name + " =" : name + " = " + setting.toml;
}

}  // namespace

std::string show(std::span<const Setting> settings, const ShowOptions& options) {
  constexpr std::size_t kOriginColumn = 40;
  std::string out;
  std::string_view section;  // the section of the last header
  for (const Setting& setting : settings) {
    const std::string_view path = setting.path;
    if (const auto current = path.substr(0, path.rfind('.')); current != section || out.empty()) {
      out += (out.empty() ? "" : "\n") + section_header(path) + "\n";
      section = current;
    }
    std::string line = format_setting(setting);
    if (options.origin) {
      line.resize(std::max(line.size() + 2, kOriginColumn), ' ');
      line += "# " + setting.origin;
    }
    out += line + "\n";
  }
  return out;
}

std::string plain_value(const Setting& setting) {
  if (setting.toml.empty()) return "";
  if (is_secret(setting.path)) return std::string(kHidden);
  const auto parsed = parse_toml("x = " + setting.toml + "\n");
  if (!parsed || parsed->fields.empty()) return setting.toml;
  const Value& value = parsed->fields[0].value;
  if (value.type == ValueType::kString) return value.text;
  if (value.type != ValueType::kList) return to_toml(value);
  return join_text(value.items, "\n", &Value::text);
}

}  // namespace ginnel::config

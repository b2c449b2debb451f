#include "local_api/server/body_values.h"

namespace ginnel::local_api {
namespace {

// Finds the closing quote of the string starting at `pos`, skipping escaped quotes. Optimized for
// long strings without escapes.
std::size_t end_of_string(std::string_view json, std::size_t pos) {
  for (pos = json.find('"', pos); pos != std::string_view::npos; pos = json.find('"', pos + 1)) {
    const std::size_t before = json.find_last_not_of('\\', pos - 1);
    if ((pos - 1 - before) % 2 == 0) return pos;
  }
  return json.size();
}

}  // namespace

// Every value except the first comes after one of these characters.
std::size_t max_json_values(std::string_view json) {
  std::size_t out = 1;
  for (std::size_t pos = 0; pos < json.size(); ++pos) {
    const char c = json[pos];
    if (c == '"') {
      pos = end_of_string(json, pos + 1);
    } else if (c == '[' || c == '{' || c == ',' || c == ':') {
      ++out;
    }
  }
  return out;
}

}  // namespace ginnel::local_api

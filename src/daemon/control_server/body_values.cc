#include "daemon/control_server/body_values.h"

namespace ginnel::control_api {
namespace {

// Finds the quote that ends the string whose first byte is at `at`. A quote after an odd number of
// backslashes does not end it. Most strings are long and have no backslash.
std::size_t end_of_string(std::string_view json, std::size_t at) {
  for (at = json.find('"', at); at != std::string_view::npos; at = json.find('"', at + 1)) {
    const std::size_t before = json.find_last_not_of('\\', at - 1);
    if ((at - 1 - before) % 2 == 0) return at;
  }
  return json.size();
}

}  // namespace

// Every value except the first comes after one of these characters.
std::size_t values_at_most(std::string_view json) {
  std::size_t out = 1;
  for (std::size_t at = 0; at < json.size(); ++at) {
    const char c = json[at];
    if (c == '"') {
      at = end_of_string(json, at + 1);
    } else if (c == '[' || c == '{' || c == ',' || c == ':') {
      ++out;
    }
  }
  return out;
}

}  // namespace ginnel::control_api

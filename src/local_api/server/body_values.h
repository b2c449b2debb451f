// Bounds the cost of parsing JSON: a two-byte value takes about 100 bytes once parsed.
#pragma once
#include <cstddef>
#include <string_view>

namespace ginnel::local_api {

// Returns an upper bound on the number of keys and values. Accepts any input and does not allocate.
std::size_t max_json_values(std::string_view json);

}  // namespace ginnel::local_api

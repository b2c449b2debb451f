// Byte spans and hex encoding.
#pragma once
#include <algorithm>
#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace ginnel {

using Bytes = std::span<std::byte>;
using ConstBytes = std::span<const std::byte>;
using ByteVector = std::vector<std::byte>;

inline ConstBytes bytes_of(std::string_view text) {
  return std::as_bytes(std::span(text.data(), text.size()));
}
template <std::size_t N>
ConstBytes bytes_of(const std::array<std::uint8_t, N>& array) {
  return std::as_bytes(std::span(array));
}
inline std::string_view as_string_view(ConstBytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
inline ByteVector to_vector(ConstBytes bytes) { return {bytes.begin(), bytes.end()}; }

inline bool equal(ConstBytes a, ConstBytes b) { return std::ranges::equal(a, b); }

// Converts between host byte order and `kOrder`, in either direction.
template <std::endian kOrder, std::unsigned_integral Int>
constexpr Int convert_endian(Int value) {
  if constexpr (kOrder == std::endian::native) return value;
  return std::byteswap(value);
}

// Returns lowercase hex.
std::string to_hex(ConstBytes bytes);
// Returns nullopt on odd length or a non-hex character.
std::optional<ByteVector> from_hex(std::string_view text);

}  // namespace ginnel

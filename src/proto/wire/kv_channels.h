// The request channels of the key-value store (docs/protocol.md section 13.4).
#pragma once
#include <string_view>

namespace ginnel::wire {

inline constexpr std::string_view kKvChannel = "ginnel.kv";
inline constexpr std::string_view kKvPageChannel = "ginnel.kv.pages";  // also for long polls

constexpr bool is_kv_channel(std::string_view name) {
  return name == kKvChannel || name == kKvPageChannel;
}

}  // namespace ginnel::wire

// The `paths.prefer` setting.
#pragma once
#include <cstdint>

namespace ginnel::path {

// When a relay may replace a working direct path. If two nodes disagree, the later value applies.
enum class Preference : std::uint8_t {
  kAuto,     // if it is much better
  kFastest,  // if it is measurably better
  kDirect,   // never
};

}  // namespace ginnel::path

// What each network level requires of a node. See docs/design/compatibility.md.
#pragma once
#include <array>
#include <string>

#include "proto/records/level.h"

namespace ginnel::node {

// The oldest release that can read a level, and that this one still works with.
struct LevelRequirement {
  std::pair<unsigned, unsigned> release;  // major and minor
  std::uint8_t wire_version = 0;

  std::string release_text() const {
    return std::to_string(release.first) + "." + std::to_string(release.second);
  }
};

// `level` must be from kBaseLevel to kNewestLevel.
constexpr LevelRequirement requirement_of(records::Level level) {
  constexpr std::array kRequirements = {LevelRequirement{{0, 5}, 6}, LevelRequirement{{0, 5}, 6},
                                        LevelRequirement{{0, 5}, 6}};
  static_assert(kRequirements.size() == records::kNewestLevel - records::kBaseLevel + 1);
  return kRequirements.at(level - records::kBaseLevel);
}

// The text of the rejection of a node that is too old, which prints it as it is.
inline std::string too_old_text(records::Level level) {
  return "the network needs ginnel " + requirement_of(level).release_text() +
         " or later; upgrade this node";
}

}  // namespace ginnel::node

#include "local_api/status/level_status.h"

#include <sstream>

#include "io/clock.h"
#include "node/core/levels.h"
#include "node/node.h"
#include "node/reporting/sighting_service.h"

namespace ginnel {

LevelReadiness readiness_of(const node::Node& node, const Id& member) {
  const auto seen = node.sightings().find(io::now(), member);
  if (!seen || seen->software_version.empty()) return LevelReadiness::kNotSeen;
  std::pair<unsigned, unsigned> release;
  char dot = 0;
  std::istringstream(seen->software_version) >> release.first >> dot >> release.second;
  return release < node::requirement_of(records::kNewestLevel).release ? LevelReadiness::kTooOld
                                                                       : LevelReadiness::kReady;
}

std::vector<records::Member> members_with_access(const node::Node& node) {
  std::vector<records::Member> out = node.registry().members();
  std::erase_if(out, [&](const records::Member& member) {
    const Wall end = records::end_of(node.authority().tenure_of(member.membership.provenance()));
    if (member.verdict != records::Verdict::kValid || std::min(member.not_after, end) <= io::wall())
      return true;
    if (!member.membership.terms().is_ephemeral) return false;
    const auto seen = node.sightings().find(io::now(), member.id);
    return !seen || !seen->is_online;
  });
  return out;
}

}  // namespace ginnel

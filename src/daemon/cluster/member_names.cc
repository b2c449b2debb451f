#include "daemon/cluster/member_names.h"

#include "base/peer_text.h"

namespace ginnel::gossip {

std::vector<std::string> members_called(const swim::Agent& agent, const std::string& word) {
  std::vector<std::string> out;
  if (agent.member(word)) return {word};
  for (const swim::MemberInfo& member : agent.members()) {
    if (is_same_name(member.name, word)) out.push_back(member.name);
  }
  if (out.empty()) out.push_back(word);
  return out;
}

}  // namespace ginnel::gossip

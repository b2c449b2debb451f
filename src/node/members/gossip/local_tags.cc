#include "node/members/gossip/local_tags.h"

#include <algorithm>

namespace ginnel::node {
namespace {

constexpr std::string_view kRole = "role";
constexpr char kSet = '+', kDeleted = '-';

}  // namespace

void LocalTags::set_certified(Role role,
                              const std::vector<std::pair<std::string, std::string>>& tags) {
  certified_.clear();
  for (const auto& [key, value] : tags) certified_.insert_or_assign(key, value);
  certified_.insert_or_assign(std::string(kRole), role == Role::kHub ? "hub" : "peer");
}

bool LocalTags::change(const Tags& set, const std::vector<std::string>& del) {
  if (set.contains(std::string(kRole)) || std::ranges::find(del, kRole) != del.end()) return false;
  for (const auto& [key, value] : set) {
    set_.insert_or_assign(key, value);
    del_.erase(key);
  }
  for (const std::string& key : del) {
    set_.erase(key);
    if (certified_.contains(key)) del_.insert(key);
  }
  return true;
}

LocalTags::Tags LocalTags::all() const {
  Tags out = certified_;
  for (const std::string& key : del_) out.erase(key);
  for (const auto& [key, value] : set_) out.insert_or_assign(key, value);
  return out;
}

// The changes are stored as a tag map, in which each key has the prefix kSet or kDeleted.
ByteVector LocalTags::serialize() const {
  Tags changes;
  for (const auto& [key, value] : set_) changes.emplace(kSet + key, value);
  for (const std::string& key : del_) changes.emplace(kDeleted + key, "");
  return swim::serf::encode_tags(changes);
}

void LocalTags::load(ConstBytes stored) {
  set_.clear();
  del_.clear();
  for (const auto& [change, value] : swim::serf::decode_tags(stored).value_or(Tags())) {
    if (change.empty() || change.substr(1) == kRole) continue;
    if (change[0] == kSet) set_.emplace(change.substr(1), value);
    if (change[0] == kDeleted) del_.insert(change.substr(1));
  }
}

}  // namespace ginnel::node

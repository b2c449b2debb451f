#include "daemon/overlay_dns/saved_tags.h"

#include "node/node.h"
#include "proto/records/codec.h"

namespace ginnel::daemon {
namespace {

// A list of strings. Each three are a member's Id, a key and its value.
constexpr std::string_view kSavedTagsState = "member-tags";

}  // namespace

void SavedTags::load() {
  tags_.clear();
  const auto stored = engine_.startup_state().store.get(kSavedTagsState);
  if (!stored || !*stored) return;
  const auto fields = records::decode<std::vector<std::string>>(**stored);
  for (std::size_t i = 0; fields && i + 3 <= fields->size(); i += 3) {
    if (const auto id = Id::parse((*fields)[i]))
      tags_[*id].emplace_back((*fields)[i + 1], (*fields)[i + 2]);
  }
}

NodeTags SavedTags::of(const Id& member) const {
  const auto found = tags_.find(member);
  return found == tags_.end() ? NodeTags() : found->second;
}

void SavedTags::update(const Id& member) {
  const node::Peer* peer = engine_.node().directory().find(member);
  if (!peer || peer->record.is_ephemeral || peer->record.tags == of(member)) return;
  if (peer->record.is_name_approved && !engine_.node().authority().uses_shared_secret()) return;
  tags_[member] = peer->record.tags;
  has_changes_ = true;
}

void SavedTags::save() {
  if (!std::exchange(has_changes_, false)) return;
  std::erase_if(tags_,
                [&](const auto& entry) { return !engine_.node().pins().contains(entry.first); });
  std::vector<std::string> fields;
  for (const auto& [id, tags] : tags_) {
    for (const auto& [key, value] : tags) fields.append_range(std::array{id.text(), key, value});
  }
  engine_.save(kSavedTagsState, records::encode(fields));
}

}  // namespace ginnel::daemon

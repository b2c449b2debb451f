#include "proto/swim/metadata/watch.h"

#include "proto/swim/metadata/limits.h"

namespace ginnel::swim::metadata {

bool Watch::matches(const std::string& wire_key) const {
  return match_ == Match::kPrefix ? wire_key.starts_with(pattern_) : wire_key == pattern_;
}

void Watch::mark(const Key& changed) {
  std::string wire_key = changed.wire();
  if (!matches(wire_key)) return;
  if (dirty_.size() >= kEntriesMax) return rescan();
  dirty_.insert(std::move(wire_key));
}

void Watch::scan(const Store& store) {
  dirty_.clear();
  for (const auto& [wire_key, version] : seen_) dirty_.insert(wire_key);
  store.for_each([&](const Entry& entry) {
    if (!entry.deleted && matches(entry.key)) dirty_.insert(entry.key);
  });
}

std::optional<WatchUpdate> Watch::peek(const Store& store) {
  if (std::exchange(needs_scan_, false)) scan(store);
  while (!dirty_.empty()) {
    auto next = dirty_.upper_bound(cursor_);
    if (next == dirty_.end()) next = dirty_.begin();
    const Entry* entry = store.find(*next);
    const auto seen = seen_.find(*next);
    if (entry == nullptr || entry->deleted) {
      if (seen != seen_.end())
        return WatchUpdate{*Key::from_wire(*next), entry ? entry->version : Version{}, {}, true};
    } else if (seen == seen_.end() || seen->second != entry->version) {
      return WatchUpdate{*Key::from_wire(*next), entry->version, entry->value};
    }
    dirty_.erase(next);
  }
  return std::nullopt;
}

void Watch::pop(const WatchUpdate& update) {
  cursor_ = update.key.wire();
  dirty_.erase(cursor_);
  if (update.deleted) {
    seen_.erase(cursor_);
  } else {
    seen_[cursor_] = update.version;
  }
}

}  // namespace ginnel::swim::metadata

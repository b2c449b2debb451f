#include "proto/directory/watch_list.h"

namespace ginnel::directory {
namespace {

constexpr std::size_t kFetchesPerWatchMax = 1024;

}  // namespace

void WatchList::restart() {
  keys_.clear();
  changed_.clear();
  fetches_.clear();
  is_reset_ = true;
  require_sync();
}

void WatchList::add(Key key, Mode mode) {
  const auto [entry, is_new] = keys_.try_emplace(key, Watched{mode, sequence_ + 1});
  if (is_new) {
    changed_.insert(key);
    needs_sequence_ = true;
  } else if (entry->second.mode == Mode::kLookup && mode != Mode::kLookup) {
    // The hub has treated it as an unlimited watch all along, so nothing needs to be sent.
    entry->second.mode = Mode::kUnlimited;
  }
}

void WatchList::remove(Key key) {
  if (keys_.erase(key) > 0) changed_.insert(key);
}

void WatchList::require_sync() {
  required_ = sequence_ + 1;
  needs_sequence_ = true;
}

bool WatchList::flush(std::uint32_t limit, const std::function<bool(ConstBytes)>& send) {
  if (!has_output()) return false;
  Watch watch{sequence_ + (needs_sequence_ ? 1 : 0), is_reset_, limit};
  for (const Key key : changed_) {
    const auto mode = mode_of(key);
    if (!mode) watch.removed.push_back(key);
    if (mode == Mode::kUnlimited) watch.added.push_back(key);
    if (mode == Mode::kLimited) watch.limited.push_back(key);
    if (mode == Mode::kLookup) watch.looked_up.push_back(key);
  }
  auto next = fetches_.begin();
  for (; next != fetches_.end() && watch.fetched.size() < kFetchesPerWatchMax; ++next)
    watch.fetched.push_back({next->first, next->second});
  if (!send(encode(watch))) return false;
  sequence_ = watch.sequence;
  is_reset_ = needs_sequence_ = false;
  changed_.clear();
  fetches_.erase(fetches_.begin(), next);
  return true;
}

bool WatchList::handle(const Overflow& overflow) {
  if (mode_of(overflow.key) != Mode::kLimited) return false;
  remove(overflow.key);
  return true;
}

std::optional<WatchList::Mode> WatchList::mode_of(Key key) const {
  const auto found = keys_.find(key);
  return found == keys_.end() ? std::nullopt : std::optional(found->second.mode);
}

std::vector<Key> WatchList::keys() const {
  std::vector<Key> out;
  for (const auto& [key, watched] : keys_) out.push_back(key);
  return out;
}

bool WatchList::is_answered(Key key) const {
  const auto is_covered_by = [&](Key candidate) {
    const auto found = keys_.find(candidate);
    return found != keys_.end() && found->second.sequence <= synced_.sequence;
  };
  return is_synced() && (is_covered_by(kAll) || is_covered_by(key));
}

}  // namespace ginnel::directory

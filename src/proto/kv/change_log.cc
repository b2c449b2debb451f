#include "proto/kv/change_log.h"

namespace ginnel::kv {
namespace {

// Bounds the time that one request takes on the control thread.
constexpr std::ptrdiff_t kScannedEntriesMax = 4096;

}  // namespace

bool ChangeLog::append(Feed feed) {
  if (!feed.changes.ok()) {
    problem_ = failure(feed.changes.status, feed.changes.detail);
    return true;
  }
  if (is_current() && feed.changes.revision == head_) return false;
  problem_.reset();
  if (feed.after != head_) {
    entries_.clear();
    bytes_ = 0;
    tail_ = feed.after;
  }
  // Trimming comes first, so that a large feed still reaches the watchers that are waiting.
  for (; bytes_ > bytes_max_; entries_.pop_front()) {
    tail_ = entries_.front().revision;
    bytes_ -= entries_.front().cost();
  }
  for (Entry& entry : feed.changes.entries)
    bytes_ += entries_.emplace_back(std::move(entry)).cost();
  head_ = feed.changes.revision;
  return true;
}

std::deque<Entry>::const_iterator ChangeLog::first_after(Revision revision) const {
  return std::ranges::upper_bound(entries_, revision, {}, &Entry::revision);
}

Revision ChangeLog::end_of(const Changes& query) const {
  const auto first = first_after(query.after);
  const Revision end =
      entries_.end() - first > kScannedEntriesMax ? first[kScannedEntriesMax].revision : head_;
  return std::min(end, query.until.value_or(end));
}

bool ChangeLog::has_gap(const Changes& query) const {
  return query.after < tail_ || generation_of(query.after) != generation_of(head_);
}

bool ChangeLog::advance(Changes& query) const {
  if (!is_current()) return problem_.has_value();
  if (has_gap(query)) return true;
  const Revision end = end_of(query);
  for (auto it = first_after(query.after); it != entries_.end() && it->revision <= end; ++it) {
    if (!it->key.starts_with(query.prefix)) continue;
    query.after = it->revision - 1;  // earlier entries may have the same revision
    return true;
  }
  query.after = std::max(query.after, end);
  return query.until == end || end < head_;
}

Response ChangeLog::answer(const Changes& query) const {
  if (!is_current())
    return problem_.value_or(failure(Status::kUnavailable, "its backend has not responded"));
  // A log that stays behind its client belongs to a store that was rolled back.
  if (has_gap(query) || query.after > head_) return failure(Status::kGap);
  const Revision end = end_of(query);
  Response out{Status::kOk, end};
  std::size_t bytes = 0;
  for (auto it = first_after(query.after); it != entries_.end() && it->revision <= end; ++it) {
    if (!it->key.starts_with(query.prefix)) continue;
    // The client continues after a revision, so a page must not end within one.
    if (bytes >= kPageBytes && it->revision != out.entries.back().revision) {
      out.revision = out.entries.back().revision;
      out.has_more = true;
      break;
    }
    bytes += out.entries.emplace_back(*it).cost();
  }
  return out;
}

}  // namespace ginnel::kv

#include "local_api/status/recent_warnings.h"

#include <algorithm>

#include "base/problem_ids.h"

namespace ginnel {

void RecentWarnings::add(Instant now, const node::Notice& notice) {
  // The status reports these, including a full disk, for as long as they persist.
  if (notice.in_status || notice.code == HealthCode::kDisk) return;
  if (notice.level == node::Notice::Level::kInfo || notice.code.empty()) return;
  std::erase_if(entries_, [&](const Entry& entry) {
    return entry.expires_at <= now ||
           (entry.notice.code == notice.code && entry.notice.text == notice.text);
  });
  if (entries_.size() >= kWarningsMax) entries_.erase(entries_.begin());
  entries_.push_back({now + kRetention, notice});
}

std::vector<node::Notice> RecentWarnings::active(Instant now) const {
  std::vector<node::Notice> out;
  for (const Entry& entry : entries_) {
    if (entry.expires_at > now) out.push_back(entry.notice);
  }
  return out;
}

}  // namespace ginnel

// The latest writes, which a hub keeps in memory for all of its watchers.
#pragma once
#include <deque>

#include "proto/kv/store.h"

namespace ginnel::kv {

class ChangeLog {
 public:
  static constexpr std::size_t kBytesMax = std::size_t{8} << 20;

  explicit ChangeLog(std::size_t bytes_max = kBytesMax) : bytes_max_(bytes_max) {}

  // Starts over unless the feed continues the log. Returns false if nothing has changed.
  bool append(Feed feed);
  // Why the latest feed has failed.
  const std::optional<Response>& problem() const { return problem_; }
  bool is_current() const { return head_ != 0 && !problem_; }

  // Moves `query` past the writes to other keys. Returns true if it should be answered now.
  bool advance(Changes& query) const;
  Response answer(const Changes& query) const;

 private:
  std::deque<Entry>::const_iterator first_after(Revision revision) const;
  bool has_gap(const Changes& query) const;
  Revision end_of(const Changes& query) const;

  std::size_t bytes_max_;
  std::deque<Entry> entries_;  // all writes in (tail_, head_]
  std::size_t bytes_ = 0;
  Revision tail_ = 0;
  Revision head_ = 0;
  std::optional<Response> problem_;
};

}  // namespace ginnel::kv

// Small packets with messages go two to four times over a path that loses some, a few milliseconds
// apart: who waits for an answer seldom waits for a repetition. The lanes of the other end drop what
// has come before.
//
//   copies.add(now, frames, loss);
//   if (*copies.next() <= now) ... send copies.take(now) ...
//
// Many at once are no conversation, and get none.
#pragma once
#include <list>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"
#include "proto/repair/copies.h"
#include "proto/repair/extra_bytes.h"

namespace ginnel::node {

class SmallCopies {
 public:
  static constexpr std::size_t kPacketBytesMax = 400;
  static constexpr std::size_t kPacketsMax = 4;
  static constexpr Nanoseconds kEach = 5ms;

  void set_extra_max(double share) { extra_.set_share(share); }
  void add(Instant now, ConstBytes frames, double loss) {
    const int copies = repair::copies_for(loss);
    const bool is_small = frames.size() <= kPacketBytesMax && waiting_.size() < kPacketsMax;
    extra_.add(frames.size());
    if (!is_small || copies == 0 || !extra_.has_room(now)) return;
    extra_.take(frames.size() * static_cast<std::size_t>(copies));
    waiting_.push_back({to_vector(frames), now + kEach, copies});
  }
  std::optional<Instant> next() const {
    return waiting_.empty() ? std::nullopt : std::optional(waiting_.front().at);
  }
  // The oldest one; there must be one.
  ByteVector take(Instant now) {
    Waiting first = std::move(waiting_.front());
    waiting_.pop_front();
    ByteVector out = first.frames;
    if (--first.left > 0) {
      first.at = now + kEach;
      waiting_.push_back(std::move(first));
    }
    return out;
  }
  void clear() { waiting_.clear(); }

 private:
  struct Waiting {
    ByteVector frames;
    Instant at;
    int left = 0;
  };
  std::list<Waiting> waiting_;  // by `at`
  repair::ExtraBytes extra_;
};

}  // namespace ginnel::node

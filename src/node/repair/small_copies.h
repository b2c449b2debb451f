// Small packets with messages go several times over a path that loses some, a few milliseconds
// apart: who waits for an answer seldom waits for a repetition. The lanes of the other end drop
// what has come before.
//
//   copies.add(now, frames, gauge.copies(now, path));
//   if (*copies.next() <= now) ... send copies.take(now) ...
//
// Many at once are no conversation, and get none.
#pragma once
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/instant.h"
#include "proto/repair/copies.h"
#include "proto/repair/extra_bytes.h"

namespace ginnel::node {

class SmallCopies {
 public:
  static constexpr std::size_t kPacketBytesMax = 400;
  static constexpr std::size_t kPacketsMax = 8;

  void set_extra_max(double share) { extra_.set_share(share); }
  void add(Instant now, ConstBytes frames, std::uint8_t wanted) {
    const bool is_small = frames.size() <= kPacketBytesMax && waiting_.size() < kPacketsMax;
    extra_.add(frames.size());
    extra_.set_copies(wanted);
    if (!is_small || wanted == 0 || !extra_.has_room(now)) return;
    const std::uint8_t copies = extra_.copies();
    extra_.take(frames.size() * copies);
    plan(now, {to_vector(frames), repair::Copies(copies)});
  }
  std::optional<Instant> next() const {
    return waiting_.empty() ? std::nullopt : std::optional(waiting_.begin()->first);
  }
  // The one of next(); there must be one.
  ByteVector take(Instant now) {
    Waiting first = std::move(waiting_.extract(waiting_.begin()).mapped());
    if (!first.left.empty()) plan(now, first);
    return std::move(first.frames);
  }
  void clear() { waiting_.clear(); }

 private:
  struct Waiting {
    ByteVector frames;
    repair::Copies left;
  };
  void plan(Instant now, Waiting packet) {
    const Instant at = now + repair::kCopyGaps[packet.left.plan_next()];
    waiting_.emplace(at, std::move(packet));
  }

  std::multimap<Instant, Waiting> waiting_;
  repair::ExtraBytes extra_;
};

}  // namespace ginnel::node

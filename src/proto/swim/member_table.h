// The member list, indexed by name and by randomized probe order.
//
// A member that has been dead or left for `gossip_to_the_dead_time` is retired. It no longer takes
// part in the protocol, but stays listed so that it can be reconnected after a partition.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/rng.h"
#include "crypto/siphash.h"
#include "proto/swim/events.h"
#include "proto/swim/suspicion.h"

namespace ginnel::swim {

// `suspected_by` is that of the last suspicion that ended in death; info() also has a current one.
struct Member : MemberInfo {
  bool retired = false;
  bool is_presumed = false;  // revived without an alive message, so `incarnation` may be obsolete
  std::uint8_t reconnect_attempts = 0;
  Instant next_reconnect;
  std::unique_ptr<Suspicion> suspicion;  // set if and only if state is kSuspect

  bool is_dead_or_left() const { return state == State::kDead || state == State::kLeft; }
  MemberInfo info() const;
};

class MemberTable {
 public:
  explicit MemberTable(Rng rng) : rng_(std::move(rng)), by_hash_(0, NameHash{rng_.hash_key()}) {}

  Member* find(std::string_view name) const;
  // Adds a dead member with incarnation 0 at a random position in the probe order.
  Member& insert(std::string_view name);
  void retire(Member& member);
  void revive(Member& member);  // undoes retire()
  void erase(Member& member);

  // The cluster size n, which excludes retired members.
  std::size_t active_count() const { return probe_order_.size(); }
  std::size_t size() const { return by_name_.size(); }
  // Sorted by name; includes retired members.
  const auto& all() const { return by_name_; }
  const std::vector<Member*>& probe_order() const { return probe_order_; }
  void shuffle();

  // Picks up to `count` distinct members that pass `filter`, with 3n random tries like memberlist.
  // Unlike memberlist, it then falls back to a scan; otherwise a member with a single neighbor
  // misses one broadcast in thirty.
  template <class Filter>
  std::vector<Member*> pick_random(std::size_t count, Filter&& filter) {
    std::vector<Member*> out;
    const std::size_t tries = 3 * probe_order_.size();
    for (std::size_t i = 0; i < tries + probe_order_.size() && out.size() < count; ++i) {
      Member* member = probe_order_[i < tries ? rng_.index(probe_order_.size()) : i - tries];
      const bool is_duplicate = std::ranges::find(out, member) != out.end();
      if (!is_duplicate && filter(*member)) out.push_back(member);
    }
    return out;
  }

 private:
  struct NameHash {
    crypto::SipKey key;
    std::size_t operator()(std::string_view name) const {
      return static_cast<std::size_t>(crypto::siphash(key, bytes_of(name)));
    }
  };
  void insert_in_order(Member& member);

  Rng rng_;
  std::map<std::string_view, std::unique_ptr<Member>> by_name_;  // keys point into the members
  // Hash index for the per-message lookups.
  std::unordered_map<std::string_view, Member*, NameHash> by_hash_;
  std::vector<Member*> probe_order_;
};

}  // namespace ginnel::swim

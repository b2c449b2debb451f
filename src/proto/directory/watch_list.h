// The keys that a node watches at one hub, and which of them the hub has answered. A key counts as
// answered only once a Synced covers the WATCH that added it, so until then a missing entry means
// "not known yet" rather than "offline". Sans-I/O.
//
//   list.restart();
//   list.add(name_key("bob"), WatchList::Mode::kLookup);
//   list.flush(limit, send);
//   list.handle(synced);   // is_answered(name_key("bob")) is now true
#pragma once
#include <functional>
#include <map>
#include <set>

#include "proto/directory/messages.h"

namespace ginnel::directory {

class WatchList {
 public:
  enum class Mode : std::uint8_t { kLookup, kLimited, kUnlimited };  // see Watch

  // Removes all keys, and makes the hub start over.
  void restart();
  // Keeps an existing watch, but a lookup becomes permanent.
  void add(Key key, Mode mode);
  void remove(Key key);
  void fetch(const Id& id, Parts parts) { fetches_[id] |= parts; }
  // is_synced() is false until the hub has answered everything up to now.
  void require_sync();
  // Offers one WATCH. Returns false if there is none, or `send` refuses it.
  bool flush(std::uint32_t limit, const std::function<bool(ConstBytes)>& send);
  bool has_output() const { return needs_sequence_ || !changed_.empty() || !fetches_.empty(); }

  void handle(const Begin&) { synced_ = {}; }
  // Removes the key. Returns false if it is not watched with a limit.
  bool handle(const Overflow& overflow);
  // Whether it answers the last restart() and require_sync().
  bool is_current(const Synced& synced) const {
    return synced.sequence >= required_ && synced.sequence <= sequence_;
  }
  void handle(const Synced& synced) { synced_ = synced; }

  std::optional<Mode> mode_of(Key key) const;
  std::vector<Key> keys() const;
  std::size_t size() const { return keys_.size(); }
  bool is_synced() const { return synced_.sequence >= required_; }
  // Whether the hub has sent all entries with this key, for a watch of it or of kAll.
  bool is_answered(Key key) const;
  // Requires is_synced().
  Completeness completeness() const { return synced_.completeness; }

 private:
  struct Watched {
    Mode mode{};
    std::uint32_t sequence = 0;  // of the WATCH that adds it
  };

  std::map<Key, Watched> keys_;
  std::set<Key> changed_;  // since the last WATCH
  std::map<Id, Parts> fetches_;
  std::uint32_t sequence_ = 0;  // of the last WATCH
  std::uint32_t required_ = 1;
  Synced synced_;
  bool is_reset_ = false;
  bool needs_sequence_ = false;
};

}  // namespace ginnel::directory

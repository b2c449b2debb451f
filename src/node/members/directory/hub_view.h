// What one hub has told this node, and what this node has asked it. A hub has a view of its own
// directory, too.
#pragma once
#include <memory>

#include "base/instant.h"
#include "base/shared_bytes.h"
#include "proto/directory/watch_list.h"

namespace ginnel::node {

using ProfilePtr = std::shared_ptr<const directory::Profile>;

// The parts of an entry that hubs can refer to by hash. Equal ones share their memory.
struct EntryParts {
  directory::Hash certificate_hash{}, profile_hash{};
  SharedBytes certificate;  // kept even if it is rejected
  ProfilePtr profile;       // null until the hub has received one
};

struct Listing {
  EntryParts parts;  // a missing part has its new hash, but still its previous value
  SharedBytes network_info;
  std::uint32_t relay_index = 0;
  directory::Parts missing = 0, requested = 0;
  bool is_online = false;
  bool is_news = false;   // its profile or presence has changed, and that is not applied yet
  bool is_stale = false;  // not repeated since the hub's last Begin
};

// How far a hub has confirmed that its nodes know this node's channels. The numbers are those of
// ChannelDirectory::is_visible(), or 0 for none.
struct Visibility {
  std::uint64_t requested = 0, confirmed = 0;  // equal unless a request is outstanding
  std::optional<Instant> awaited_since;
  Instant polled_at;
};

struct HubView {
  const Listing* find(const Id& id) const {
    const auto found = listings.find(id);
    return found == listings.end() ? nullptr : &found->second;
  }

  bool is_active = false;  // there is a session with the hub
  bool has_sent_profile = false;
  bool has_stale_listings = false;
  std::uint64_t epoch = 0;
  std::vector<Id> former_subscribers;  // listed by this incarnation before an outage
  directory::WatchList watches;
  Visibility visibility;
  std::map<Id, Listing> listings;
  std::set<Id> incomplete;  // the listings with a missing part
  // A Synced takes effect once the listings that preceded it are complete.
  std::optional<directory::Synced> held_synced;
  std::set<Id> blocking;
  std::optional<Instant> synced_at;  // when it first reported its subscribers in this session
};

// By hub. A view is never erased, so that its sequence numbers keep increasing.
using HubViews = std::map<Id, HubView>;

}  // namespace ginnel::node

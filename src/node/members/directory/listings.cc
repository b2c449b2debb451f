// Applies the items of a DIRECTORY message:
//
//   1. handle(Entry)       updates the hub's listing
//   2. complete_listings   finds or fetches the parts that came as hashes
//   3. apply               admits the certificate, and passes the listing on
#include "node/hub/registrar.h"
#include "node/members/directory/directory_client.h"

namespace ginnel::node {
namespace {

using directory::kCertificate;
using directory::kProfile;

// How long a hub may take to deliver a part before the others are asked. Progress does not extend
// this, or a malicious hub could withhold a part indefinitely. The second term allows for a link of
// about 128 kbit/s. The sum is capped because the hub controls the number of entries.
constexpr Nanoseconds kFetchTimeout = 3s, kFetchTimeoutPerEntry = 80ms, kFetchTimeoutMax = 2min;
constexpr Nanoseconds kClockConflictRetry = 5s;

// Returns the part's value if the entry includes it.
const ByteVector* take_part(const directory::Part& part, directory::Parts bit, Listing& listing,
                            directory::Hash& hash) {
  const auto* value = std::get_if<ByteVector>(&part);
  const directory::Hash next = value ? directory::hash_of(*value) : std::get<directory::Hash>(part);
  if (std::exchange(hash, next) != next) listing.missing |= bit;
  if (value) listing.requested &= static_cast<directory::Parts>(~bit);
  return value;
}

void fill(Listing& listing, directory::Parts bit) {
  listing.missing &= static_cast<directory::Parts>(~bit);
}

}  // namespace

void DirectoryClient::handle_update(Instant now, const Id& hub, ConstBytes body) {
  const auto update = out_.parsed(directory::parse_update(body));
  if (!update) return;
  // A key rotation can end the hub's session in between.
  for (auto item = update->begin(); item != update->end() && views_[hub].is_active; ++item)
    std::visit([&](const auto& known) { handle(now, hub, known); }, *item);
  for (auto& [id, view] : views_) release_synced(now, view);
  review(now);
  observer_->nodes_changed(now);
}

void DirectoryClient::handle(Instant, const Id& hub, const directory::Begin& begin) {
  HubView& view = views_.at(hub);
  view.watches.handle(begin);
  view.held_synced.reset();
  view.synced_at.reset();
  // The hub has dropped any request, but that gives it no more time to confirm.
  view.visibility.requested = view.visibility.confirmed = 0;
  view.has_stale_listings = true;
  for (auto& [id, listing] : view.listings) {
    listing.is_stale = true;
    listing.requested = 0;
  }
}

void DirectoryClient::handle(Instant now, const Id& hub, const directory::Overflow& overflow) {
  watches_.handle_overflow(now, hub, overflow);
}

void DirectoryClient::handle(Instant now, const Id& hub, const directory::Synced& synced) {
  HubView& view = views_.at(hub);
  if (!view.watches.is_current(synced)) return;
  std::vector<Id> stale;
  if (std::exchange(view.has_stale_listings, false)) {
    for (const auto& [id, listing] : view.listings) {
      if (listing.is_stale) stale.push_back(id);
    }
    schedule_save(now);
    schedule_prune(now);
  }
  for (const Id& id : stale) handle(now, hub, directory::Removal{id});
  // The same incarnation of the hub listed these before this node lost it, and has since given up
  // on them. They need not get the grace period that follows an outage of the hub.
  for (const Id& id : std::exchange(view.former_subscribers, {})) {
    const auto lists = [&](const auto& entry) { return entry.second.find(id) != nullptr; };
    if (std::ranges::any_of(views_, lists)) continue;
    subscribers_.remove_if_silent(now, id);
    refresh_subscriber(now, id);
  }
  // Some entries came as hashes. Reporting the watch as answered before their parts have arrived
  // would let a publisher miss those subscribers.
  view.held_synced = synced;
  view.blocking = view.incomplete;
}

void DirectoryClient::release_synced(Instant now, HubView& view) {
  if (!view.held_synced || !view.blocking.empty()) return;
  const directory::Synced synced = *std::exchange(view.held_synced, std::nullopt);
  view.watches.handle(synced);
  if (!view.synced_at && synced.completeness != directory::Completeness::kWaiting)
    view.synced_at = now;
}

void DirectoryClient::handle(Instant now, const Id& hub, const directory::Entry& entry) {
  HubView& view = views_.at(hub);
  // An entry without network_info only answers a fetch, and must not bring back a removed listing.
  if (entry.id == self_.id || (!entry.network_info && !view.find(entry.id))) return;
  if (!view.find(entry.id) && view.listings.size() >= kPeersMax)
    return out_.count_drop(DropReason::kTableFull);
  const auto [found, is_new] = view.listings.try_emplace(entry.id);
  Listing& listing = found->second;
  if (is_new) listing.missing = directory::kBothParts;
  EntryParts& parts = listing.parts;
  const auto* chain = take_part(entry.certificate, kCertificate, listing, parts.certificate_hash);
  const auto* profile = take_part(entry.profile, kProfile, listing, parts.profile_hash);
  listing.is_news |=
      (listing.missing & kProfile) != 0 || listing.is_stale || listing.is_online != entry.is_online;
  find_parts(entry.id, listing);
  if (chain && (listing.missing & kCertificate) != 0) {
    parts.certificate = SharedBytes(*chain);
    fill(listing, kCertificate);
  }
  if (profile && (listing.missing & kProfile) != 0) {
    const auto parsed =
        profile->empty() ? std::nullopt : out_.parsed(directory::parse_profile(*profile));
    parts.profile = parsed ? std::make_shared<directory::Profile>(*parsed) : nullptr;
    fill(listing, kProfile);
  }
  if (hub != self_.id && entry.network_info && listing.network_info != *entry.network_info) {
    SharedBytes info(*entry.network_info);
    for (const auto& [other, other_view] : views_) {
      const Listing* copy = other_view.find(entry.id);
      if (copy && copy->network_info == info) info = copy->network_info;
    }
    listing.network_info = info;
  }
  listing.relay_index = entry.relay_index;
  listing.is_online = entry.is_online;
  listing.is_stale = false;
  view.incomplete.insert(entry.id);
  complete_listings(now, entry.id);
}

// Shares the parts that this node already has.
void DirectoryClient::find_parts(const Id& id, Listing& listing) const {
  const auto copy = [&](const EntryParts& from, directory::Parts available) {
    const directory::Parts wanted = listing.missing & available;
    if ((wanted & kCertificate) != 0 && from.certificate_hash == listing.parts.certificate_hash) {
      listing.parts.certificate = from.certificate;
      fill(listing, kCertificate);
    }
    if ((wanted & kProfile) != 0 && from.profile_hash == listing.parts.profile_hash) {
      listing.parts.profile = from.profile;
      fill(listing, kProfile);
    }
  };
  if (const Peer* peer = directory_.find(id))
    copy({peer->chain_hash, {}, peer->record.chain, nullptr}, kCertificate);
  for (const auto& [hub, view] : views_) {
    if (const Listing* other = view.find(id))
      copy(other->parts, static_cast<directory::Parts>(~other->missing));
  }
  if (const EntryParts* cached = cache_.find(id)) copy(*cached, directory::kBothParts);
}

// A part is fetched from the first hub that lists it, and from the others only if that one does not
// deliver it in time.
void DirectoryClient::complete_listings(Instant now, const Id& id, bool asks_all_hubs) {
  std::vector<Id> incomplete;
  bool is_requested = false;
  for (auto& [hub, view] : views_) {
    if (!view.incomplete.contains(id)) continue;
    Listing& listing = view.listings.at(id);
    find_parts(id, listing);
    if (listing.missing != 0) {
      incomplete.push_back(hub);
      is_requested |= (listing.missing & ~listing.requested) == 0;
      continue;
    }
    view.incomplete.erase(id);
    view.blocking.erase(id);
    apply(now, hub, id, Repeat::kNo);
  }
  if (incomplete.empty()) fetch_deadlines_.stop(id);
  for (const Id& hub : incomplete) {
    HubView& view = views_.at(hub);
    if ((is_requested && !asks_all_hubs) || !view.incomplete.contains(id)) continue;
    Listing& listing = view.listings.at(id);
    if ((listing.missing & ~listing.requested) != 0) view.watches.fetch(id, listing.missing);
    listing.requested |= listing.missing;
    if (const Session* session = find(hub)) wake(*session);
    is_requested = true;
  }
  if (incomplete.size() > 1 && !asks_all_hubs && !fetch_deadlines_.deadline(id)) {
    const auto backlog = std::ssize(views_.at(incomplete.front()).incomplete);
    fetch_deadlines_.set(
        id, now + std::min<Nanoseconds>(kFetchTimeout + kFetchTimeoutPerEntry * backlog,
                                        kFetchTimeoutMax));
  }
}

void DirectoryClient::handle(Instant now, const Id& hub, const directory::Removal& removal) {
  using Reason = directory::Removal::Reason;
  HubView& view = views_.at(hub);
  const Id& id = removal.id;
  if (view.listings.erase(id) == 0) return;
  view.incomplete.erase(id);
  view.blocking.erase(id);
  complete_listings(now, id);
  remove_hub_entry(now, hub, id);
  if (removal.reason != Reason::kSilent) {
    subscribers_.set_stopped(id, true);
    if (!find_online(id).second) subscribers_.remove(id);
  }
  refresh_subscriber(now, id);
  refresh_member(now, id, removal.reason == Reason::kLeft);
  if (cache_.find(id)) schedule_prune(now);
}

void DirectoryClient::retry_listings(Instant now) {
  for (const auto& [hub, view] : views_) {
    std::vector<Id> listed;
    for (const auto& [id, listing] : view.listings) listed.push_back(id);
    for (const Id& id : listed) apply(now, hub, id, Repeat::kYes);
  }
  review(now);
  observer_->nodes_changed(now);
}

// --- Complete listings

void DirectoryClient::apply(Instant now, const Id& hub, const Id& id, Repeat repeat) {
  const auto found = views_.at(hub).listings.find(id);
  if (found == views_.at(hub).listings.end() || found->second.missing != 0) return;
  const Listing listing = found->second;
  found->second.is_news = false;
  // A hub's sessions supply its own certificate and those of its registered nodes.
  const bool is_direct = hub == self_.id || hub == id;
  const Peer* peer = directory_.find(id);
  const bool is_new_record =
      !is_direct &&
      (!peer || (listing.is_online && peer->chain_hash != listing.parts.certificate_hash));
  if (is_new_record) peer = admit(now, hub, id, listing.parts.certificate);
  // admit() may have applied a key rotation, which can end the session with the hub.
  if (!views_.at(hub).is_active) return;
  if (peer && !is_direct) set_hub_entry(now, hub, *peer, listing, is_new_record);
  watches_.cover(now, id);

  const ProfilePtr& profile = listing.parts.profile;
  if (listing.is_online && listing.is_news) subscribers_.set_stopped(id, false);
  refresh_subscriber(now, id, !listing.is_online && listing.is_news ? profile : nullptr);
  if (!listing.is_online) return refresh_member(now, id, false);
  if (directory_.find(id) && profile && profile->member &&
      (listing.is_news || is_new_record || repeat == Repeat::kYes))
    observer_->member_changed(now, id, hub, &*profile->member);
}

// Returns null if the certificate is rejected, or is not that of `id`.
const Peer* DirectoryClient::admit(Instant now, const Id& hub, const Id& id,
                                   const SharedBytes& chain) {
  auto record = admission_->admit_listed(now, chain);
  if (!record) {
    if (Session* session = find(hub)) admission_->report_rejection(now, *session, record.error());
    if (record.error().code == wire::RejectCode::kCertificateExpired) {
      clock_conflicts_.insert(id);
      if (!timers_.is_set(Timer::kClockRetry))
        timers_.set(Timer::kClockRetry, now + kClockConflictRetry);
    }
    return nullptr;
  }
  if (record->id != id) return nullptr;
  if (record->chain == chain) record->chain = chain;  // shares the listing's copy
  if (Session* session = find(id); session && session->key != record->session_key)
    session_control_->apply_key_rotation(now, *session, *record);
  mutable_directory_.set_record(*record);
  out_.forwarding_changed(id);
  // The peer may have connected before its entry arrived. Bind that session now so that messages
  // need not wait for HELLO.
  const auto handle = device_.find_peer(record->session_key);
  Session* inbound = handle ? find(*handle) : nullptr;
  if (directory_.find(id) && inbound && !inbound->id && !find(id)) {
    if (!admission_->verify(id)) return nullptr;
    device_.make_permanent(inbound->handle);
    sessions_.bind(*inbound, id);
  }
  return directory_.find(id);
}

void DirectoryClient::set_hub_entry(Instant now, const Id& hub, const Peer& peer,
                                    const Listing& listing, bool is_new_record) {
  const Id id = peer.record.id;
  const auto before = peer.hubs.find(hub);
  const bool is_listed = before != peer.hubs.end();
  if (!listing.is_online) {
    if (is_listed || is_new_record) remove_hub_entry(now, hub, id);
    return;
  }
  if (is_listed && !is_new_record && before->second.relay_index == listing.relay_index &&
      before->second.network_info == listing.network_info)
    return;
  Session* session = find(id);
  const std::uint64_t old_epoch = session ? directory_.network_info(peer, hub).epoch : 0;
  const bool was_online = peer.is_online();
  mutable_directory_.set_hub_entry(hub, id, {listing.relay_index, listing.network_info});
  // Further listings of an unused peer change nothing but the choice of relays.
  if (!session && !is_new_record && was_online) return;
  if (session) {
    // A new signed epoch means that the peer restarted and lost the session keys. Handshake now
    // instead of waiting 15 s for WireGuard's timer.
    const std::uint64_t epoch = directory_.network_info(peer, hub).epoch;
    const std::uint64_t known_epoch = session->hello.peer_epoch();
    const bool has_restarted =
        epoch != old_epoch && epoch != 0 && known_epoch != 0 && epoch != known_epoch;
    if (session->has_key_pair && has_restarted) device_.start_handshake(now, session->handle);
    paths_.refresh(now, *session);
    // A session that is still in its handshake chooses a relay again.
    if (!session->has_key_pair && !session->is_to_hub() && session->has_pending_data())
      opener_->ensure_session(now, id);
  }
  emit(PeerChanged{id});
}

void DirectoryClient::remove_hub_entry(Instant now, const Id& hub, const Id& id) {
  if (hub == self_.id || hub == id) return;
  const Peer* peer = directory_.find(id);
  const bool was_online = peer && peer->is_online();
  mutable_directory_.remove_hub_entry(hub, id);
  if (was_online && !peer->is_online()) mutable_directory_.record_seen(id, now);
  if (Session* session = find(id)) {
    paths_.refresh(now, *session);
    if (peer && peer->is_online() && !session->has_key_pair && !session->is_to_hub() &&
        session->has_pending_data())
      opener_->ensure_session(now, id);
  }
  emit(PeerChanged{id});
}

std::pair<Id, const Listing*> DirectoryClient::find_online(const Id& id) const {
  for (const auto& [hub, view] : views_) {
    const Listing* listing = view.find(id);
    if (listing && listing->is_online && listing->missing == 0) return {hub, listing};
  }
  return {};
}

void DirectoryClient::refresh_subscriber(Instant now, const Id& id, ProfilePtr last_known) {
  std::vector<ProfilePtr> confirmed;
  for (const auto& [hub, view] : views_) {
    const Listing* listing = view.find(id);
    if (listing && listing->is_online && listing->parts.profile)
      confirmed.push_back(listing->parts.profile);
  }
  subscribers_.update(now, id, std::move(confirmed), std::move(last_known));
  const bool is_subscriber = subscribers_.last_profile(id) != nullptr;
  if (!is_subscriber) clock_conflicts_.erase(id);
  if (!config_.hub || is_subscriber || cache_.find(id)) unsaved_.insert(id);
  if (!registrar_) return;
  const Listing* own = views_.at(self_.id).find(id);
  if (own && !own->is_online && !is_subscriber) registrar_->directory().expire(now, id);
  // If only another hub has the subscriber's channels, this one reports its directory as kPartial.
  indirect_.erase(id);
  if ((directory_.find(id) || clock_conflicts_.contains(id)) &&
      subscribers_.differs_from(id, own ? own->parts.profile : nullptr))
    indirect_.insert(id);
}

// Call when a listing is no longer online. A hub that lags behind cannot report a leave of a member
// that is back.
void DirectoryClient::refresh_member(Instant now, const Id& id, bool has_left) {
  const auto [hub, listing] = find_online(id);
  const directory::Member left{.has_left = true};
  const directory::Member* member = has_left && !listing ? &left : nullptr;
  // The listing that is gone may have been the stale one.
  const ProfilePtr profile = listing && !has_left ? listing->parts.profile : nullptr;
  if (profile && profile->member && directory_.find(id)) member = &*profile->member;
  observer_->member_changed(now, id, hub, member);
}

}  // namespace ginnel::node

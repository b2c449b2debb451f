#include "node/members/gossip/cluster.h"

#include <algorithm>

#include "node/members/gossip/ring.h"
#include "proto/wire/frame_traits.h"

namespace ginnel::node {
namespace {

// If a session carried other traffic within this time, gossip may use it, too.
constexpr Nanoseconds kRecentUseWindow = 120s;
// A full refresh of the gossip targets visits every session. In a star, changes are reported, so it
// only catches timeouts.
constexpr Nanoseconds kRefreshInterval = 2s, kStarRefreshInterval = 30s;
constexpr Nanoseconds kChangeBatchDelay = 50ms;
// A hub gossips with a new session for this long before it has registered.
constexpr Nanoseconds kRegistrationGrace = 2s;
// A restarted hub waits this long for a node with the metadata that was written in its absence.
constexpr Nanoseconds kHubSyncGrace = 15s;

MemberState to_public_state(swim::State state) {
  switch (state) {
    case swim::State::kAlive: return MemberState::kAlive;
    case swim::State::kSuspect: return MemberState::kSuspect;
    case swim::State::kDead: return MemberState::kFailed;
    case swim::State::kLeft: return MemberState::kLeft;
  }
  return MemberState::kFailed;
}

// Finds the member in an event that is about a member's state.
struct MemberOfEvent {
  template <class E>
  const swim::MemberInfo* operator()(const E& event) const {
    if constexpr (requires {
                    { event.member } -> std::same_as<const swim::MemberInfo&>;
                  }) {
      return &event.member;
    } else {
      return nullptr;
    }
  }
};

}  // namespace

void GossipCluster::start(Instant now, const PersistentState& stored, Rng rng) {
  if (!config_.gossip) return;
  const auto check = [this](Instant, const Id& id) { return admission_->verify(id); };
  gossip_ = std::make_unique<Gossip>(Gossip::Options{.self = self_,
                                                     .identity = identity_,
                                                     .config = *config_.gossip,
                                                     .stored_tags = stored.tags,
                                                     .wall = wall(now),
                                                     .acl = acl_,
                                                     .trust = &trust_,
                                                     .saved = &stored.metadata,
                                                     .check_certificate = check,
                                                     .directory_service = directory_service_,
                                                     .work = &work_},
                                     directory_, trust_.pins(), std::move(rng), now);
  set_clock(now, wall(now));
}

// A peer waits indefinitely, since it depends on its hubs anyway.
void GossipCluster::await_sync(Instant now, bool is_current) {
  if (!gossip_) return;
  std::optional<Nanoseconds> grace;
  if (config_.hub || config_.hubs.empty()) grace = kHubSyncGrace;
  if (is_current) grace = 0s;
  gossip_->agent().await_sync(now, grace);
}

MemberInfo GossipCluster::to_public_member(const swim::MemberInfo& member) const {
  return {.id = trust_.pins().holder_of_name(member.name).value_or(Id{}),
          .name = member.name,
          .address = member.endpoint.text(),
          .state = to_public_state(member.state),
          .tags = gossip_->agent().member_tags(member).value_or(swim::serf::Tags()),
          .suspected_by = member.suspected_by};
}

std::vector<MemberInfo> GossipCluster::members() const {
  std::vector<MemberInfo> out;
  if (!gossip_) return out;
  for (const auto& member : gossip_->agent().members()) out.push_back(to_public_member(member));
  return out;
}

std::optional<MemberInfo> GossipCluster::member(const Id& id) const {
  const Peer* peer = directory_.find(id);
  if (!gossip_ || (!peer && id != self_.id)) return std::nullopt;
  const auto found = gossip_->agent().member(peer ? peer->record.name : self_.name);
  if (!found) return std::nullopt;
  MemberInfo out = to_public_member(*found);
  return out.id == id ? std::optional(std::move(out)) : std::nullopt;
}

std::optional<MemberInfo> GossipCluster::member_for_event(const swim::AgentEvent& event) const {
  const auto* inner = std::get_if<swim::Event>(&event);
  const swim::MemberInfo* member = inner ? std::visit(MemberOfEvent(), *inner) : nullptr;
  return member ? std::optional(to_public_member(*member)) : std::nullopt;
}

Result<void, Error> GossipCluster::change_tags(Instant now,
                                               const std::map<std::string, std::string>& set,
                                               const std::vector<std::string>& del) {
  if (!gossip_) return Fail(Error{Errc::kUsage, "gossip is disabled on this node", ""});
  auto changed = gossip_->change_tags(now, set, del);
  if (changed) out_.store("tags", gossip_->stored_tags());
  return changed;
}

void GossipCluster::leave(Instant now) {
  if (!gossip_) {
    observer_->cluster_left(now);
    return emit(GossipEvent{swim::LeaveCompleted{}});
  }
  gossip_->leave(now);
  pump(now);
}

void GossipCluster::session_down(const Id& id) {
  if (gossip_) gossip_->session_down(id);
}

void GossipCluster::forget(Instant now, const std::string& name) {
  if (gossip_) gossip_->agent().forget(now, name);
}

void GossipCluster::handle_outcome(Instant now, const Session& session,
                                   const recovery::PacketOutcome& outcome) {
  if (gossip_ && session.id) gossip_->handle_outcome(now, *session.id, outcome);
}

void GossipCluster::set_certified(Instant now, const PeerRecord& self) {
  if (gossip_) gossip_->set_certified(now, self);
}

void GossipCluster::rename(Instant now, Rng rng) {
  if (!gossip_) return;
  const bool was_synced = gossip_->agent().shared().is_synced();
  gossip_->rename(
      {.self = self_, .identity = identity_, .config = *config_.gossip, .wall = wall(now)},
      std::move(rng), now);
  set_clock(now, wall(now));
  await_sync(now, was_synced);
  published_.reset();
  handle_nodes_changed(now);
}

void GossipCluster::set_clock(Instant now, Wall wall) {
  if (gossip_) gossip_->agent().set_clock(now, wall, clock_.lead.value_or(0ns));
}

void GossipCluster::handle_nodes_changed(Instant now) {
  if (gossip_ && !changes_due_) changes_due_ = now + kChangeBatchDelay;
}

void GossipCluster::handle_member(Instant now, const Id& id, const Id& hub,
                                  const directory::Member* member) {
  if (!gossip_) return;
  if (member) gossip_->set_member(now, hub, id, *member);
  changed_members_.insert(id);
  handle_nodes_changed(now);
}

void GossipCluster::handle_evicted(const Id& id) {
  if (gossip_) agent()->drop_member(trust_.pins().name_of(id));
}

void GossipCluster::handle_trust_changed(Instant now) {
  has_trust_changed_ = true;
  handle_nodes_changed(now);
}

// Every node holds the metadata of an ephemeral member, and drops it when that member is gone.
void GossipCluster::publish_member(Instant now) {
  const swim::Swim& swim = agent()->swim();
  const std::uint32_t incarnation = swim.incarnation().value();
  const bool has_left = agent()->is_leaving();
  const bool owns_metadata = self_.is_ephemeral && agent()->shared().owns_entries();
  const std::tuple state(incarnation, has_left, owns_metadata);
  if (std::exchange(published_, state) == state) return;
  directory_service_->set_member(now, {incarnation, swim.config().meta, has_left});
  directory_service_->set_global(now, DirectoryService::GlobalRole::kMetadataOwner, owns_metadata);
}

void GossipCluster::report_metadata_owner(Instant now, const std::string& name) {
  if (!config_.hub) return;
  const auto id = trust_.pins().holder_of_name(name);
  if (id && trust_.pins().ephemeral().contains(*id))
    directory_service_->add_metadata_owner(now, *id);
}

void GossipCluster::report_metadata_owners(Instant now) {
  if (!config_.hub) return;
  agent()->shared().store().for_each([&](const swim::metadata::Entry& entry) {
    if (entry.transient) report_metadata_owner(now, entry.version.writer);
  });
}

// A peer that has lost its hubs gossips with its neighbors, which then stand in for them.
void GossipCluster::track_stranded(Instant now, const Id& id) {
  const Peer* peer = directory_.find(id);
  if (config_.hub || id.is_hub() || !peer || peer->is_online() || !agent()->swim().star()) return;
  if (stranded_.insert_or_assign(id, now).second) handle_member(now, id, Id(), nullptr);
}

// Whether the peer receives its broadcasts from this node.
bool GossipCluster::is_dependent(Instant now, const Session& session) const {
  if (!session.id || session.is_to_hub() || !session.has_key_pair) return false;
  const bool is_new = config_.hub && session.last_received > now - kRegistrationGrace;
  return is_new || registered_->is_registered(*session.id) || stranded_.contains(*session.id);
}

std::vector<Id> GossipCluster::mesh_neighbors(Instant now) const {
  const auto ring = ring_neighbors(self_.id, directory_.peers(), [&](const Peer& peer) {
    return gossip_->is_live_member(peer.record.name);
  });
  std::vector<Id> out(ring.begin(), ring.end());
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->id && !session->is_to_hub() && session->last_used > now - kRecentUseWindow)
      out.push_back(*session->id);
  }
  return out;
}

// `changed` lists the peers that may have come or gone.
void GossipCluster::refresh_targets(Instant now, const std::set<Id>& changed) {
  const auto is_live = [](const Session& session) {
    return session.id && !session.wg_client && session.has_key_pair && session.is_ready();
  };
  std::erase_if(stranded_, [&](const auto& entry) {
    const Peer* peer = directory_.find(entry.first);
    return !peer || peer->is_online() || now - entry.second >= kRecentUseWindow;
  });
  swim::Star star{.is_hub = config_.hub.has_value(), .hubs = {}};
  FlatSet<Id> hubs;
  for (const auto& [handle, session] : sessions_.hubs()) {
    if (session->id) hubs.insert(*session->id);
    const Peer* hub = is_live(*session) ? directory_.find(*session->id) : nullptr;
    if (hub) star.hubs.push_back(hub->record.name);
  }
  const bool is_star = star.is_hub || !star.hubs.empty();
  const auto& before = agent()->swim().star();
  if (is_star && before && before->hubs == star.hubs && now < refresh_due_ &&
      std::ranges::equal(hubs, gossip_->targets().hubs)) {
    for (const Id& id : changed) {
      const Session* session = find(id);
      gossip_->set_target(id, session && is_dependent(now, *session), session && is_live(*session));
    }
  } else {
    std::vector<Id> others = is_star ? std::vector<Id>() : mesh_neighbors(now), live;
    for (const auto& [handle, session] : sessions_.all()) {
      if (is_star && is_dependent(now, *session)) others.push_back(*session->id);
      if (is_live(*session)) live.push_back(*session->id);
    }
    gossip_->set_targets({std::move(hubs), FlatSet(std::move(others)), FlatSet(std::move(live))});
    refresh_due_ = now + (is_star ? kStarRefreshInterval : kRefreshInterval);
    needs_session_sweep_ = true;
  }
  star.forwards = star.is_hub || gossip_->targets().others.size() > 0;
  agent()->set_star(now, is_star ? std::optional(std::move(star)) : std::nullopt);
  agent()->set_idle_interval(now, idle_.gossip_sync());
}

// Drops unneeded gossip-only sessions once their keys have expired.
void GossipCluster::drop_idle_sessions() {
  std::vector<wireguard::PeerHandle> idle;
  for (const auto& [handle, session] : sessions_.all()) {
    const bool is_idle = session->for_gossip && !session->last_used && !session->has_key_pair &&
                         !session->is_to_hub() && session->id;
    if (is_idle && !gossip_->is_target(*session->id)) idle.push_back(handle);
  }
  for (const wireguard::PeerHandle handle : idle) {
    session_control_->drop_session(handle, {Errc::kUnreachable, "idle gossip-only session", ""});
  }
}

void GossipCluster::handle_timeout(Instant now) {
  if (!gossip_) return;
  const auto due = next_timeout();
  if (!due || *due > now) return;
  const bool has_changes = std::exchange(changes_due_, std::nullopt).has_value();
  if (has_changes || now >= refresh_due_) refresh_targets(now, changed_members_);
  if (std::exchange(needs_session_sweep_, false)) drop_idle_sessions();
  if (has_changes) {
    if (std::exchange(has_trust_changed_, false)) {
      if (!trust_.authority().set().select(records::kind_of<records::Naming>()).empty())
        agent()->evict_unadmitted(now);
      agent()->review_members(now);
    }
    // A node's metadata can arrive through another hub before the node registers here.
    const auto is_ephemeral = [&](const Id& id) { return trust_.pins().ephemeral().contains(id); };
    if (std::ranges::any_of(changed_members_, is_ephemeral)) report_metadata_owners(now);
    for (const Id& id : std::exchange(changed_members_, {}))
      agent()->review_member(now, trust_.pins().name_of(id));
    gossip_->retry_held_datagrams(now);
  }
  gossip_->handle_timeout(now);
  pump(now);
}

void GossipCluster::pump(Instant now) {
  if (!gossip_) return;
  gossip_->flush(now);
  publish_member(now);
  for (auto& [name, bytes] : agent()->take_unsaved()) out_.store(name, std::move(bytes));
  for (const Id& id : gossip_->take_pending_peers()) {
    if (Session* session = session_for(now, id)) wake(*session);
  }
  while (auto event = gossip_->poll_event()) {
    if (std::holds_alternative<swim::LeaveCompleted>(*event)) observer_->cluster_left(now);
    if (std::holds_alternative<swim::metadata::Resynced>(*event)) report_metadata_owners(now);
    if (const auto* changed = std::get_if<swim::metadata::Changed>(&*event))
      report_metadata_owner(now, changed->key.owner);
    emit(GossipEvent{*std::move(event)});
  }
}

// Opens sessions only to gossip targets, and only outside a star.
Session* GossipCluster::session_for(Instant now, const Id& id) {
  Session* session = find(id);
  if (session && (session->has_key_pair || session->wg_client)) return session;
  if (!gossip_->is_target(id) || !directory_.find(id)) return nullptr;
  if (agent()->swim().star()) return nullptr;
  const bool has_other_use = session && (session->is_to_hub() || session->has_pending_data());
  session = opener_->ensure_background_session(now, id);
  if (session && !has_other_use) session->for_gossip = true;
  return session;
}

void GossipCluster::session_up(Instant now, const Session& session) {
  if (!gossip_ || !session.id) return;
  refresh_targets(now, {*session.id});
  gossip_->session_up(now, *session.id, {session.hello.own_epoch(), session.hello.peer_epoch()});
  pump(now);
}

bool GossipCluster::handle_frame(Instant now, const Session& session, ConstBytes body) {
  if (!gossip_ || !session.id) return true;  // a retransmission would not help
  using Kind = wire::Gossip::Kind;
  const wire::Gossip frame = wire::parse<wire::Gossip>(body).value_or(wire::Gossip());
  // A hub forwards datagrams unread, so their source pays for them.
  const Peer* source =
      frame.kind == Kind::kForwarded ? directory_.find_address(frame.address) : nullptr;
  const Id payer = source ? source->record.id : *session.id;
  // Stream data is not acknowledged, so it returns. It stops first, which keeps the probes working.
  const bool is_stream = frame.kind == Kind::kKcp;
  if (is_stream ? work_.is_exhausted(now, payer, WorkClass::kGossip)
                : work_.is_overdrawn(now, payer, WorkClass::kGossip)) {
    out_.count_drop(DropReason::kRequestLimit);
    return !is_stream;
  }
  const Nanoseconds work_before = gossip_->work_done();
  const bool is_accepted = gossip_->handle_frame(now, *session.id, body);
  pump(now);
  // Streams mostly carry opaque values.
  const Nanoseconds cost = is_stream ? work_cost::copied(body.size())
                                     : work_cost::kMessage + work_cost::parsed(body.size());
  work_.charge(now, payer, WorkClass::kGossip, cost + gossip_->work_done() - work_before);
  return is_accepted;
}

// Gossip alone does not count as use of a session.
void GossipCluster::classify_packet(Instant now, Session& session, const FrameKinds& kinds) {
  if (kinds.gossip && gossip_ && session.id) track_stranded(now, *session.id);
  if (kinds.user_traffic) return session.mark_used(now);
  if (kinds.hello && kinds.gossip && !session.last_used) session.for_gossip = true;
}

void FrameKinds::add(wire::FrameType type) {
  hello |= type == wire::FrameType::kHello;
  gossip |= type == wire::FrameType::kGossip;
  user_traffic |= wire::traits_of(type).use == wire::FrameTraits::Use::kAlways;
}

// A gossip-only session always sends a GOSSIP frame with its HELLO, so that the peer knows its
// purpose.
std::size_t GossipCluster::write_frames(Instant now, Session& session, Channels::Packet& packet,
                                        Bytes out, bool with_hello) {
  if (!gossip_ || !session.id || !can_use_streams(session, directory_)) return 0;
  std::size_t size = 0;
  while (const std::size_t n = gossip_->poll_frame(now, *session.id, packet, out.subspan(size)))
    size += n;
  if (size == 0 && with_hello && session.for_gossip) {
    size = wire::write_frame(wire::Gossip{}, out);
  }
  return size;
}

}  // namespace ginnel::node

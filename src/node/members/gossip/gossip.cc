#include "node/members/gossip/gossip.h"

#include <algorithm>

#include "base/problem_ids.h"
#include "proto/swim/limits.h"

namespace ginnel::node {
namespace {

using Kind = wire::Gossip::Kind;

// Serf allows up to 5 s, but `down` should be quick. Members that miss the leave see a failure.
constexpr Nanoseconds kLeaveTimeout = 2s;
// Per-node forwarding limit on a hub, so that gossip cannot bypass the relay quota. Gossip needs
// about 20 kB/s and tolerates drops.
constexpr relay::Quota kForwardQuota{.bytes_per_second = 1'000'000, .burst_bytes = 250'000};

// The overlay IPv6 address. Every node has one, and it depends only on the Id.
Address overlay_address(const PeerRecord& record) {
  const auto is_v6 = [](const Address& address) { return !address.is_v4(); };
  const auto found = std::ranges::find_if(record.addresses, is_v6);
  return found == record.addresses.end() ? Address{} : *found;
}

// Any member can name unknown authors, so their lookups are limited.
constexpr TokenBucket kAuthorLookupLimit{256, 100ms};
constexpr std::size_t kHeldDatagramsMax = 256;
constexpr Nanoseconds kHoldTimeout = 10s;

// Members ignore a new name until its certificate has arrived from the hubs.
constexpr Nanoseconds kRejoinDelay = 1s;
// A peer that reconnects with the same epochs continues its KCP stream, so the links of the last
// closed sessions are retained.
constexpr std::size_t kSuspendedLinksMax = 16;

LocalTags load_local_tags(const PeerRecord& self, ConstBytes stored) {
  LocalTags out;
  out.set_certified(self.id.role(), self.tags);
  out.load(stored);
  return out;
}

swim::AgentConfig agent_config(const Gossip::Options& options, const LocalTags& tags,
                               swim::Authenticator& authenticator) {
  swim::AgentConfig out;
  out.swim = options.config;
  out.swim.name = options.self.name;
  out.swim.advertise = {overlay_address(options.self), swim::kDefaultPort};
  out.swim.udp_buffer_bytes = kGossipDatagramBytes;
  out.swim.frame.compress = false;  // signatures and addresses do not compress
  // A member pays for the bytes that it sends, which could expand a thousandfold.
  out.swim.frame.accept_compressed = false;
  out.swim.incarnations_wrap = true;
  out.swim.is_ephemeral = options.self.is_ephemeral;
  out.swim.authenticator = &authenticator;
  out.app = swim::AppProtocol::kGinnel;
  out.tags = tags.all();
  return out;
}

}  // namespace

Gossip::Gossip(const Options& options, const Directory& directory, const Pins& pins, Rng rng,
               Instant now)
    : directory_(directory),
      pins_(pins),
      directory_service_(options.directory_service),
      self_(options.self.id),
      tags_(load_local_tags(options.self, options.stored_tags)),
      authenticator_(directory, pins, options.identity, options.acl, options.trust,
                     options.check_certificate, std::bind_front(&Gossip::look_up_author, this),
                     options.work),
      agent_(agent_config(options, tags_, authenticator_), rng.fork("agent")),
      buffer_(kGossipDatagramBytes),
      now_(now) {
  agent_.set_topology(this);
  agent_.set_clock(now, options.wall);
  using swim::metadata::Persistence;
  if (options.saved)
    agent_.restore(now, *options.saved,
                   self_.is_hub() ? Persistence::kReplica : Persistence::kJournal);
  if (options.saved && !self_.is_hub() && !options.self.is_ephemeral)
    agent_.set_read_cache(swim::metadata::ReadCache(*options.saved, agent_.shared().store()));
  agent_.start(now);
}

// --- names and addresses

bool Gossip::is_reachable(std::string_view name) const {
  const auto id = pins_.holder_of_name(name);
  return id && is_target(*id);
}

// Prevents a member from taking over another's name or address.
bool Gossip::admits(std::string_view name, const Endpoint& at) const {
  const auto holder = pins_.holder_of(at.address);
  return holder && holder == pins_.holder_of_name(name) && at.port == swim::kDefaultPort;
}

// In a star, the targets with a working session are in contact with this node.
bool Gossip::is_online(std::string_view name) const {
  const auto id = pins_.holder_of_name(name);
  const Peer* peer = id ? directory_.find(*id) : nullptr;
  return peer && (peer->is_online() || (is_target(*id) && targets_.live.contains(*id)));
}

Endpoint Gossip::endpoint_of(const Id& id) const {
  const Peer* peer = directory_.find(id);
  if (!peer) return {};
  return {overlay_address(peer->record), swim::kDefaultPort};
}

std::optional<Id> Gossip::id_of(const Endpoint& at) const {
  const Peer* peer = directory_.find_address(at.address);
  return peer && at.port == swim::kDefaultPort ? std::optional(peer->record.id) : std::nullopt;
}

bool Gossip::is_live_member(std::string_view name) const {
  const auto member = agent_.member(name);
  return member && (member->state == swim::State::kAlive || member->state == swim::State::kSuspect);
}

void Gossip::set_member(Instant now, const Id& hub, const Id& id, const directory::Member& member) {
  now_ = now;
  const std::string name = pins_.name_of(id);
  if (member.has_left) return agent_.mark_left(now, name);
  agent_.set_member(now, endpoint_of(hub),
                    {swim::Incarnation(member.incarnation), name, endpoint_of(id), member.meta,
                     agent_.swim().config().vsn});
}

void Gossip::look_up_author(std::string_view name) {
  if (!directory_service_ || !directory_service_->is_partial()) return;
  if (directory_.find(pins_.holder_of_name(name).value_or(Id()))) return;
  if (kAuthorLookupLimit.try_consume(now_, lookup_bucket_))
    awaits_author_ |= directory_service_->look_up(directory::name_key(name));
}

// The agent ignores the messages that it has already accepted.
void Gossip::retry_held_datagrams(Instant now) {
  now_ = now;
  for (const HeldDatagram& held : std::exchange(held_, {}))
    handle_datagram(now, held.from, held.bytes, held.expires_at);
}

// --- sessions

// Drops unopened links to nodes without a direct path, whose data would never be sent.
void Gossip::set_targets(Targets targets) {
  targets_ = std::move(targets);
  std::erase_if(links_, [&](const auto& entry) {
    return !entry.second.is_open() && !has_direct_path(entry.first);
  });
}

void Gossip::set_target(const Id& id, bool is_other, bool is_live) {
  if (is_other) {
    targets_.others.insert(id);
  } else {
    targets_.others.erase(id);
  }
  if (is_live) {
    targets_.live.insert(id);
  } else {
    targets_.live.erase(id);
  }
}

void Gossip::session_up(Instant now, const Id& peer, const Channels::Options& epochs) {
  now_ = now;
  targets_.live.insert(peer);
  const auto suspended =
      std::ranges::find(suspended_links_, peer, &std::pair<Id, GossipLink>::first);
  if (suspended != suspended_links_.end()) {
    links_[peer] = std::move(suspended->second);
    suspended_links_.erase(suspended);
  }
  if (links_[peer].has_epochs(epochs)) {
    links_[peer].resume(now);
  } else {
    end_streams(peer);
    links_[peer].open(epochs, budget_);
  }
  pending_peers_.insert(peer);
  if (!joining_) run_join(now);
}

void Gossip::session_down(const Id& peer) {
  end_streams(peer);
  const auto link = links_.extract(peer);
  if (link && link.mapped().is_open() && link.mapped().outstanding() <= kFloodBacklogBytesMax)
    suspended_links_.emplace_back(peer, std::move(link.mapped()));
  if (suspended_links_.size() > kSuspendedLinksMax) suspended_links_.pop_front();
  deadlines_.stop(peer);
  targets_.live.erase(peer);
}

void Gossip::handle_outcome(Instant now, const Id& peer, const recovery::PacketOutcome& outcome) {
  const auto link = links_.find(peer);
  if (link != links_.end() && link->second.handle_outcome(now, outcome))
    pending_peers_.insert(peer);
}

GossipLink* Gossip::wake(const Id& peer) {
  const auto link = links_.find(peer);
  if (link == links_.end()) return nullptr;
  pending_peers_.insert(peer);
  return &link->second;
}

bool Gossip::handle_frame(Instant now, const Id& from, ConstBytes body) {
  now_ = now;
  const auto frame = wire::parse<wire::Gossip>(body);
  if (!frame) {
    ++dropped_;
    return true;
  }
  targets_.live.insert(from);  // it has just sent something
  switch (frame->kind) {
    case Kind::kEmpty: break;
    case Kind::kDatagram: handle_datagram(now, endpoint_of(from).address, frame->data); break;
    case Kind::kForward: forward(from, *frame); break;
    case Kind::kForwarded:
      if (!from.is_hub()) {
        ++dropped_;
        break;
      }
      handle_datagram(now, frame->address, frame->data);
      break;
    case Kind::kKcp:
    case Kind::kKcpWindow: return handle_kcp(now, from, *frame);
  }
  return true;
}

bool Gossip::handle_kcp(Instant now, const Id& from, const wire::Gossip& frame) {
  GossipLink* link = wake(from);
  if (!link) return frame.kind != Kind::kKcp;
  const bool is_accepted = link->handle_kcp(now, frame);
  if (!is_accepted) ++dropped_;
  while (const auto message = link->poll_message()) handle_message(from, *message);
  return is_accepted;
}

void Gossip::handle_datagram(Instant now, const Address& from, ConstBytes datagram,
                             std::optional<Instant> expires_at) {
  const Endpoint source{from, swim::kDefaultPort};
  if (!id_of(source)) {
    ++dropped_;
    return;
  }
  ByteVector bytes = to_vector(datagram);
  awaits_author_ = false;
  agent_.handle_datagram(now, kSocket, source, bytes);
  if (!expires_at) expires_at = now + kHoldTimeout;
  if (awaits_author_ && now < *expires_at && held_.size() < kHeldDatagramsMax)
    held_.push_back({from, to_vector(datagram), *expires_at});
}

std::uint64_t Gossip::dropped_by_agent() const {
  std::uint64_t out = agent_.serf_layer().dropped() + agent_.swim().events_dropped();
  for (int i = 0; i < static_cast<int>(swim::Drop::kCount); ++i) {
    const auto reason = static_cast<swim::Drop>(i);
    // Late responses and news of departed members are part of the protocol.
    if (reason != swim::Drop::kUnmatched && reason != swim::Drop::kUnknownMember)
      out += agent_.swim().dropped(reason);
  }
  return out;
}

bool Gossip::may_forward(const Id& from, std::size_t bytes) {
  std::erase_if(forward_limiters_, [&](const auto& entry) { return entry.second.is_full(now_); });
  return forward_limiters_.try_emplace(from, kForwardQuota, now_)
      .first->second.try_consume(now_, bytes);
}

// A hub forwards a datagram between two of its nodes that have no session with each other.
void Gossip::forward(const Id& from, const wire::Gossip& frame) {
  const auto target = id_of({frame.address, swim::kDefaultPort});
  if (!self_.is_hub() || !target || *target == from || !targets_.live.contains(*target) ||
      !may_forward(from, frame.data.size())) {
    ++dropped_;
    return;
  }
  if (!links_[*target].push({Kind::kForwarded, endpoint_of(from).address, frame.data})) ++dropped_;
  pending_peers_.insert(*target);
}

void Gossip::route(const Endpoint& to, ConstBytes datagram) {
  const Peer* peer = directory_.find(id_of(to).value_or(Id()));
  // In a star, a session with another peer may be dormant, and its path long gone.
  const bool is_spoke = agent_.swim().star() && !self_.is_hub();
  const auto id = peer ? std::optional(peer->record.id) : std::nullopt;
  if (id && (is_spoke && peer->is_online() ? is_target(*id) : has_direct_path(*id))) {
    if (!links_[*id].push({Kind::kDatagram, {}, datagram})) ++dropped_;
    pending_peers_.insert(*id);
    return;
  }
  const auto live = [&](const Id& hub) { return targets_.live.contains(hub); };
  auto hub = std::ranges::find_if(
      targets_.hubs, [&](const Id& via) { return live(via) && peer && peer->hubs.contains(via); });
  if (hub == targets_.hubs.end()) hub = std::ranges::find_if(targets_.hubs, live);
  if (hub == targets_.hubs.end()) {
    ++dropped_;
    return;
  }
  if (!links_[*hub].push({Kind::kForward, to.address, datagram})) ++dropped_;
  pending_peers_.insert(*hub);
}

std::size_t Gossip::poll_frame(Instant now, const Id& to, Channels::Packet& packet, Bytes out) {
  const auto link = links_.find(to);
  if (link == links_.end()) return 0;
  const std::size_t size = link->second.poll_frame(now, packet, out);
  update_deadline(to, link->second);
  return size;
}

// Also updates the deadlines of the pending links. Outside poll_frame(), no other link's deadline
// can change.
std::set<Id> Gossip::take_pending_peers() {
  for (const Id& id : pending_peers_) {
    if (const auto link = links_.find(id); link != links_.end()) update_deadline(id, link->second);
  }
  return std::exchange(pending_peers_, {});
}

void Gossip::update_deadline(const Id& peer, const GossipLink& link) {
  const auto next = link.next_timeout();
  if (next == deadlines_.deadline(peer)) return;
  if (next) deadlines_.set(peer, *next);
  if (!next) deadlines_.stop(peer);
}

// --- time

void Gossip::handle_timeout(Instant now) {
  now_ = now;
  std::vector<Id> due;
  while (const auto id = deadlines_.take_expired(now)) due.push_back(*id);
  for (const Id& id : due) {
    GossipLink& link = links_.at(id);
    link.handle_timeout(now);
    update_deadline(id, link);
    pending_peers_.insert(id);
  }
  agent_.handle_timeout(now);
  if (timers_.take_expired(Timer::kJoin, now)) run_join(now);
  if (timers_.take_expired(Timer::kLeave, now)) deliver(swim::LeaveCompleted{});
}

std::optional<Instant> Gossip::next_timeout() const {
  return earlier(earlier(agent_.next_timeout(), timers_.next()), deadlines_.next());
}

void Gossip::flush(Instant now) {
  now_ = now;
  if (budget_.take_freed()) {
    for (auto& [id, link] : links_) {
      link.handle_budget_freed();
      while (const auto message = link.poll_message()) handle_message(id, *message);
      pending_peers_.insert(id);
    }
  }
  for (bool more = true; more;) {
    more = false;
    while (const auto transmit = agent_.poll_transmit(now, buffer_)) {
      const ConstBytes datagram = ConstBytes(buffer_).first(transmit->size);
      if (transmit->path == swim::kFloodPath) {
        flood(datagram);
      } else {
        route(transmit->to, datagram);
      }
    }
    while (auto event = agent_.poll_event()) {
      more = true;
      deliver(*std::move(event));
    }
  }
}

void Gossip::deliver(swim::AgentEvent event) {
  if (const auto* inner = std::get_if<swim::Event>(&event)) {
    if (handle_stream(*inner)) return;
    const bool joined = std::holds_alternative<swim::JoinDone>(*inner);
    const bool failed = std::holds_alternative<swim::JoinFailed>(*inner) ||
                        std::holds_alternative<swim::NameTaken>(*inner);
    if (joined) join_backoff_ = 0ns;
    has_joined_ |= joined;
    if (joined || failed) joining_ = false;
  }
  if (std::holds_alternative<swim::LeaveCompleted>(event)) {
    if (std::exchange(has_left_, true)) return;  // already emitted on timeout
    timers_.stop(Timer::kLeave);
  }
  if (events_.size() >= kGossipEventsMax) {
    ++dropped_;
    // Any member can flood serf events, so they must not displace membership events.
    const auto* serf = std::get_if<swim::serf::SerfEvent>(&event);
    if (serf && !std::holds_alternative<swim::serf::QueryDone>(*serf)) return;
    dropped_changes_ = dropped_changes_ ||
                       std::holds_alternative<swim::metadata::Changed>(events_.front()) ||
                       std::holds_alternative<swim::metadata::Resynced>(events_.front());
    events_.pop_front();
  }
  events_.push_back(std::move(event));
}

std::optional<Gossip::Event> Gossip::poll_event() {
  if (std::exchange(dropped_changes_, false)) return swim::metadata::Resynced{};
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  return out;
}

// --- this node

Result<void, Error> Gossip::change_tags(Instant now, const LocalTags::Tags& set,
                                        const std::vector<std::string>& del) {
  LocalTags changed = tags_;
  if (!changed.change(set, del)) {
    return Fail(Error{Errc::kUsage, "tags: role is set by the certificate", "choose another key"});
  }
  if (!agent_.set_tags(now, changed.all())) {
    return Fail(Error{Errc::kUsage, "tags: too large or too many", hints::kShortenTags});
  }
  tags_ = std::move(changed);
  return {};
}

void Gossip::set_certified(Instant now, const PeerRecord& self) {
  tags_.set_certified(self.id.role(), self.tags);
  if (tags_.all() != agent_.tags()) (void)agent_.set_tags(now, tags_.all());
}

void Gossip::rename(const Options& options, Rng rng, Instant now) {
  if (agent_.is_leaving()) return;
  now_ = now;
  while (!streams_.empty()) close_stream({streams_.begin()->first});
  agent_.end_queries(now);
  while (auto event = agent_.poll_event()) {
    if (std::holds_alternative<swim::serf::SerfEvent>(*event)) deliver(*std::move(event));
  }
  swim::metadata::Store store = agent_.shared().store();
  auto cache = agent_.shared().cache();
  const std::string former_name = agent_.swim().config().name;
  std::destroy_at(&agent_);
  std::construct_at(&agent_, agent_config(options, tags_, authenticator_), std::move(rng));
  agent_.set_topology(this);
  agent_.set_clock(now, options.wall);
  agent_.start(now);
  agent_.inherit(now, std::move(store), former_name);
  agent_.set_read_cache(std::move(cache));
  joining_ = has_joined_ = false;
  join_backoff_ = {};
  timers_.set(Timer::kJoin, now + kRejoinDelay);
}

void Gossip::leave(Instant now) {
  now_ = now;
  if (has_left_) return events_.push_back(swim::LeaveCompleted{});
  timers_.stop(Timer::kJoin);
  timers_.set(Timer::kLeave, now + kLeaveTimeout);
  agent_.leave(now);
}

}  // namespace ginnel::node

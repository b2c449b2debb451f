#include "node/hub_server/peer_table.h"

#include <algorithm>

#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::Delta;

// A table's worth of certificates, but at least this many, counts as one snapshot.
constexpr std::size_t kCertificateQuotaMin = 1024;

wire::TableEntry to_wire(const Id& id, const RegisteredNode& entry, bool with_certificate) {
  return {.relay_index = entry.relay_index,
          .id = id,
          .certificate = with_certificate ? ConstBytes(entry.chain) : ConstBytes(),
          .hash = entry.hash,
          .network_info = entry.network_info};
}

Instant expiry_of(const RegisteredNode& entry) {
  return entry.last_seen + registration_timeout(entry.heartbeat);
}

template <class T>
ControlMessage out(const T& message) {
  return {T::kControlType, wire::to_bytes(message)};
}

}  // namespace

bool PeerTable::upsert(Instant now, const PeerRecord& record, ConstBytes network_info,
                       const Endpoint& endpoint, std::uint32_t relay_index,
                       wire::TablePosition replica_position) {
  const auto it = entries_.find(record.id);
  if (it == entries_.end() && entries_.size() >= kRegisteredNodesMax) return false;
  RegisteredNode entry{.session_key = record.session_key,
                       .chain = record.chain,
                       .hash = wire::chain_hash(record.chain),
                       .network_info = to_vector(network_info),
                       .endpoint = endpoint,
                       .relay_index = relay_index,
                       .last_seen = now,
                       .heartbeat = it == entries_.end() ? heartbeat_ : it->second.heartbeat,
                       .added = {},
                       .certified = {},
                       .links = {}};
  if (it == entries_.end()) {
    entries_.emplace(record.id, std::move(entry));
    expiry_queue_.set(record.id, now + registration_timeout(heartbeat_));
    record_change(now, Op::kAdd, record.id);
  } else {
    RegisteredNode& old = it->second;
    const bool same = old.chain == entry.chain && old.relay_index == relay_index &&
                      old.network_info == entry.network_info;
    entry.added = old.added;
    if (old.hash == entry.hash) entry.certified = old.certified;
    old = std::move(entry);
    if (!same) record_change(now, Op::kChange, record.id);
  }
  if (followers_.contains(record.id)) return true;
  Follower follower;
  const std::uint32_t behind = sequence_ - replica_position.sequence;
  if (replica_position.epoch == epoch_ && behind <= log_.size()) {
    follower.stage = Follower::Stage::kDeltas;
    follower.sequence = replica_position.sequence;
  }
  followers_.emplace(record.id, std::move(follower));
  return true;
}

void PeerTable::set_links(const Id& id, std::vector<wire::LinkReport> links,
                          const Endpoint& hub_endpoint) {
  const auto it = entries_.find(id);
  if (it == entries_.end()) return;
  it->second.links = std::move(links);
  it->second.hub_endpoint = hub_endpoint;
}

void PeerTable::remove(Instant now, const Id& id) {
  followers_.erase(id);
  expiry_queue_.stop(id);
  if (entries_.erase(id) > 0) record_change(now, Op::kRemove, id);
}

void PeerTable::touch(Instant now, const Id& id) {
  const auto it = entries_.find(id);
  if (it != entries_.end()) it->second.last_seen = now;
}

void PeerTable::set_heartbeat(const Id& id, Nanoseconds interval) {
  const auto it = entries_.find(id);
  if (it == entries_.end() || std::exchange(it->second.heartbeat, interval) == interval) return;
  expiry_queue_.set(id, expiry_of(it->second));
}

std::vector<Id> PeerTable::silent_nodes(Instant now) {
  std::vector<std::pair<Instant, Id>> found;
  while (const auto id = expiry_queue_.take_expired(now)) {
    const Instant expiry = expiry_of(entries_.at(*id));
    if (expiry <= now) found.emplace_back(expiry, *id);
    if (expiry > now) expiry_queue_.set(*id, expiry);
  }
  std::ranges::sort(found);
  std::vector<Id> out;
  for (const auto& [at, id] : found) {
    expiry_queue_.set(id, at);  // stays queued until the node is removed
    out.push_back(id);
  }
  return out;
}

void PeerTable::restart(const Id& follower) {
  const auto it = followers_.find(follower);
  if (it != followers_.end()) it->second.stage = Follower::Stage::kBegin;
}

bool PeerTable::handle_certificate_request(const Id& follower, ConstBytes body) {
  const auto request = wire::parse_certificate_request(body);
  const auto it = followers_.find(follower);
  if (!request || it == followers_.end()) return request.has_value();
  FlatSet<Id>& requested = it->second.requested;
  for (const Id& id : request->nodes) {
    if (requested.size() < entries_.size() && entries_.contains(id)) requested.insert(id);
  }
  return true;
}

bool PeerTable::has_sent(const Id& follower, const RegisteredNode& entry) const {
  const auto it = followers_.find(follower);
  return it != followers_.end() && it->second.stage == Follower::Stage::kDeltas &&
         is_in_snapshot(it->second, entry);
}

const RegisteredNode* PeerTable::find(const Id& id) const {
  const auto it = entries_.find(id);
  return it == entries_.end() ? nullptr : &it->second;
}

// Coalesces pending changes to an entry into one net change.
void PeerTable::record_change(Instant now, Op op, const Id& id) {
  if (pending_.empty()) pending_since_ = now;
  const auto [it, is_first] = pending_.try_emplace(id, op);
  if (is_first) return;
  const Op before = it->second;
  if (before == Op::kAdd && op == Op::kRemove) {
    pending_.erase(it);  // never published
  } else if (before == Op::kRemove && op == Op::kAdd) {
    it->second = Op::kChange;  // replaces the whole entry
  } else if (before == Op::kChange) {
    it->second = op;
  }
  if (pending_.empty()) pending_since_.reset();
}

std::optional<Instant> PeerTable::publish_due() const {
  if (!pending_since_ || !published_) return pending_since_;
  const Nanoseconds interval =
      std::max(kCoalesceInterval, kCoalesceIntervalPerNode * std::ssize(entries_));
  return std::max(*pending_since_, *published_ + interval);
}

bool PeerTable::publish(Instant now) {
  const auto due = publish_due();
  if (!due || *due > now) return false;
  for (const auto& [id, op] : pending_) {
    ++sequence_;
    log_.push_back({op, id});
    if (log_.size() > kLogMax) log_.pop_front();
    const auto entry = entries_.find(id);
    if (entry == entries_.end()) continue;
    if (!entry->second.added) entry->second.added = sequence_;
    if (!entry->second.certified) entry->second.certified = sequence_;
  }
  pending_.clear();
  pending_since_.reset();
  published_ = now;
  return true;
}

std::optional<ControlMessage> PeerTable::next_for(const Id& id, Instant now) {
  const auto it = followers_.find(id);
  if (it == followers_.end()) return std::nullopt;
  Follower& follower = it->second;
  using Stage = Follower::Stage;
  const bool fell_behind =
      follower.stage == Stage::kDeltas && sequence_ - follower.sequence > log_.size();
  if (fell_behind) restart(id);
  follower.requests_peeked = 0;
  switch (follower.stage) {
    case Stage::kBegin: {
      if (!follower.snapshot_allowed && !acquire_snapshot(now, id)) return std::nullopt;
      follower.snapshot_allowed = true;
      const std::uint32_t entries = begin_snapshot(follower);
      return out(wire::SnapshotBegin{{epoch_, follower.sequence}, entries});
    }
    case Stage::kEntries: {
      const Iterator entry = next_entry(follower);
      if (entry == entries_.end()) {  // the remaining entries were removed
        follower.stage = Stage::kEnd;
        return next_for(id, now);
      }
      return next_entries(follower);
    }
    case Stage::kEnd: return out(wire::SnapshotEnd{follower.sequence});
    case Stage::kDeltas:
      if (follower.sequence != sequence_) return next_delta(follower);
      return next_certificates(now, id, follower);
  }
  return std::nullopt;
}

bool PeerTable::acquire_snapshot(Instant now, const Id& id) {
  if (snapshot_limiter_.try_consume(now, id)) return true;
  waiting_.set(id, snapshot_limiter_.next_allowed(id));
  return false;
}

// A snapshot covers the surviving entries published before it started. Later ones follow as deltas.
bool PeerTable::is_in_snapshot(const Follower& follower, const RegisteredNode& entry) const {
  return entry.added && sequence_ - *entry.added >= sequence_ - follower.sequence;
}

PeerTable::Iterator PeerTable::skip_to_snapshot_entry(const Follower& follower,
                                                      Iterator entry) const {
  while (entry != entries_.end() && !is_in_snapshot(follower, entry->second)) ++entry;
  return entry;
}

PeerTable::Iterator PeerTable::next_entry(const Follower& follower) const {
  return skip_to_snapshot_entry(
      follower, follower.last_sent ? entries_.upper_bound(*follower.last_sent) : entries_.begin());
}

std::uint32_t PeerTable::begin_snapshot(Follower& follower) const {
  follower.sequence = sequence_;
  follower.last_sent.reset();
  std::uint32_t count = 0;
  for (const auto& [id, entry] : entries_) count += is_in_snapshot(follower, entry) ? 1 : 0;
  return count;
}

std::optional<ControlMessage> PeerTable::next_certificates(Instant now, const Id& id,
                                                           Follower& follower) {
  if (follower.requested.size() == 0) return std::nullopt;
  if (follower.certificate_quota == 0) {
    if (!acquire_snapshot(now, id)) return std::nullopt;
    follower.certificate_quota = std::max(entries_.size(), kCertificateQuotaMin);
  }
  wire::Certificates message;
  std::size_t size = 0;
  for (const Id& node : follower.requested) {
    if (const RegisteredNode* entry = find(node)) {
      size += 2 + entry->chain.size();
      if (size > wire::Certificates::kBytesMax) break;
      message.chains.push_back(entry->chain);
    }
    if (++follower.requests_peeked == follower.certificate_quota) break;
  }
  return out(message);
}

ControlMessage PeerTable::next_entries(Follower& follower) const {
  std::vector<wire::TableEntry> entries;
  std::size_t size = 0;
  Iterator entry = next_entry(follower);
  for (; entry != entries_.end(); entry = skip_to_snapshot_entry(follower, std::next(entry))) {
    const wire::TableEntry wire = to_wire(entry->first, entry->second, is_inline());
    size += wire::table_entry_bytes(wire);
    if (size > wire::TableEntries::kBytesMax) break;
    entries.push_back(wire);
    follower.last_pending = entry->first;
  }
  return out(wire::TableEntries{entries});
}

ControlMessage PeerTable::next_delta(const Follower& follower) const {
  const Change& change = log_[log_.size() - (sequence_ - follower.sequence)];
  const RegisteredNode* entry = find(change.id);
  Delta delta;
  delta.sequence = follower.sequence + 1;
  if (!entry || change.op == Op::kRemove) {
    delta.op = Op::kRemove;
    delta.removed = change.id;
    return out(delta);
  }
  delta.op = change.op;
  const bool has_certificate = delta.op == Op::kChange && entry->certified &&
                               sequence_ - *entry->certified >= sequence_ - follower.sequence;
  delta.entry = to_wire(change.id, *entry, is_inline() && !has_certificate);
  return out(delta);
}

void PeerTable::advance(const Id& id) {
  const auto it = followers_.find(id);
  if (it == followers_.end()) return;
  Follower& follower = it->second;
  using Stage = Follower::Stage;
  if (const std::size_t count = std::exchange(follower.requests_peeked, 0)) {
    follower.requested.erase_first(count);
    follower.certificate_quota -= count;
    return;
  }
  switch (follower.stage) {
    case Stage::kBegin:
      follower.snapshot_allowed = false;
      follower.stage = next_entry(follower) == entries_.end() ? Stage::kEnd : Stage::kEntries;
      return;
    case Stage::kEntries:
      follower.last_sent = follower.last_pending;
      if (next_entry(follower) == entries_.end()) follower.stage = Stage::kEnd;
      return;
    case Stage::kEnd: follower.stage = Stage::kDeltas; return;
    case Stage::kDeltas: ++follower.sequence; return;
  }
}

}  // namespace ginnel::node

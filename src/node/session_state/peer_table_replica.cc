#include "node/session_state/peer_table_replica.h"

#include "base/timers.h"

namespace ginnel::node {
namespace {

using wire::ControlType;

constexpr Nanoseconds kCertificateTimeout = 3s;
constexpr Nanoseconds kTimeoutPerCertificate = 10ms;  // allows for a link of about 1 Mbit/s

}  // namespace

bool PeerTableReplica::handle(ControlType type, ConstBytes body) {
  switch (type) {
    case ControlType::kSnapshotBegin: return begin_snapshot(body) || fail();
    case ControlType::kTableEntries: return add_entries(body) || fail();
    case ControlType::kSnapshotEnd: return end_snapshot(body) || fail();
    case ControlType::kDelta: return apply_delta(body) || fail();
    default: return true;
  }
}

std::optional<Id> PeerTableReplica::poll_change() {
  if (changes_.empty()) {
    if (position_.epoch != 0 && !entries_.empty() && awaited_.empty()) is_loaded_ = true;
    return std::nullopt;
  }
  const Id out = changes_.front();
  changes_.pop_front();
  return out;
}

void PeerTableReplica::repeat(const Id& id) {
  if (position_.epoch != 0) changes_.push_back(id);
}

ListedNode* PeerTableReplica::find(const Id& id) {
  const auto it = entries_.find(id);
  return it == entries_.end() ? nullptr : &it->second;
}

// Keeps the entries, since the next snapshot refers to their certificates.
void PeerTableReplica::reset_position() {
  position_ = {};
  pending_.reset();
  changes_.clear();
  awaited_.clear();
}

bool PeerTableReplica::fail() {
  pending_.reset();
  needs_snapshot_ = true;
  return false;
}

bool PeerTableReplica::begin_snapshot(ConstBytes body) {
  const auto message = wire::parse_snapshot_begin(body);
  if (!message || message->entry_count > kTableEntriesMax) return false;
  pending_ = PendingSnapshot{*message, {}};
  return true;
}

bool PeerTableReplica::add_entries(ConstBytes body) {
  if (!pending_) return false;
  wire::TableEntryReader entries(body);
  while (const auto entry = entries.next()) {
    if (pending_->entries.size() >= pending_->header.entry_count) return false;
    pending_->entries.insert_or_assign(pending_->entries.end(), entry->id, resolve(*entry));
  }
  return !entries.drop();
}

bool PeerTableReplica::end_snapshot(ConstBytes body) {
  const auto message = wire::parse_snapshot_end(body);
  if (!message || !pending_) return false;
  for (const auto& [id, entry] : entries_) {
    if (!pending_->entries.contains(id)) changes_.push_back(id);
  }
  entries_ = std::move(pending_->entries);
  for (const auto& [id, entry] : entries_) changes_.push_back(id);
  awaited_.clear();
  is_loaded_ = false;
  position_ = {pending_->header.position.epoch, message->sequence};
  pending_.reset();
  needs_snapshot_ = false;
  return true;
}

bool PeerTableReplica::apply_delta(ConstBytes body) {
  const auto delta = wire::parse_delta(body);
  if (!delta || pending_) return false;
  if (position_.epoch == 0) return false;
  if (delta->sequence <= position_.sequence) return true;  // duplicate
  if (delta->sequence != position_.sequence + 1) return false;
  const bool is_removal = delta->op == wire::Delta::Op::kRemove;
  const Id& id = is_removal ? delta->removed : delta->entry.id;
  const ListedNode* old = find(id);
  if (!is_removal && !old && entries_.size() >= kTableEntriesMax) return false;
  const bool is_same_hash =
      old && !is_removal && delta->entry.certificate.empty() && old->hash == delta->entry.hash;
  if (old && !is_same_hash) awaited_.erase(old->hash);
  if (is_removal) {
    entries_.erase(id);
  } else {
    entries_.insert_or_assign(id, resolve(delta->entry));
  }
  changes_.push_back(id);
  position_.sequence = delta->sequence;
  return true;
}

ListedNode PeerTableReplica::resolve(const wire::TableEntry& entry) {
  const auto hash = entry.certificate.empty() ? entry.hash : wire::chain_hash(entry.certificate);
  const ListedNode* old = find(entry.id);
  const bool is_known = old && old->hash == hash && !old->chain.empty();
  return {.hash = hash,
          .chain = is_known ? old->chain : SharedBytes(entry.certificate),
          .network_info = SharedBytes(entry.network_info),
          .relay_index = entry.relay_index,
          .online = entry.state == wire::TableEntry::State::kOnline};
}

// --- Missing certificates

void PeerTableReplica::await(const Id& id, Instant request_at) {
  if (awaited_.try_emplace(entries_.at(id).hash, Awaited{id, request_at}).second)
    next_request_ = earlier(next_request_, request_at);
}

void PeerTableReplica::supply(const wire::ChainHash& hash, const SharedBytes& chain) {
  const auto awaited = awaited_.extract(hash);
  if (!awaited) return;
  entries_.at(awaited.mapped().id).chain = chain;
  changes_.push_back(awaited.mapped().id);
}

std::optional<wire::CertificateRequest> PeerTableReplica::poll_request(Instant now) {
  if (!next_request_ || *next_request_ > now) return std::nullopt;
  next_request_.reset();
  wire::CertificateRequest out;
  for (auto& [hash, awaited] : awaited_) {
    if (awaited.request_at <= now && out.nodes.size() < wire::CertificateRequest::kNodesMax) {
      out.nodes.push_back(awaited.id);
      awaited.request_at = now + request_timeout();
    }
    next_request_ = earlier(next_request_, awaited.request_at);
  }
  return out.nodes.empty() ? std::nullopt : std::optional(std::move(out));
}

std::optional<Instant> PeerTableReplica::next_request() const {
  return awaited_.empty() ? std::nullopt : next_request_;
}

void PeerTableReplica::expedite_requests(Instant now) {
  for (auto& [hash, awaited] : awaited_) awaited.request_at = now;
  next_request_ = now;
}

Nanoseconds PeerTableReplica::request_timeout() const {
  return kCertificateTimeout +
         kTimeoutPerCertificate * (std::ssize(awaited_) + std::ssize(changes_));
}

}  // namespace ginnel::node

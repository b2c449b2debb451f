#include "proto/records/replicator.h"

#include "proto/records/codec.h"

namespace ginnel::records {
namespace {

constexpr std::size_t kHashesPerMessage = 512;
// The receiver verifies a whole message before it turns to anything else.
constexpr std::size_t kTransferBytes = std::size_t{4} << 10;
// Bounds what a peer can make this node queue. The next sync fetches the rest.
constexpr std::size_t kQueuedHashesMax = 65'536;
// Paces this node's own requests, since it repeats them for as long as it has to skip a record.
constexpr TokenBucket kSyncLimit{8, 1s};
constexpr Nanoseconds kSyncCost = 5ms;
// No honest node sends a forged record, and one that carries a certificate takes several checks.
constexpr Nanoseconds kForgeryCost = 20ms;
// Replacing a record takes a write, and can take a rebuild of the derived state.
constexpr Nanoseconds kReplacementCost = 2ms;
constexpr Nanoseconds kExpansionCostPerByte = 3us;
constexpr std::size_t kRecipientsMin = 32;
// Asks for the records in place of the inventory, which saves a new node a round trip.
constexpr SetDigest kSendEverything{};

}  // namespace

void Replicator::Queue::push(const Hash& hash) {
  if (hashes.size() < kQueuedHashesMax) hashes.push_back(hash);
}

message::Have Replicator::Queue::take() {
  message::Have out;
  for (; !hashes.empty() && out.hashes.size() < kHashesPerMessage; hashes.pop_front())
    out.hashes.push_back(hashes.front());
  out.is_last = hashes.empty() && std::exchange(ends_sync, false);
  return out;
}

Audience Replicator::scope_with(const Id& peer) const {
  if (!self_.is_hub() && !peer.is_hub()) return Audience::kEveryone;
  return std::min(authority_.scope_of(self_), authority_.scope_of(peer));
}

void Replicator::sync(const Id& peer) {
  const auto link = links_.find(peer);
  if (link == links_.end()) return;
  link->second.needs_sync = true;
  ready_.insert(peer);
}

void Replicator::sync_all() {
  for (const auto& [peer, link] : links_) sync(peer);
}

bool Replicator::is_synced(const Id& peer) const {
  const auto found = links_.find(peer);
  return found != links_.end() && found->second.has_synced && !found->second.is_syncing &&
         !found->second.needs_sync;
}

bool Replicator::has_request(const Id& peer) const {
  const auto found = links_.find(peer);
  return found != links_.end() && found->second.work && found->second.work->request;
}

// An offer costs a round trip more, but avoids duplicates.
void Replicator::announce(const Record& record, const Id& source) {
  const RecordSet::Entry* entry = authority_.set().find(record.hash);
  if (!entry) return;
  const bool is_urgent = source == self_ || (self_.is_hub() && record.is_administrative());
  const auto offer = [&](const Id& peer) {
    const auto link = links_.find(peer);
    if (link == links_.end() || peer == source || entry->audience > scope_with(peer)) return;
    Pending& pending = link->second.pending();
    (is_urgent ? pending.transfers : pending.offers).push(record.hash);
    ready_.insert(peer);
  };
  if (entry->audience < Audience::kHistory) {
    for (const auto& [peer, link] : links_) offer(peer);
    return;
  }
  // Each join adds such a record, so the other links must not be visited.
  std::set<Id> keepers;
  for (const auto& [id, hub] : authority_.hubs()) keepers.insert(id);
  for (const auto& [key, admin] : authority_.admins()) {
    if (!admin.removal) keepers.insert(admin.appointment->as<Appointment>().holder);
  }
  std::ranges::for_each(keepers, offer);
}

void Replicator::release(const Hash& hash) {
  withheld_.erase(hash);
  ready_.merge(std::exchange(awaiting_release_, {}));
}

std::size_t Replicator::unconfirmed(const Id& peer) const {
  const auto found = links_.find(peer);
  if (found == links_.end() || !found->second.work) return 0;
  return found->second.work->receipts.hashes.size();
}

// --- Receiving

std::vector<Hash> Replicator::handle_message(Instant now, const Id& peer, ConstBytes bytes) {
  const auto found = links_.find(peer);
  const auto received = decode<message::Message>(bytes);
  if (!received) ++drops_.invalid;
  if (!received || found == links_.end()) return {};
  Link& link = found->second;
  ready_.insert(peer);
  if (const auto* request = std::get_if<message::Sync>(&*received)) {
    link.pending().request = *request;
    // The digests can have matched when this side compared them.
    if (!link.has_synced && !link.is_syncing) link.needs_sync = true;
  } else if (const auto* have = std::get_if<message::Have>(&*received)) {
    handle_have(link, *have);
  } else if (const auto* want = std::get_if<message::Want>(&*received)) {
    handle_want(now, peer, link, *want);
  } else if (const auto* transfer = std::get_if<message::Transfer>(&*received)) {
    work_.charge(now, peer, WorkClass::kBulk, std::ssize(transfer->items) * work_cost::kSignature);
    handle_transfer(now, peer, link, *transfer);
  } else if (std::holds_alternative<message::Narrowed>(*received)) {
    link.needs_sync = true;
  } else if (peer.is_hub()) {
    return std::get<message::Stored>(*received).hashes;
  }
  return {};
}

Nanoseconds Replicator::transfer_cost(const Hash& hash) const {
  const RecordSet::Entry* entry = authority_.set().find(hash);
  return entry ? work_cost::copied(entry->record->size) : 0ns;
}

// One message could otherwise ask for the largest record thousands of times.
void Replicator::handle_want(Instant now, const Id& peer, Link& link, const message::Want& want) {
  std::set<Hash> seen;
  Nanoseconds cost{};
  for (const Hash& hash : want.hashes) {
    if (!seen.insert(hash).second) continue;
    link.pending().transfers.push(hash);
    cost += transfer_cost(hash);
  }
  link.pending().transfers.ends_sync |= want.is_last;
  work_.charge(now, peer, WorkClass::kBulk, cost);
}

// A node can sign new versions of its records at will, and have honest peers pass them on. The
// signer therefore pays for their distribution, unless a hub has already charged it.
std::optional<Id> Replicator::fan_out_payer(const Record& record, const Id& peer) const {
  if (peer.is_hub() || record.signer_type() != SignerType::kNode) return std::nullopt;
  return authority_.peer_id(record.signer);
}

// Returns true if the record is over budget. A later sync fetches it, or its successor.
bool Replicator::postpone(Instant now, const Id& peer, const Record& record) {
  if (work_.is_overdrawn(now, peer, WorkClass::kBulk)) {
    sync(peer);
    return true;
  }
  const auto signer = fan_out_payer(record, peer);
  if (!signer || !work_.is_exhausted(now, *signer, WorkClass::kFanOut)) return false;
  // A node's first departure revokes it, and so must not wait for its debts.
  if (record.get_if<Departure>() && !authority_.current<Departure>(*signer)) return false;
  sync_at(peer, work_.ready_at(*signer, WorkClass::kFanOut));
  return true;
}

void Replicator::charge_insertion(Instant now, const Id& peer, const Record& record,
                                  Insertion result) {
  if (result == Insertion::kForged) work_.charge(now, peer, WorkClass::kBulk, kForgeryCost);
  // An admin's record that is not kept, such as an old policy, may be expanded at each replay.
  if (!peer.is_hub() && record.is_administrative() && !authority_.set().find(record.hash))
    work_.charge(now, peer, WorkClass::kBulk, kExpansionCostPerByte * std::int64_t(record.size));
  if (!is_new(result)) return;
  if (const auto signer = fan_out_payer(record, peer)) {
    // A peer has few links, but the record reaches every node through the hubs.
    const std::size_t recipients = std::max(links_.size(), kRecipientsMin);
    work_.charge(now, *signer, WorkClass::kFanOut, work_cost::fan_out(record.size, recipients));
  } else if (result == Insertion::kReplaced && !peer.is_hub()) {
    work_.charge(now, peer, WorkClass::kBulk, kReplacementCost);
  }
}

void Replicator::handle_have(Link& link, const message::Have& have) {
  for (const Hash& hash : have.hashes) {
    if (authority_.set().find(hash)) continue;
    link.pending().wants.push(hash);
    link.has_wanted = true;
  }
  if (!have.is_last) return;
  link.pending().wants.ends_sync = link.has_wanted;
  if (!link.has_wanted) finish_sync(link);
}

void Replicator::handle_transfer(Instant now, const Id& peer, Link& link,
                                 const message::Transfer& transfer) {
  std::list<std::pair<RecordPtr, std::optional<Instant>>> waiting;
  for (const auto& [bytes, age_ms] : transfer.items) {
    RecordPtr record = waiting.size() < kHashesPerMessage ? parse_unverified(bytes) : nullptr;
    if (!record) ++drops_.invalid;
    if (record)
      waiting.emplace_back(record, age_ms ? std::optional(now + -(*age_ms * 1ms)) : std::nullopt);
  }
  bool has_progressed = true;
  const auto try_insert = [&](const auto& item) {
    const auto& [record, signed_at] = item;
    if (postpone(now, peer, *record)) {
      ++drops_.rate_limited;
      return true;
    }
    const Insertion result = authority_.insert(record, signed_at);
    charge_insertion(now, peer, *record, result);
    if (result == Insertion::kForged) ++drops_.invalid;
    if (result == Insertion::kOverQuota) ++drops_.over_quota;
    if (is_new(result)) link.has_gained = has_progressed = true;
    if (self_.is_hub() && !peer.is_hub() && record->is_administrative() &&
        authority_.set().find(record->hash))
      link.pending().receipts.push(record->hash);
    return result != Insertion::kUnauthorized;
  };
  // A record can precede the one that authorizes its signer.
  while (std::exchange(has_progressed, false)) waiting.remove_if(try_insert);
  if (!waiting.empty()) (link.is_syncing ? link.has_skipped : link.needs_sync) = true;
  if (transfer.is_last) finish_sync(link);
}

void Replicator::finish_sync(Link& link) {
  if (!std::exchange(link.is_syncing, false)) return;
  link.has_synced = true;
  link.needs_sync |= link.has_skipped && link.has_gained;
}

// --- Sending

void Replicator::sync_at(const Id& peer, Instant at) {
  deferred_syncs_.set(peer, *earlier(deferred_syncs_.deadline(peer), at));
}

bool Replicator::may_start_sync(Instant now, const Id& peer, Link& link) {
  if (!link.needs_sync || link.is_syncing) return false;
  if (kSyncLimit.try_consume(now, link.syncs_bucket)) return true;
  sync_at(peer, kSyncLimit.next_allowed(link.syncs_bucket));
  return false;
}

// Returns false if the two sides disagree on whether the peer holds an admin key.
bool Replicator::answer_sync(Instant now, const Id& peer, Link& link) {
  const message::Sync request = *std::exchange(link.pending().request, std::nullopt);
  const Audience scope = std::min(request.scope, scope_with(peer));
  Queue& response =
      request.digest == kSendEverything ? link.pending().transfers : link.pending().offers;
  response.ends_sync = true;
  Nanoseconds cost = kSyncCost;
  if (request.digest != authority_.set().digest(scope)) {
    const std::vector<Hash>& inventory = authority_.set().inventory(scope);
    response.hashes.assign(inventory.begin(), inventory.end());
    for (const Hash& hash : inventory)
      cost +=
          request.digest == kSendEverything ? transfer_cost(hash) : work_cost::copied(hash.size());
  }
  work_.charge(now, peer, WorkClass::kBulk, cost);
  return scope == request.scope;
}

message::Transfer Replicator::next_transfer(Instant now, const Id& peer, Queue& queue) {
  message::Transfer out;
  const Audience scope = scope_with(peer);
  std::vector<Hash> skipped;
  std::set<Hash> seen;  // a peer may have asked for a record many times
  for (std::size_t size = 0; !queue.hashes.empty() && size < kTransferBytes;
       queue.hashes.pop_front()) {
    const RecordSet::Entry* entry = authority_.set().find(queue.hashes.front());
    if (!entry || entry->audience > scope) continue;
    if (const Hash& hash = queue.hashes.front(); is_withheld(hash)) {
      if (seen.insert(hash).second) skipped.push_back(hash);
      continue;
    }
    size += entry->record->size;
    out.items.push_back({entry->record->bytes(), std::nullopt});
    if (entry->signed_at && now - *entry->signed_at < acl::kRollbackSecondsMax * 1s)
      out.items.back().age_ms = static_cast<std::uint32_t>((now - *entry->signed_at) / 1ms);
  }
  queue.hashes.insert(queue.hashes.begin(), skipped.begin(), skipped.end());
  if (!skipped.empty()) awaiting_release_.insert(peer);
  out.is_last = queue.hashes.empty() && std::exchange(queue.ends_sync, false);
  return out;
}

// Records go first, since an appointment among them widens the scope of a SYNC.
std::optional<message::Message> Replicator::next_message(Instant now, const Id& peer, Link& link,
                                                         const Status& status) {
  const bool may_answer =
      link.pending().request && (status.is_complete || !link.pending().request->has_lost_records);
  if (may_answer && !answer_sync(now, peer, link)) return message::Narrowed{};
  if (link.pending().transfers.is_due()) {
    message::Transfer transfer = next_transfer(now, peer, link.pending().transfers);
    if (!transfer.items.empty() || transfer.is_last) return transfer;
  }
  if (link.pending().wants.is_due()) return message::Want{link.pending().wants.take()};
  if (may_start_sync(now, peer, link)) {
    deferred_syncs_.stop(peer);
    link.needs_sync = link.has_wanted = link.has_gained = link.has_skipped = false;
    link.is_syncing = true;
    const bool is_new = !link.has_synced && authority_.set().select(kind_of<HubInfo>()).empty();
    return message::Sync{scope_with(peer),
                         is_new ? kSendEverything : authority_.set().digest(scope_with(peer)),
                         !status.is_complete};
  }
  if (link.pending().offers.is_due()) return link.pending().offers.take();
  if (link.pending().receipts.is_due() && status.is_durable)
    return message::Stored{link.pending().receipts.take().hashes};
  return std::nullopt;
}

std::optional<ByteVector> Replicator::poll_message(Instant now, const Id& peer,
                                                   const Status& status) {
  const auto link = links_.find(peer);
  if (link == links_.end() || (!link->second.work && !link->second.needs_sync)) return std::nullopt;
  const auto next = next_message(now, peer, link->second, status);
  if (link->second.pending().empty()) link->second.work.reset();
  return next ? std::optional(encode(*next)) : std::nullopt;
}

std::set<Id> Replicator::take_ready(Instant now) {
  while (const auto peer = deferred_syncs_.take_expired(now)) sync(*peer);
  return std::exchange(ready_, {});
}

std::optional<Instant> Replicator::next_timeout() const {
  if (!ready_.empty()) return Instant{};
  return deferred_syncs_.next();
}

}  // namespace ginnel::records

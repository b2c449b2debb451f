#include "node/hub/hub_registry.h"

#include <algorithm>

#include "base/assert.h"
#include "proto/control/signing.h"

namespace ginnel::node {
namespace {

using control::Delta;

// A chain that Trust has admitted can always be parsed.
control::Chain chain_of(ConstBytes bytes) {
  auto chain = control::parse_chain(bytes);
  GINNEL_ASSERT(chain.has_value());
  return *std::move(chain);
}

control::Row row_of(const Attached& row, Instant now) {
  const auto silence = std::chrono::duration_cast<std::chrono::seconds>(now - row.heard);
  return {.state = control::Row::State::kOnline,
          .relay_index = row.relay_index,
          .seen_seconds = static_cast<std::uint32_t>(std::max<std::int64_t>(silence.count(), 0)),
          .certificate_by_hash = false,
          .certificate = control::leaf_of(row.chain),
          .network_info = row.network_info};
}

template <class T>
ControlOut out(const T& message) {
  return {T::kControlType, control::to_bytes(message)};
}

}  // namespace

bool HubRegistry::attach(Instant now, const PeerRecord& record, ConstBytes network_info,
                         const Endpoint& endpoint, std::uint32_t relay_index,
                         control::TablePosition held) {
  const auto it = rows_.find(record.id);
  if (it == rows_.end() && rows_.size() >= kAttachedMax) return false;
  const control::Chain chain = chain_of(record.chain);
  Attached row{.session_key = record.session_key,
               .chain = record.chain,
               .issuer = chain.issuer ? std::optional(chain.leaf.issuer) : std::nullopt,
               .network_info = to_vector(network_info),
               .endpoint = endpoint,
               .relay_index = relay_index,
               .heard = now,
               .added = {},
               .certified = {},
               .links = {}};
  if (it == rows_.end()) {
    rows_.emplace(record.id, std::move(row));
    heard_.set(record.id, now);
    note(now, Op::kAdd, record.id);
  } else {
    Attached& old = it->second;
    const bool same = old.chain == row.chain && old.relay_index == relay_index &&
                      old.network_info == row.network_info;
    row.added = old.added;
    const bool same_leaf = equal(control::leaf_of(row.chain), control::leaf_of(old.chain));
    if (same_leaf) row.certified = old.certified;
    old = std::move(row);
    if (!same) note(now, Op::kChange, record.id);
  }
  if (followers_.contains(record.id)) return true;
  Follower follower;
  const std::uint32_t behind = sequence_ - held.sequence;
  if (held.epoch == epoch_ && behind <= log_.size()) {
    follower.stage = Follower::Stage::kDeltas;
    follower.sequence = held.sequence;
  }
  followers_.emplace(record.id, std::move(follower));
  return true;
}

void HubRegistry::set_links(const Id& id, std::vector<control::LinkReport> links) {
  const auto it = rows_.find(id);
  if (it != rows_.end()) it->second.links = std::move(links);
}

void HubRegistry::detach(Instant now, const Id& id) {
  followers_.erase(id);
  heard_.stop(id);
  if (rows_.erase(id) > 0) note(now, Op::kRemove, id);
}

void HubRegistry::heard(Instant now, const Id& id) {
  const auto it = rows_.find(id);
  if (it != rows_.end()) it->second.heard = now;
}

std::vector<Id> HubRegistry::silent(Instant silent_since) {
  std::vector<std::pair<Instant, Id>> found;
  while (const auto id = heard_.take_expired(silent_since)) {
    const Instant heard = rows_.at(*id).heard;
    if (heard <= silent_since) found.emplace_back(heard, *id);
    if (heard > silent_since) heard_.set(*id, heard);
  }
  std::ranges::sort(found);
  std::vector<Id> out;
  for (const auto& [at, id] : found) {
    heard_.set(id, at);  // until it is detached
    out.push_back(id);
  }
  return out;
}

void HubRegistry::restart(const Id& follower) {
  const auto it = followers_.find(follower);
  if (it == followers_.end()) return;
  it->second.stage = Follower::Stage::kBegin;
  // The node may be in a new run, which has none of the issuers that an earlier run was sent.
  it->second.issuers.clear();
}

const Attached* HubRegistry::find(const Id& id) const {
  const auto it = rows_.find(id);
  return it == rows_.end() ? nullptr : &it->second;
}

// Joins several collected changes of one row into one: from the state that others were told last to
// the present state.
void HubRegistry::note(Instant now, Op op, const Id& id) {
  if (gathered_.empty()) gathered_since_ = now;
  const auto [it, is_first] = gathered_.try_emplace(id, op);
  if (is_first) return;
  const Op before = it->second;
  if (before == Op::kAdd && op == Op::kRemove) {
    gathered_.erase(it);  // nobody was told about it
  } else if (before == Op::kRemove && op == Op::kAdd) {
    it->second = Op::kChange;  // sent as a whole row that replaces the old one
  } else if (before == Op::kChange) {
    it->second = op;
  }
  if (gathered_.empty()) gathered_since_.reset();
}

std::optional<Instant> HubRegistry::publish_due() const {
  if (!gathered_since_ || !published_) return gathered_since_;
  return std::max(*gathered_since_, *published_ + kGatherTime);
}

bool HubRegistry::publish(Instant now) {
  const auto due = publish_due();
  if (!due || *due > now) return false;
  for (const auto& [id, op] : gathered_) {
    ++sequence_;
    log_.push_back({op, id});
    if (log_.size() > kLogMax) log_.pop_front();
    const auto row = rows_.find(id);
    if (row == rows_.end()) continue;
    if (!row->second.added) row->second.added = sequence_;
    if (!row->second.certified) row->second.certified = sequence_;
  }
  gathered_.clear();
  gathered_since_.reset();
  published_ = now;
  return true;
}

std::optional<ControlOut> HubRegistry::next_for(const Id& id, Instant now) {
  const auto it = followers_.find(id);
  if (it == followers_.end()) return std::nullopt;
  Follower& follower = it->second;
  using Stage = Follower::Stage;
  const bool lost_track =
      follower.stage == Stage::kDeltas && sequence_ - follower.sequence > log_.size();
  if (lost_track) restart(id);
  switch (follower.stage) {
    case Stage::kBegin: {
      if (!may_begin(now, id, follower)) return std::nullopt;
      const std::uint32_t rows = begin_snapshot(follower);
      return out(control::SnapshotBegin{{epoch_, follower.sequence}, rows});
    }
    case Stage::kRows: {
      const Row row = next_row(follower);
      if (row == rows_.end()) {  // the remaining rows left meanwhile
        follower.stage = Stage::kEnd;
        return next_for(id, now);
      }
      if (auto issuer = issuer_for(follower, row->second)) return issuer;
      return next_rows(follower, now);
    }
    case Stage::kEnd: return out(control::SnapshotEnd{follower.sequence});
    case Stage::kDeltas: {
      if (follower.sequence == sequence_) return std::nullopt;
      const Change& change = log_[log_.size() - (sequence_ - follower.sequence)];
      if (const Attached* row = find(change.id); row && change.op != Op::kRemove) {
        if (auto issuer = issuer_for(follower, *row)) return issuer;
      }
      return next_delta(follower, now);
    }
  }
  return std::nullopt;
}

bool HubRegistry::may_begin(Instant now, const Id& id, Follower& follower) {
  if (follower.may_begin) return true;
  follower.may_begin = snapshots_.take(now, id);
  if (!follower.may_begin) waiting_.set(id, snapshots_.next(id));
  return follower.may_begin;
}

// The snapshot contains the rows that were announced until then and still exist. A later change is
// sent by its delta.
bool HubRegistry::is_in_snapshot(const Follower& follower, const Attached& row) const {
  return row.added && sequence_ - *row.added >= sequence_ - follower.sequence;
}

HubRegistry::Row HubRegistry::following(const Follower& follower, Row row) const {
  while (row != rows_.end() && !is_in_snapshot(follower, row->second)) ++row;
  return row;
}

HubRegistry::Row HubRegistry::next_row(const Follower& follower) const {
  return following(follower,
                   follower.last_row ? rows_.upper_bound(*follower.last_row) : rows_.begin());
}

std::uint32_t HubRegistry::begin_snapshot(Follower& follower) const {
  follower.sequence = sequence_;
  follower.last_row.reset();
  std::uint32_t count = 0;
  for (const auto& [id, row] : rows_) count += is_in_snapshot(follower, row) ? 1 : 0;
  return count;
}

std::optional<ControlOut> HubRegistry::issuer_for(Follower& follower, const Attached& row) {
  follower.issuer_at_hand.reset();
  if (!needs_issuer(follower, row)) return std::nullopt;
  follower.issuer_at_hand = row.issuer;
  return out(control::Issuer{*chain_of(row.chain).issuer});
}

// Puts rows into one message up to its size limit, or up to a row whose issuer must be sent first.
// The first row never needs an issuer.
ControlOut HubRegistry::next_rows(Follower& follower, Instant now) const {
  std::vector<control::Row> rows;
  std::size_t size = 0;
  Row row = next_row(follower);
  for (; row != rows_.end(); row = following(follower, std::next(row))) {
    const control::Row wire = row_of(row->second, now);
    size += control::row_bytes(wire);
    if (needs_issuer(follower, row->second) || size > control::Rows::kBytesMax) break;
    rows.push_back(wire);
    follower.last_at_hand = row->first;
  }
  return out(control::Rows{rows});
}

ControlOut HubRegistry::next_delta(Follower& follower, Instant now) const {
  const Change& change = log_[log_.size() - (sequence_ - follower.sequence)];
  const Attached* row = find(change.id);
  Delta delta;
  delta.sequence = follower.sequence + 1;
  if (!row || change.op == Op::kRemove) {
    delta.op = Op::kRemove;
    delta.removed = change.id;
    return out(delta);
  }
  delta.op = change.op;
  delta.row = row_of(*row, now);
  // The certificate was sent before, by a delta or in the snapshot, so the follower's copy has it.
  const bool is_held = delta.op == Op::kChange && row->certified &&
                       sequence_ - *row->certified >= sequence_ - follower.sequence;
  crypto::Digest hash{};  // the row refers to it
  if (is_held) {
    hash = control::certificate_hash(delta.row.certificate);
    delta.row.certificate_by_hash = true;
    delta.row.certificate = hash;
  }
  return out(delta);
}

void HubRegistry::done(const Id& id) {
  const auto it = followers_.find(id);
  if (it == followers_.end()) return;
  Follower& follower = it->second;
  using Stage = Follower::Stage;
  if (follower.issuer_at_hand) {
    follower.issuers.insert(*follower.issuer_at_hand);
    follower.issuer_at_hand.reset();
    return;
  }
  switch (follower.stage) {
    case Stage::kBegin:
      follower.may_begin = false;
      follower.stage = next_row(follower) == rows_.end() ? Stage::kEnd : Stage::kRows;
      return;
    case Stage::kRows:
      follower.last_row = follower.last_at_hand;
      if (next_row(follower) == rows_.end()) follower.stage = Stage::kEnd;
      return;
    case Stage::kEnd: follower.stage = Stage::kDeltas; return;
    case Stage::kDeltas: ++follower.sequence; return;
  }
}

}  // namespace ginnel::node

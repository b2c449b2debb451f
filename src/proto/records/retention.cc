#include "proto/records/retention.h"

#include "proto/records/codec.h"
#include "proto/records/registry.h"
#include "proto/records/wg_client.h"

namespace ginnel::records {
namespace {

struct Arrival {
  Hash record{};
  std::uint64_t time = 0;
  static auto fields(auto& x) { return std::tie(x.record, x.time); }
};

Id peer_id(const Authority& authority, const Key& identity) {
  return wire::derive_id(authority.network(), Role::kPeer, identity);
}

Hash verdict_key(const Id& id, Verdict verdict) {
  return hash_of(encode(id, static_cast<std::uint32_t>(verdict)));
}

// The records of `admin` in the set, including void ones.
std::vector<RecordPtr> records_of(const Authority& authority, const Key& admin) {
  std::vector<RecordPtr> out;
  for (const auto& [hash, entry] : authority.set().entries()) {
    if (entry.record->signer == admin) out.push_back(entry.record);
  }
  return out;
}

// Finds the former nodes, and the records of one chain that their tombstones can replace.
class TombstonePlanner {
 public:
  TombstonePlanner(const Authority& authority, const TombstoneIndex& trusted, Wall wall)
      : authority_(authority),
        trusted_(trusted),
        horizon_(authority, trusted, {}, wall),
        wall_(wall) {
    // Problems with an admin key are reported through its node.
    for (const RecordPtr& record : authority.all<Appointment>())
      spared_.insert(record->as<Appointment>().holder);
    for (const RecordPtr& record : authority.all<Invitation>()) note_succession(*record);
  }

  // A tombstone survives the removal of another key, so it must not endorse a thief's revocation.
  // It therefore rests on this chain, on the node's own signature, or on the passing of time.
  void find_former_nodes(const std::vector<RecordPtr>& chain, const Collector& collector) {
    for (const RecordPtr& record : chain) {
      if (const auto* revocation = record->get_if<Revocation>()) former_.insert(revocation->id);
    }
    for (const RecordPtr& record : authority_.all<Departure>()) {
      const Id id = peer_id(authority_, record->signer);
      if (!authority_.tombstones().contains(id)) add_node(id, "");
    }
    for (const Member& member : Registry(authority_, {}).members()) {
      if (!collector.is_settled(member.id, member.verdict, wall_)) continue;
      if (wall_ < member.not_after + kHistoryRetention) continue;
      const bool retires_name =
          member.verdict == Verdict::kInvitationRevoked || member.verdict == Verdict::kOffboarded;
      add_node(member.id, retires_name ? member.name : "");
    }
  }

  void replace_if_possible(const Record& record) {
    if (authority_.tombstones().replaces(record)) return;
    if (const auto* cancellation = record.get_if<Cancellation>()) {
      const RecordPtr invitation = authority_.set().get(cancellation->invitation);
      const bool is_over = !invitation || horizon_.is_obsolete(*invitation);
      if (is_over && !cancellation->revokes_nodes) entries_.push_back({.version = record.version});
      return;
    }
    const std::optional<Id> id = replaceable_subject(record);
    if (!id || !may_have_tombstone(*id)) return;
    if (!former_.contains(*id) && !trusted_.contains(*id)) return;
    const auto* revocation = record.get_if<Revocation>();
    if (!revocation && inherited_.contains(*id)) return;
    const bool retires_name = revocation && revocation->retires_name;
    entries_.push_back({id, retires_name ? revocation->name : "", record.version});
  }

  // Each version is in the same record as its Id, so that a hub cannot deliver one alone.
  std::vector<Tombstones> finish() {
    if (entries_.size() < kCompactionBatch) return {};
    std::ranges::stable_sort(entries_, {}, &Entry::id);
    std::vector<Tombstones> out;
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      if (i % Tombstones::kEntriesMax == 0) out.emplace_back();
      auto& [ids, names, versions] = out.back();
      const auto& [id, name, version] = entries_[i];
      if (id && (ids.empty() || ids.back() != *id)) ids.push_back(*id);
      if (!name.empty()) names.push_back(name);
      if (version) versions.push_back(*version);
    }
    return out;
  }

 private:
  struct Entry {
    std::optional<Id> id{};
    std::string retired_name{};
    std::optional<std::uint64_t> version{};
  };

  void note_succession(const Record& invitation) {
    const Invitation& terms = invitation.as<Invitation>();
    if (terms.predecessors.empty() || horizon_.is_obsolete(invitation)) return;
    inherited_.insert(terms.predecessors.begin(), terms.predecessors.end());
    if (wall_ < to_wall(terms.expiry)) spared_.insert(terms.predecessors.back());
    // A successor's lease keeps its predecessors out, until they have tombstones.
    if (std::ranges::all_of(terms.predecessors,
                            [&](const Id& id) { return trusted_.contains(id); }))
      return;
    for (const RecordPtr& lease : authority_.set().leases_under(invitation.hash))
      spared_.insert(peer_id(authority_, lease->as<Lease>().enrollment.identity));
  }

  // Other nodes rely on the leases of a revoked hub.
  bool may_have_tombstone(const Id& id) const { return !id.is_hub() && !spared_.contains(id); }

  void add_node(const Id& id, const std::string& retired_name) {
    if (!may_have_tombstone(id)) return;
    former_.insert(id);
    entries_.push_back({id, retired_name});
  }

  const Authority& authority_;
  const TombstoneIndex& trusted_;
  Horizon horizon_;
  Wall wall_;
  std::set<Id> spared_;     // their records stay as they are
  std::set<Id> inherited_;  // a successor has their tags, owner and end date
  std::set<Id> former_;
  std::vector<Entry> entries_;
};

}  // namespace

// --- What is obsolete

Horizon::Horizon(const Authority& authority, const TombstoneIndex& tombstones,
                 const std::vector<RecordPtr>& summaries, Wall wall)
    : authority_(authority), tombstones_(tombstones), wall_(wall) {
  for (const RecordPtr& record : summaries) {
    std::uint64_t& through = summarized_[record->signer];
    through = std::max(through, record->as<Summary>().through);
  }
}

// Whether the token can no longer be redeemed, and peers do not store its leases.
bool Horizon::is_over(const Hash& invitation) const {
  const RecordSet::Entry* entry = authority_.set().find(invitation);
  if (!entry) return true;
  const Invitation& terms = entry->record->as<Invitation>();
  if (terms.role == Role::kHub || entry->audience == Audience::kEveryone) return false;
  return terms.expiry != 0 && to_wall(terms.expiry) <= wall_;
}

bool Horizon::has_tombstone(const Key& identity) const {
  return tombstones_.contains(peer_id(authority_, identity));
}

bool Horizon::is_obsolete(const Record& record) const {
  if (record.get_if<Invitation>()) {
    return is_over(record.hash) &&
           std::ranges::all_of(authority_.set().leases_under(record.hash),
                               [&](const RecordPtr& lease) { return is_obsolete(*lease); });
  }
  // A lease counts as a use of its token.
  if (const auto* lease = record.get_if<Lease>())
    return is_over(lease->enrollment.invitation) && has_tombstone(lease->enrollment.identity);
  if (const auto* uses = record.get_if<UseCount>()) return !authority_.set().find(uses->invitation);
  if (record.get_if<Departure>()) return has_tombstone(record.signer);
  if (const auto* client = record.get_if<WgClient>())
    return tombstones_.contains(id_of(*client, authority_.network()));
  return record.get_if<Summary>() || tombstones_.replaces(record);
}

bool Horizon::is_collectible(const Record& record) const {
  if (record.signer_type() == SignerType::kAdmin) {
    const auto through = summarized_.find(record.signer);
    if (through == summarized_.end() || through->second < record.version) return false;
  }
  return is_obsolete(record);
}

std::vector<RecordPtr> Horizon::retained(const Key& admin, const std::set<Hash>& chain) const {
  std::vector<RecordPtr> out = records_of(authority_, admin);
  std::ranges::stable_sort(out, {}, [](const RecordPtr& record) {
    return std::pair(record->version, record->body.index());
  });
  std::uint64_t through = 0;
  std::set<Hash> listed;
  for (const RecordPtr& record : out) {
    const auto* summary = record->get_if<Summary>();
    if (!summary || !chain.contains(record->hash)) continue;
    if (std::exchange(through, summary->through) != summary->through) listed.clear();
    listed.insert(summary->ancestors.begin(), summary->ancestors.end());
  }
  std::erase_if(out, [&](const RecordPtr& record) {
    const auto* terms = record->get_if<Invitation>();
    const bool is_dropped =
        through != 0 && record->version <= through && !listed.contains(record->hash);
    return (is_dropped && terms && terms->is_ephemeral && is_over(record->hash)) ||
           is_collectible(*record);
  });
  return out;
}

// --- Collection

void Collector::load(ConstBytes stored) {
  for (const auto& [record, time] :
       decode<std::vector<Arrival>>(stored).value_or(std::vector<Arrival>()))
    held_since_.emplace(record, time);
}

ByteVector Collector::write() const {
  std::vector<Arrival> out;
  for (const auto& [record, time] : held_since_) out.push_back({record, time});
  return encode(out);
}

// The record's own time protects against a clock that is not set yet.
bool Collector::note_arrivals(Wall wall, bool has_admin_key) {
  std::map<Hash, std::uint64_t> next;
  const auto note = [&](const Hash& key, const Record& record) {
    const auto known = held_since_.find(key);
    next[key] =
        known != held_since_.end() ? known->second : std::max(to_seconds(wall), record.time);
  };
  for (const auto& list : {authority_.all<Tombstones>(), authority_.all<Summary>()}) {
    for (const RecordPtr& record : list) note(record->hash, *record);
  }
  if (has_admin_key) {
    for (const Member& member : Registry(authority_, {}).members()) {
      if (member.verdict >= Verdict::kInvitationRevoked)
        note(verdict_key(member.id, member.verdict), *member.membership.invitation);
    }
  }
  return std::exchange(held_since_, next) != next;
}

bool Collector::is_settled(const Id& id, Verdict verdict, Wall wall) const {
  return is_settled(verdict_key(id, verdict), wall);
}

bool Collector::is_settled(const Hash& key, Wall wall) const {
  const auto since = held_since_.find(key);
  return since != held_since_.end() && to_wall(since->second) + kHistoryRetention <= wall;
}

TombstoneIndex Collector::trusted_tombstones(const std::vector<RecordPtr>& standing, Wall wall,
                                             const std::set<Hash>& own_chain) const {
  TombstoneIndex out;
  for (const RecordPtr& record : standing) {
    if (is_settled(record->hash, wall) || own_chain.contains(record->hash)) out.add(*record);
  }
  return out;
}

// These records end by themselves, without a tombstone.
bool Collector::has_expired(const RecordSet::Entry& entry, Wall wall) const {
  const Record& record = *entry.record;
  if (const auto* routes = record.get_if<Routes>()) {
    const auto certificate = parse_certificate(routes->certificate);
    return !certificate || certificate->not_after() <= wall;
  }
  if (!record.get_if<Lease>() || entry.audience == Audience::kEveryone) return false;
  const auto membership = authority_.membership_of(entry.record);
  if (!membership) return false;
  // A revoked hub's postdated lease would keep its invitation forever. Other leases stay, because
  // this node's clock may be behind.
  if (to_wall(record.time) > wall + kClockGrace && to_wall(membership->terms().expiry) <= wall &&
      authority_.is_revoked(authority_.hub_id(record.signer)))
    return true;
  if (membership->not_after() > wall) return false;
  // A permanent node can be readmitted, and its lease counts as a use of the invitation.
  if (!membership->terms().is_ephemeral)
    return to_wall(membership->terms().expiry) <= wall &&
           authority_.current<Departure>(entry.subject);
  return std::ranges::none_of(authority_.set().select(kind_of<Lease>(), entry.subject),
                              [&](const RecordPtr& other) {
                                return to_wall(other->time) <= wall + kClockGrace &&
                                       wall < to_wall(other->time) + kEphemeralLeaseLifetime;
                              });
}

bool Collector::collect(Wall wall, bool has_admin_key) {
  const bool has_history = authority_.own_scope() == Audience::kHistory;
  const bool has_changed = has_history && note_arrivals(wall, has_admin_key);
  const TombstoneIndex tombstones = trusted_tombstones(authority_.all<Tombstones>(), wall, {});
  std::vector<RecordPtr> summaries = authority_.all<Summary>();
  std::erase_if(summaries,
                [&](const RecordPtr& record) { return !is_settled(record->hash, wall); });
  const Horizon horizon(authority_, tombstones, summaries, wall);
  std::vector<Hash> unneeded;
  for (const auto& [hash, entry] : authority_.set().entries()) {
    const bool is_history =
        has_history ? horizon.is_collectible(*entry.record) : entry.audience == Audience::kHistory;
    if (is_history || has_expired(entry, wall)) unneeded.push_back(hash);
  }
  for (const Hash& hash : unneeded) authority_.discard(hash);
  return has_changed;
}

// --- Compaction

std::set<Hash> chain_of(const RecordSet& set, const Hash& last) {
  std::set<Hash> out;
  RecordPtr record = set.get(last);
  while (record) {
    out.insert(record->hash);
    if (const auto* summary = record->get_if<Summary>())
      out.insert(summary->ancestors.begin(), summary->ancestors.end());
    record = record->previous ? set.get(*record->previous) : nullptr;
  }
  return out;
}

std::vector<Tombstones> plan_tombstones(const Authority& authority, const Key& admin,
                                        const Hash& head, const TombstoneIndex& trusted,
                                        const Collector& collector, Wall wall) {
  const std::set<Hash> ancestors = chain_of(authority.set(), head);
  std::vector<RecordPtr> chain = records_of(authority, admin);
  std::erase_if(chain, [&](const RecordPtr& record) { return !ancestors.contains(record->hash); });
  TombstonePlanner planner(authority, trusted, wall);
  planner.find_former_nodes(chain, collector);
  for (const RecordPtr& record : chain) planner.replace_if_possible(*record);
  return planner.finish();
}

std::vector<Summary> plan_summary(const Authority& authority, const Key& admin, const Hash& head,
                                  const TombstoneIndex& trusted, Wall wall) {
  const Horizon horizon(authority, trusted, authority.all<Summary>(), wall);
  const std::set<Hash> ancestors = chain_of(authority.set(), head);
  std::vector<Hash> needed;
  std::size_t gain = 0;
  for (const RecordPtr& record : horizon.retained(admin, ancestors)) {
    // The key was copied, or its machine was restored. The removal will need both branches whole.
    if (!ancestors.contains(record->hash)) return {};
    if (horizon.is_obsolete(*record)) {
      ++gain;
    } else {
      needed.push_back(record->hash);
    }
  }
  // Each summary repeats the whole list.
  if (gain < std::max(kCompactionBatch, needed.size() / 8)) return {};
  std::vector<Summary> out{{authority.set().get(head)->version}};
  for (const Hash& hash : needed) {
    if (out.back().ancestors.size() == Summary::kAncestorsMax) out.push_back({out.back().through});
    out.back().ancestors.push_back(hash);
  }
  return out;
}

}  // namespace ginnel::records

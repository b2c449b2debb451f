#include "proto/records/compaction.h"

namespace ginnel::records {
namespace {

// Collects the former nodes, and the records of one chain that tombstones can replace.
class TombstonePlanner {
 public:
  TombstonePlanner(const Authority& authority, const Horizon& horizon, Wall wall)
      : authority_(authority), horizon_(horizon), trusted_(horizon.tombstones()), wall_(wall) {
    // Problems with an admin key are reported through its node.
    for (const RecordPtr& record : authority.all<Appointment>())
      spared_.insert(record->as<Appointment>().holder);
    for (const RecordPtr& record : authority.all<Invitation>()) note_succession(*record);
  }

  void add_former(const Id& id, const std::string& retired_name) {
    // Other nodes rely on the leases of a revoked hub.
    if (id.is_hub() || spared_.contains(id)) return;
    former_.insert(id);
    if (!authority_.tombstones().contains(id)) entries_.push_back({id, retired_name});
  }

  void replace_if_possible(const Record& record) {
    if (authority_.tombstones().lists(record)) return;
    if (const auto* cancellation = record.get_if<Cancellation>()) {
      const RecordPtr invitation = authority_.set().get(cancellation->invitation);
      const bool is_over = !invitation || horizon_.is_obsolete(*invitation);
      if (is_over && !cancellation->revokes_nodes)
        entries_.push_back({.replaced = Replaced{record.version}});
      return;
    }
    const std::optional<Id> id = replaceable_subject(record);
    const auto* revocation = record.get_if<Revocation>();
    if (id && is_former(*id) && (revocation || !inherited_.contains(*id))) {
      const bool retires_name = revocation && revocation->retires_name;
      entries_.push_back({id, retires_name ? revocation->name : "", Replaced{record.version}});
    } else if ((id && !revocation) || record.get_if<Confirmation>()) {
      replace_if_superseded(record);
    }
  }

  // Each version is in the same record as its Id, so that a hub cannot deliver one alone.
  std::vector<Tombstones> finish() {
    std::ranges::stable_sort(entries_, {}, &Entry::id);
    std::vector<Tombstones> out;
    std::size_t versions = 0;  // in the last part
    std::size_t all_ids = 0, all_replaced = 0;
    for (const auto& [id, name, replaced] : entries_) {
      const std::size_t more = replaced ? 1 + replaced->successors.size() : 0;
      if (out.empty() || std::max({out.back().ids.size() + 1, out.back().names.size() + 1,
                                   versions + more}) > Tombstones::kEntriesMax) {
        out.emplace_back();
        versions = 0;
      }
      Tombstones& part = out.back();
      if (id && (part.ids.empty() || part.ids.back() != *id)) {
        part.ids.push_back(*id);
        ++all_ids;
      }
      if (!name.empty()) part.names.push_back(name);
      if (replaced) {
        part.replaced.push_back(*replaced);
        ++all_replaced;
      }
      versions += more;
    }
    if (std::max(all_ids, all_replaced) < kCompactionBatch) out.clear();
    return out;
  }

 private:
  using Replaced = Tombstones::Replaced;
  struct Entry {
    std::optional<Id> id{};
    std::string retired_name{};
    std::optional<Replaced> replaced{};
  };

  bool is_former(const Id& id) const {
    return former_.contains(id) || (trusted_.contains(id) && !spared_.contains(id));
  }

  void note_succession(const Record& invitation) {
    const Invitation& terms = invitation.as<Invitation>();
    if (terms.predecessors.empty() || horizon_.is_obsolete(invitation)) return;
    inherited_.insert(terms.predecessors.begin(), terms.predecessors.end());
    // The token can still be redeemed, for which the hub must find the node that it replaces.
    if (wall_ < to_wall(terms.expiry)) spared_.insert(terms.predecessors.back());
    // A successor's lease keeps its predecessors out, until they have tombstones.
    if (std::ranges::all_of(terms.predecessors,
                            [&](const Id& id) { return trusted_.contains(id); }))
      return;
    for (const RecordPtr& lease : authority_.set().leases_under(invitation.hash))
      spared_.insert(authority_.peer_id(lease->as<Lease>().enrollment.identity));
  }

  void replace_if_superseded(const Record& record) {
    std::set<std::uint64_t> successors;
    for (const Field& field : fields_of(record)) {
      if (const auto version = trusted_.successor_of(record, field)) {
        successors.insert(*version);
      } else if (!record.get_if<Confirmation>() || is_enrolled(field.subject)) {
        return;
      }
    }
    entries_.push_back(
        {.replaced = Replaced{record.version, {successors.begin(), successors.end()}}});
  }

  bool is_enrolled(const Subject& enrollment) {
    if (enrollments_.empty()) {
      for (const RecordPtr& lease : authority_.set().select(kind_of<Lease>())) {
        if (!horizon_.is_obsolete(*lease))
          enrollments_.insert(hash_of(lease->as<Lease>().enrollment));
      }
    }
    return enrollments_.contains(enrollment);
  }

  const Authority& authority_;
  const Horizon& horizon_;
  const TombstoneIndex& trusted_;
  Wall wall_;
  std::set<Id> spared_;     // they get no tombstone
  std::set<Id> inherited_;  // a successor has their tags, owner and end date
  std::set<Id> former_;
  std::set<Subject> enrollments_;  // filled when first needed
  std::vector<Entry> entries_;
};

}  // namespace

Compactor::Compactor(const Authority& authority, const Collector& collector, const Key& admin,
                     const RecordPtr& head, Wall wall)
    : authority_(authority),
      wall_(wall),
      head_version_(head ? head->version : 0),
      chain_(head ? chain_of(authority.set(), head->hash) : std::set<Hash>()),
      horizon_(authority, collector.trusted_records(admin, chain_, wall), wall) {
  for (RecordPtr& record : horizon_.retained(admin))
    (chain_.contains(record->hash) ? own_ : foreign_).push_back(std::move(record));
}

// A tombstone survives the removal of another key, so it must not endorse a thief's revocation. It
// therefore rests on this chain, on the node's own signature, or on the passing of time.
std::vector<Tombstones> Compactor::plan_tombstones(const std::vector<Lapse>& former) const {
  TombstonePlanner planner(authority_, horizon_, wall_);
  for (const Lapse& lapse : former) planner.add_former(lapse.id, lapse.retired_name);
  for (const RecordPtr& record : authority_.all<Departure>()) {
    const Id id = authority_.peer_id(record->signer);
    if (!authority_.tombstones().contains(id)) planner.add_former(id, "");
  }
  for (const RecordPtr& record : own_) {
    if (const auto* revocation = record->get_if<Revocation>())
      planner.add_former(revocation->id, "");
  }
  for (const RecordPtr& record : own_) planner.replace_if_possible(*record);
  return planner.finish();
}

// Records outside the chain are not listed, so they go on showing as a fork while they are in use.
std::vector<Summary> Compactor::plan_summary() const {
  std::vector<Hash> needed;
  for (const RecordPtr& record : own_) {
    if (!horizon_.is_obsolete(*record)) needed.push_back(record->hash);
  }
  // Each summary repeats the whole list.
  if (own_.size() - needed.size() < std::max(kCompactionBatch, needed.size() / 8)) return {};
  std::vector<Summary> out{{head_version_}};
  for (const Hash& hash : needed) {
    if (out.back().ancestors.size() == Summary::kAncestorsMax) out.push_back({head_version_});
    out.back().ancestors.push_back(hash);
  }
  return out;
}

}  // namespace ginnel::records

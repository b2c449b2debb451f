#include "proto/records/audit.h"

#include "base/rfc3339.h"
#include "proto/records/wg_client.h"

namespace ginnel::records {
namespace {

using AuditValue = std::optional<std::string>;

AuditValue unless_empty(const std::string& text) { return text.empty() ? AuditValue() : text; }
AuditValue date_value(std::uint64_t seconds) {
  return seconds == 0 ? AuditValue() : rfc3339(to_wall(seconds));
}

constexpr std::uint64_t kVersionsPerSecond = 1'000'000;
// Not a kind of record: the end of the trial of a PendingPolicy.
constexpr std::size_t kRevertKind = std::variant_size_v<Body>;

// A record, an enrollment or a revert.
struct AuditEvent {
  std::uint64_t version = 0;
  std::size_t kind = 0;
  Hash id{};
  RecordPtr record{};
  std::optional<Membership> enrollment{};
};

// Each enrollment with its earliest lease. A departure outlives the leases of its node.
std::map<Hash, Membership> collect_enrollments(const Authority& authority, Wall wall) {
  std::map<Hash, Membership> out;
  const auto rank = [](const Membership& x) {
    return std::pair(x.grant().enrolled_at, !x.grant().has_suffix);
  };
  for (const RecordPtr& lease : authority.all<Lease>()) {
    const Membership next = *authority.membership_of(lease);
    // Hubs discard such leases at different times.
    if (next.terms().is_ephemeral && next.not_after() <= wall) continue;
    Membership& kept = out.emplace(hash_of(next.grant().enrollment), next).first->second;
    if (rank(next) < rank(kept)) kept = next;
  }
  for (const RecordPtr& departure : authority.all<Departure>()) {
    const Membership last = *parse_certificate(departure->as<Departure>().certificate);
    out.insert_or_assign(hash_of(last.grant().enrollment), last);
  }
  return out;
}

// A trial reverts unless another policy record follows in time. Versions are the signers' clocks,
// so a confirmation counts even if it seems late.
void add_reverts(const Authority& authority, Wall wall, std::vector<AuditEvent>& out) {
  std::vector<RecordPtr> changes = authority.all<PendingPolicy>();
  std::ranges::copy(authority.all<Policy>(), std::back_inserter(changes));
  std::ranges::stable_sort(changes, {}, &Record::version);
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const RecordPtr& record = changes[i];
    const auto* trial = record->get_if<PendingPolicy>();
    if (!trial || trial->rollback_seconds == 0) continue;
    const std::uint64_t end =
        record->version + std::min<std::uint64_t>(trial->rollback_seconds * kVersionsPerSecond,
                                                  UINT64_MAX - record->version);
    const Record* next = i + 1 < changes.size() ? changes[i + 1].get() : nullptr;
    const Policy* policy = next ? next->get_if<Policy>() : nullptr;
    if (policy && policy->origin == Policy::Origin::kConfirm && *policy == trial->policy) continue;
    if (next ? end < next->version : to_wall(record->time + trial->rollback_seconds) < wall)
      out.push_back({end, kRevertKind, hash_of(bytes_of(record->hash)), record});
  }
}

// Every hub counts each ephemeral enrollment that it sees, so the highest count is the total.
void add_use_counts(const Authority& authority, std::vector<AuditEvent>& out) {
  std::map<Hash, std::vector<RecordPtr>> by_token;
  for (const RecordPtr& record : authority.all<UseCount>())
    by_token[record->as<UseCount>().invitation].push_back(record);
  for (const auto& [hash, counts] : by_token) {
    const RecordPtr token = authority.set().get(hash);
    if (!token->as<Invitation>().is_ephemeral) continue;
    const RecordPtr highest = std::ranges::max(counts, {}, [](const RecordPtr& record) {
      return std::pair(record->as<UseCount>().count, ~record->version);
    });
    out.push_back({std::max(highest->version, token->version), kind_of<UseCount>(),
                   hash_of(bytes_of(token->hash)), highest});
  }
}

// Enrollments and departures have no version, and only whole seconds of another node's clock. They
// are placed so that causes precede their effects.
std::vector<AuditEvent> collect_events(const Authority& authority, Wall wall, AuditScope scope) {
  std::vector<AuditEvent> out;
  std::map<Subject, std::set<std::uint64_t>> versions;
  for (const auto& [hash, entry] : authority.set().entries()) {
    const Record& record = *entry.record;
    if (!record.is_administrative() || record.get_if<KeptRecords>()) continue;
    const bool stands = authority.stands(record);
    if (stands && !record.get_if<Invitation>()) versions[entry.subject].insert(record.version);
    if (stands || scope == AuditScope::kWithVoid)
      out.push_back({record.version, record.body.index(), hash, entry.record});
  }
  for (const auto& [hash, membership] : collect_enrollments(authority, wall)) {
    const std::uint64_t invited = membership.invitation->version;
    std::set<std::uint64_t>& others = versions[membership.id()];
    std::uint64_t version = std::max(membership.grant().enrolled_at * kVersionsPerSecond, invited);
    if (const auto next = others.upper_bound(invited); next != others.end())
      version = std::min(version, *next - 1);
    others.insert(version);
    out.push_back({version, kind_of<Lease>(), hash, nullptr, membership});
  }
  for (const RecordPtr& record : authority.all<Departure>()) {
    const std::uint64_t last = *versions.at(authority.set().find(record->hash)->subject).rbegin();
    out.push_back({std::max(record->time * kVersionsPerSecond, last), kind_of<Departure>(),
                   record->hash, record});
  }
  add_reverts(authority, wall, out);
  add_use_counts(authority, out);
  std::ranges::sort(out, {}, [](const AuditEvent& x) { return std::tie(x.version, x.kind, x.id); });
  return out;
}

// Tracks the value of every field of every subject. Each describe() notes the changes that a record
// makes, and returns its summary.
class AuditReplay {
 public:
  AuditReplay(const Authority& authority, const std::vector<AuditEvent>& events)
      : authority_(authority) {
    for (const RecordPtr& record : authority.all<Revocation>())
      first_names_[record->as<Revocation>().id] = record->as<Revocation>().name;
    for (const AuditEvent& event : events) {
      const Naming* naming = event.record ? event.record->get_if<Naming>() : nullptr;
      if (naming && authority.stands(*event.record)) first_names_.emplace(naming->id, naming->name);
      if (!event.enrollment) continue;
      first_names_[event.enrollment->id()] = event.enrollment->enrolled_name();
      enrolled_[event.id] = event.enrollment->id();
    }
  }

  AuditEntry apply(const AuditEvent& event) {
    entry_ = {.id = event.id, .record = event.record, .who = "(node)"};
    if (event.enrollment) {
      entry_.kind = "enrollment";
      entry_.time = event.enrollment->grant().enrolled_at;
      entry_.what = describe(*event.enrollment);
      return entry_;
    }
    const Record& record = *event.record;
    if (event.kind == kRevertKind) return revert(record);
    entry_.kind = record.kind_name();
    entry_.time = record.time;
    entry_.is_void = !authority_.stands(record);
    if (record.is_administrative()) entry_.who = signer_name(authority_, record.signer);
    entry_.what =
        std::visit([this](const auto& body) { return this->describe(body); }, record.body);
    return entry_;
  }

 private:
  AuditEntry revert(const Record& trial) {
    entry_ = {.id = entry_.id,
              .kind = "revert",
              .time = trial.time + trial.as<PendingPolicy>().rollback_seconds,
              .who = "(timer)",
              .what = "policy " + short_id(trial.hash) + " reverted: not confirmed in time"};
    set_policy(confirmed_policy());
    trial_ = nullptr;
    return entry_;
  }
  Policy confirmed_policy() const {
    return confirmed_.empty() ? Policy() : confirmed_.back()->as<Policy>();
  }
  void set(const Subject& subject, const std::string& field, const AuditValue& value) {
    AuditValue& current = values_[subject][field];
    if (current != value) entry_.changes.push_back({field, current, value});
    if (!entry_.is_void) current = value;
  }
  void set_tags(const Subject& subject, const std::vector<wire::Tag>& tags) {
    for (const auto& [key, value] : tags) set(subject, "tag " + key, value);
  }
  void set_tenure(const Subject& subject, const Tenure& tenure) {
    set(subject, "owner", unless_empty(tenure.owner.name));
    set(subject, "end", date_value(tenure.end));
  }
  void set_policy(const Policy& next) {
    const std::vector<std::string> before = acl::policy_lines(policy_),
                                   after = acl::policy_lines(next);
    const std::set had(before.begin(), before.end()), has(after.begin(), after.end());
    for (const std::string& line : before) {
      if (!has.contains(line)) entry_.changes.push_back({"policy", line, {}});
    }
    for (const std::string& line : after) {
      if (!had.contains(line)) entry_.changes.push_back({"policy", {}, line});
    }
    if (!entry_.is_void) policy_ = next;
  }
  // The origin is only the signer's word, so it counts only if the contents bear it out.
  std::string policy_command(const Policy& x) const {
    if (x.origin == Policy::Origin::kConfirm && trial_ && x == policy_)
      return "policy confirm " + short_id(trial_->hash);
    std::string out = "policy apply";
    for (const RecordPtr& earlier : confirmed_) {
      if (x.origin == Policy::Origin::kRollback && earlier->as<Policy>() == x)
        out = "policy rollback to " + short_id(earlier->hash);
    }
    return out + (trial_ ? " in place of the unconfirmed " + short_id(trial_->hash) : "");
  }
  std::string name_of(const Id& id) {
    return values_[id]["name"].value_or(unless_empty(first_names_[id]).value_or(id.text()));
  }
  std::string name_of(const StoreAddress& store) {
    return store.hub ? name_of(*store.hub) : "etcd";
  }

  // The invitation's entry has listed the initial values.
  std::string describe(const Membership& x) {
    const Invitation& terms = x.terms();
    const Id id = x.id();
    // What admins have set for this Id overrides the invitation.
    auto earlier = std::exchange(values_[id], {});
    if (terms.predecessors.empty()) {
      set_tags(id, terms.tags);
    } else {
      values_[id] = values_[terms.predecessors.back()];
    }
    const Tenure tenure = authority_.inherited_tenure(x.provenance());
    set_tenure(id, tenure);
    set(id, "name", x.enrolled_name());
    set(id, "state", "member");
    for (const auto& [field, value] : earlier) {
      if (value) set(id, field, value);
    }
    live_[id] = {x.invitation->hash, tenure.owner};
    for (const Id& former : terms.predecessors) live_.erase(former);
    entry_.changes = {{"id", {}, id.text()}};
    if (!terms.predecessors.empty()) entry_.changes[0].before = terms.predecessors.back().text();
    return "join " + name_of(id) + " with " + short_id(x.invitation->hash) +
           (terms.is_ephemeral ? " (ephemeral)" : "");
  }
  std::string describe(const Departure&) {
    const Id id = authority_.peer_id(entry_.record->signer);
    set(id, "state", "left");
    live_.erase(id);
    return "leave " + name_of(id);
  }
  std::string describe(const Appointment& x) {
    set(x.admin, "state", "active");
    return "admin add " + x.name + " on " + name_of(x.holder);
  }
  std::string describe(const Removal& x) {
    std::size_t kept = 0;
    for (const Hash& part : x.kept) {
      if (!entry_.is_void) kept += authority_.set().get(part)->as<KeptRecords>().hashes.size();
    }
    set(x.admin, "state", "removed");
    set(x.admin, "records kept", std::to_string(kept));
    return "admin remove " + signer_name(authority_, x.admin);
  }
  std::string describe(const Invitation& x) {
    set_tags(entry_.id, x.tags);
    set_tenure(entry_.id, x.tenure);
    if (x.ipv4) set(entry_.id, "address", x.ipv4->text());
    if (x.is_binding()) return "bind hub " + x.name;
    set(entry_.id, "token expiry", date_value(x.expiry));
    const std::string role = x.role == Role::kHub ? "hub" : x.is_ephemeral ? "ephemeral" : "peer";
    return "invite " + role + (x.name.empty() ? "" : " " + x.name) +
           (x.predecessors.empty() ? "" : " (replacement)") +
           (x.uses == 1 ? "" : " (" + std::to_string(x.uses) + " uses)");
  }
  std::string describe(const WgClient& x) {
    const Id id = id_of(x, authority_.network());
    set(id, "name", x.name);
    set_tags(id, x.tags);
    set_tenure(id, x.tenure);
    if (!entry_.is_void) live_[id] = {entry_.id, x.tenure.owner};
    return "wg export " + x.name + " via " + name_of(x.gateway);
  }
  std::string describe(const Rebinding& x) {
    return "wg export " + name_of(x.id) + " --replace via " + name_of(x.gateway);
  }
  std::string describe(const WgProfile& x) {
    std::string out = "wg settings of " + name_of(x.id);
    if (x.choices.uses_exit) out += " --exit";
    if (!x.choices.uses_dns) out += " --no-dns";
    for (const Address& resolver : x.choices.fallback_resolvers)
      out += " --fallback-dns " + resolver.text();
    return out;
  }
  std::string describe(const Cancellation& x) {
    values_[x.invitation].emplace("state", "issued");
    set(x.invitation, "state", "canceled");
    if (x.revokes_nodes && !entry_.is_void)
      std::erase_if(live_, [&](const auto& node) { return node.second.origin == x.invitation; });
    return "cancel " + short_id(x.invitation) + (x.revokes_nodes ? " and its nodes" : "");
  }
  std::string describe(const Confirmation& x) {
    std::string out = "confirm";
    for (const Hash& hash : x.enrollments)
      out += " " + (enrolled_.contains(hash) ? name_of(enrolled_.at(hash)) : short_id(hash));
    return out;
  }
  std::string describe(const Revocation& x) {
    values_[x.id].emplace("state", "member");
    set(x.id, "state", x.is_unlisted ? "removed" : "revoked");
    if (!entry_.is_void) live_.erase(x.id);
    return "revoke " + name_of(x.id);
  }
  std::string describe(const Tagging& x) {
    std::string out = "tag " + name_of(x.id);
    for (const auto& [key, value] : x.set) out.append(" ").append(key).append("=").append(value);
    for (const std::string& key : x.removed) {
      out += " --del " + key;
      set(x.id, "tag " + key, {});
    }
    set_tags(x.id, x.set);
    return out;
  }
  std::string describe(const Naming& x) {
    const AuditValue former = values_[x.id]["name"];
    set(x.id, "name", x.name);
    if (former == x.name) entry_.changes.push_back({"id", {}, x.id.text()});
    return former && former != x.name ? "rename " + *former : "approve " + x.name;
  }
  std::string describe(const Ownership& x) {
    if (x.owner) set(x.id, "owner", unless_empty(x.owner->name));
    if (x.owner && !entry_.is_void && live_.contains(x.id)) live_[x.id].owner = *x.owner;
    if (x.end) set(x.id, "end", date_value(*x.end));
    return "tag " + name_of(x.id) + (x.owner ? " --owner" : "") + (x.end ? " --until" : "");
  }
  std::string describe(const Offboarding& x) {
    std::erase_if(live_, [&](const auto& node) {
      const Owner& owner = node.second.owner;
      return !entry_.is_void && !owner.name.empty() && owner.name == x.owner.name &&
             owner.generation <= x.owner.generation;
    });
    return "revoke --owner " + x.owner.name;
  }
  // A tombstone revokes its Id, so a thief's must not look like housekeeping.
  std::string describe(const Tombstones& x) {
    std::string revoked;
    for (const Id& id : x.ids) {
      if (!live_.contains(id)) continue;
      revoked += " " + name_of(id);
      if (!entry_.is_void) live_.erase(id);
    }
    return (revoked.empty() ? "" : "revoke" + revoked + " and ") + "compact the records of " +
           std::to_string(x.ids.size()) + " former nodes";
  }
  std::string describe(const Policy& x) {
    std::string out = policy_command(x);
    set_policy(x);
    if (entry_.is_void) return out;
    confirmed_.push_back(entry_.record);
    trial_ = nullptr;
    return out;
  }
  std::string describe(const PendingPolicy& x) {
    const bool cancels = x.rollback_seconds == 0;
    std::string out = cancels ? "policy rollback of the unconfirmed " +
                                    (trial_ ? short_id(trial_->hash) : "change")
                              : policy_command(x.policy) + " for " +
                                    std::to_string(x.rollback_seconds) + " s, unless confirmed";
    set_policy(cancels ? confirmed_policy() : x.policy);
    if (!entry_.is_void) trial_ = cancels ? nullptr : entry_.record;
    return out;
  }
  std::string describe(const UseCount& x) {
    return "ephemeral joins with " + short_id(x.invitation) + " so far: " + std::to_string(x.count);
  }
  std::string describe(const Vote& x) {
    set(x.id, "voter", x.participates ? "yes" : "no");
    return (x.participates ? "add voter " : "remove voter ") + name_of(x.id);
  }
  std::string describe(const StoreLocation& x) {
    values_[Subject()].emplace("kv", name_of(x.current));
    set(Subject(), "kv", name_of(x.current));
    return (x.successor ? "kv stop " : "kv start ") + std::to_string(x.current.generation) +
           " on " + name_of(x.current);
  }
  std::string describe(const Recovery& x) { return "hub recover " + name_of(x.hub); }
  std::string describe(const NetworkLevel& x) { return "level " + std::to_string(x.level); }
  std::string describe(const Reservation& x) {
    std::string out = "reserve";
    for (const Address& address : x.addresses) out += " " + address.text();
    return out;
  }
  std::string describe(const Opaque& x) {
    return "unreadable " + std::string(entry_.record->kind_name()) + " record (kind " +
           std::to_string(x.kind) + ")";
  }
  std::string describe(const auto&) { return std::string(entry_.record->kind_name()); }

  struct Admission {
    Hash origin{};  // the invitation, or a client's record
    Owner owner{};
  };

  const Authority& authority_;
  std::map<Id, Admission> live_;  // the nodes and clients that no entry has revoked so far
  std::map<Id, std::string> first_names_;
  std::map<Hash, Id> enrolled_;
  std::map<Subject, std::map<std::string, AuditValue>> values_;
  Policy policy_;  // the one in effect
  std::vector<RecordPtr> confirmed_;
  RecordPtr trial_;   // null unless policy_ is unconfirmed
  AuditEntry entry_;  // the one being described
};

// The other branch may begin with an event that is not in `log`.
void mark_forks(const std::vector<AuditEvent>& events, std::vector<AuditEntry>& log) {
  const auto is_chained = [](const RecordPtr& record) {
    return record && record->signer_type() == SignerType::kAdmin;
  };
  std::map<std::pair<std::optional<Hash>, Key>, int> successors;
  for (const AuditEntry& entry : log) {
    if (is_chained(entry.record)) successors[{entry.record->previous, entry.record->signer}] = 0;
  }
  for (const AuditEvent& event : events) {
    if (!is_chained(event.record) || event.kind == kRevertKind) continue;
    const auto found = successors.find({event.record->previous, event.record->signer});
    if (found != successors.end()) ++found->second;
  }
  for (AuditEntry& entry : log) {
    entry.is_fork = is_chained(entry.record) &&
                    successors.at({entry.record->previous, entry.record->signer}) > 1;
  }
}

// The positions of the last `limit` events, not counting the excess of ephemeral enrollments.
std::set<std::size_t> choose_shown(const std::vector<AuditEvent>& events, std::size_t limit) {
  std::map<Hash, std::size_t> enrollments;  // by invitation
  std::set<std::size_t> out;
  for (std::size_t i = events.size(); i > 0 && out.size() < limit; --i) {
    const std::optional<Membership>& joined = events[i - 1].enrollment;
    if (!joined || !joined->terms().is_ephemeral ||
        ++enrollments[joined->invitation->hash] <= kAuditedEphemeralsMax)
      out.insert(i - 1);
  }
  return out;
}

}  // namespace

std::vector<AuditEntry> audit_log(const Authority& authority, Wall wall, AuditScope scope,
                                  std::size_t limit) {
  const std::vector<AuditEvent> events = collect_events(authority, wall, scope);
  const std::set<std::size_t> shown = choose_shown(events, limit);
  AuditReplay replay(authority, events);
  std::vector<AuditEntry> out;
  for (std::size_t i = 0; i < events.size(); ++i) {
    // No other entry depends on those of tokens, which are the most numerous.
    const bool is_token =
        events[i].kind == kind_of<Invitation>() || events[i].kind == kind_of<UseCount>();
    if (shown.contains(i)) {
      out.push_back(replay.apply(events[i]));
    } else if (!is_token) {
      replay.apply(events[i]);
    }
  }
  mark_forks(events, out);
  return out;
}

std::string signer_name(const Authority& authority, const Key& key) {
  if (key == root_key(authority.network())) return "(root)";
  const RecordPtr appointment = authority.current<Appointment>(key);
  return appointment ? appointment->as<Appointment>().name : to_hex(bytes_of(wire::key_hash(key)));
}

}  // namespace ginnel::records

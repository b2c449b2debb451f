#include "node/admin/admin_keys.h"

namespace ginnel::node {

using records::RecordPtr;

Result<records::Key, Error> AdminKeys::resolve(std::string_view text) const {
  std::vector<records::Key> active, removed;
  for (const auto& [key, admin] : authority_.admins()) {
    if (fingerprint(key) == text) return key;
    if (admin.appointment && admin.appointment->as<records::Appointment>().name == text)
      (admin.removal ? removed : active).push_back(key);
  }
  const std::vector<records::Key>& matches = active.empty() ? removed : active;
  if (matches.size() == 1) return matches.front();
  return Fail(Error{Errc::kUnknownPeer,
                    (matches.empty() ? "no admin key is named " : "several admin keys are named ") +
                        std::string(text),
                    "use a fingerprint from `ginnel admin ls`"});
}

std::vector<RecordPtr> AdminKeys::history() const {
  std::vector<RecordPtr> out;
  for (const auto& [hash, entry] : authority_.set().entries()) {
    if (entry.record->is_administrative()) out.push_back(entry.record);
  }
  std::ranges::stable_sort(out, {}, [](const RecordPtr& record) {
    return std::pair(record->version, record->body.index());
  });
  return out;
}

Result<void, Error> AdminKeys::appoint(Instant now, const crypto::NetworkSecret& root,
                                       const records::Key& admin, const std::string& name) {
  if (self_.is_ephemeral)
    return Fail(
        Error{Errc::kUsage, "an ephemeral node cannot hold an admin key", "use a permanent node"});
  if (authority_.tenure_of(self_.provenance).end != 0)
    return Fail(Error{
        Errc::kUsage, "an admin key would outlast this node's end date",
        "on a node with an admin key, run `ginnel nodes set " + self_.name + " --until never`"});
  const auto active = std::ranges::count_if(authority_.admins(), [&](const auto& entry) {
    // A key of this node is about to be rotated out.
    return !entry.second.removal &&
           entry.second.appointment->template as<records::Appointment>().holder != self_.id;
  });
  if (std::cmp_greater_equal(active, records::kAdminsMax))
    return Fail(
        Error{Errc::kUsage, "a network has at most 16 admin keys", "ginnel admin remove NAME"});
  const auto record = signer_.sign_as_root(
      now, root,
      records::Appointment{admin, name, self_.id,
                           records::parse_certificate(self_.chain)->settings()},
      authority_.current<records::Appointment>(admin));
  if (!record) return Fail(record.error());
  return {};
}

Result<RemovalPlan, Error> AdminKeys::plan_removal(std::string_view admin,
                                                   const RemovalOptions& options) const {
  const auto key = resolve(admin);
  if (!key) return Fail(key.error());
  if (authority_.scope_of(self_.id) != records::Audience::kHistory)
    return Fail(Error{Errc::kDenied,
                      "cannot remove an admin key: this node does not have its records",
                      "run this on a hub, or run `ginnel admin add` here first"});
  if (options.keep_all && !records_.is_up_to_date())
    return Fail(Error{Errc::kHubUnreachable,
                      "cannot keep all records of an admin key: no other node has confirmed that "
                      "this one has them all",
                      "ginnel hubs; or name them with --last-good"});

  std::vector<RecordPtr> all = history();
  std::erase_if(all, [&](const RecordPtr& record) { return record->signer != *key; });
  std::set<records::Hash> kept;
  for (const auto* ids : {&options.last_good, &options.keep}) {
    for (const std::string& id : *ids) {
      const auto matches = [&](const RecordPtr& record) {
        return records::short_id(record->hash) == id;
      };
      if (std::ranges::count_if(all, matches) != 1)
        return Fail(Error{Errc::kUsage, id + " does not identify a record of " + std::string(admin),
                          "ginnel audit; if several keys have had that name, use a fingerprint "
                          "from `ginnel admin ls`"});
      for (RecordPtr record = *std::ranges::find_if(all, matches); record;) {
        kept.insert(record->hash);
        record = record->previous && ids == &options.last_good
                     ? authority_.set().get(*record->previous)
                     : nullptr;
      }
    }
  }
  RemovalPlan out{*key, {}, {}};
  for (const RecordPtr& record : all) {
    const bool is_kept =
        kept.contains(record->hash) || (options.keep_all && authority_.stands(*record));
    (is_kept ? out.kept : out.voided).push_back(record);
  }
  return out;
}

// The removal lists each kept record, because peers do not have the chain.
Result<void, Error> AdminKeys::remove(Instant now, const crypto::NetworkSecret& root,
                                      const RemovalPlan& plan) {
  std::set<records::Hash> kept;
  for (const RecordPtr& record : plan.kept) kept.insert(record->hash);
  records::Removal removal{plan.admin, {}, authority_.checkpoint_after_removal(plan.admin, kept)};
  for (std::vector<records::Hash>& hashes : records::split_hashes(kept)) {
    const auto part = signer_.sign_as_root(now, root, records::KeptRecords{std::move(hashes)});
    if (!part) return Fail(part.error());
    removal.kept.push_back((*part)->hash);
  }
  const auto record =
      signer_.sign_as_root(now, root, std::move(removal),
                           records::Authority::newest(authority_.all<records::Removal>()));
  if (!record) return Fail(record.error());
  return {};
}

}  // namespace ginnel::node

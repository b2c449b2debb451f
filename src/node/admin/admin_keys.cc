#include "node/admin/admin_keys.h"

#include "base/problem_ids.h"

namespace ginnel::node {

using records::RecordPtr;

namespace {

bool is_intended(const RootRequest& request, const RootIntent& intent) {
  const auto& added = request.appointment;
  if (intent.action == RootIntent::Action::kAdd)
    return added && !request.removal && (intent.name.empty() || added->name == intent.name);

  const RecordPtr proof = records::parse_record(request.removed_appointment);
  const auto* removed = proof ? proof->get_if<records::Appointment>() : nullptr;
  if (!removed || !request.removal || request.removal->admin != removed->admin) return false;
  if (proof->signer != records::root_key(request.network) ||
      !proof->has_valid_signature(request.network))
    return false;
  const std::string fingerprint = AdminKeys::fingerprint(removed->admin);
  if (intent.action == RootIntent::Action::kRotate)
    return intent.name == fingerprint && added && added->name == removed->name &&
           added->holder == removed->holder;
  // A key may have been named after the fingerprint of another.
  const bool is_fingerprint =
      intent.name.size() == fingerprint.size() &&
      intent.name.find_first_not_of("0123456789abcdef") == std::string::npos;
  return !added && intent.name == (is_fingerprint ? fingerprint : removed->name);
}

}  // namespace

Result<std::vector<RecordPtr>, Error> sign_as_root(const records::SigningKey& root,
                                                   const RootRequest& request,
                                                   const RootIntent& intent, Wall wall) {
  if (crypto::derive_public_key(root) != records::root_key(request.network))
    return Fail(Error{Errc::kWrongNetwork, "the root key belongs to another network",
                      "the first line of the file names its network"});
  if (!is_intended(request, intent) || is_implausible_version(request.last_version, wall))
    return Fail(Error{Errc::kDenied, "the node has asked the root key to sign something else",
                      "it may be compromised; run this on another node"});
  const records::Header header{records::next_version(wall, request.last_version),
                               records::to_seconds(wall)};
  std::vector<RecordPtr> out;
  const auto sign = [&](records::Body body) {
    return out.emplace_back(records::sign_record(root, request.network, header, std::move(body)));
  };
  if (request.appointment) sign(*request.appointment);
  // The removal lists each kept record, because peers do not have the chain.
  if (std::optional<records::Removal> removal = request.removal) {
    removal->kept.clear();
    for (std::vector<records::Hash>& hashes :
         records::split_hashes({request.kept.begin(), request.kept.end()}))
      removal->kept.push_back(sign(records::KeptRecords{std::move(hashes)})->hash);
    sign(*std::move(removal));
  }
  if (std::ranges::count(out, nullptr) > 0) return Fail(invalid_record_error());
  return out;
}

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
                    hints::kUseKeyFingerprint});
}

Result<RootRequest, Error> AdminKeys::new_request() const {
  if (auto allowed = signer_.check_network("change admin keys"); !allowed)
    return Fail(allowed.error());
  RootRequest out{authority_.network()};
  for (const auto& list :
       {authority_.all<records::Appointment>(), authority_.all<records::Removal>()}) {
    for (const RecordPtr& record : list)
      out.last_version = std::max(out.last_version, record->version);
  }
  return out;
}

Result<RootRequest, Error> AdminKeys::request_appointment(const records::Key& admin,
                                                          const std::string& name) const {
  if (self_.is_ephemeral)
    return Fail(
        Error{Errc::kUsage, "an ephemeral node cannot hold an admin key", "use a permanent node"});
  if (authority_.tenure_of(self_.provenance).end != 0)
    return Fail(Error{Errc::kUsage,
                      "an admin key would outlast this node's end date",
                      hints::kRemoveOwnEndDate,
                      {self_.name}});
  const auto active = std::ranges::count_if(authority_.admins(), [&](const auto& entry) {
    // This node's present key does not count, because the new one is about to replace it.
    return !entry.second.removal &&
           entry.second.appointment->template as<records::Appointment>().holder != self_.id;
  });
  if (std::cmp_greater_equal(active, records::kAdminsMax))
    return Fail(
        Error{Errc::kUsage, "a network has at most 16 admin keys", hints::kRemoveAnyAdminKey});
  auto out = new_request();
  if (out)
    out->appointment = {admin, name, self_.id, records::parse_certificate(self_.chain)->settings()};
  return out;
}

Result<RemovalPlan, Error> AdminKeys::plan_removal(std::string_view admin,
                                                   const RemovalOptions& options) const {
  const auto key = resolve(admin);
  if (!key) return Fail(key.error());
  if (authority_.scope_of(self_.id) != records::Audience::kHistory)
    return Fail(Error{Errc::kDenied,
                      "cannot remove an admin key: this node does not have its records",
                      hints::kUseHubOrAddAdminKey});
  if (options.keep_all && !records_.is_up_to_date())
    return Fail(Error{Errc::kHubUnreachable,
                      "cannot keep all records of an admin key: no other node has confirmed that "
                      "this one has them all",
                      hints::kWaitOrNameLastGood});

  std::vector<RecordPtr> all;  // ordered by hash
  for (const auto& [hash, entry] : authority_.set().entries()) {
    if (entry.record->signer == *key) all.push_back(entry.record);
  }
  std::set<records::Hash> kept;
  for (const auto* ids : {&options.last_good, &options.keep}) {
    for (const std::string& id : *ids) {
      const auto id_of = [](const RecordPtr& record) { return records::short_id(record->hash); };
      const auto found = std::ranges::lower_bound(all, id, {}, id_of);
      if (std::ranges::upper_bound(all, id, {}, id_of) - found != 1)
        return Fail(Error{Errc::kUsage, id + " does not identify a record of " + std::string(admin),
                          hints::kFindRecord});
      const records::Hash& hash = (*found)->hash;
      kept.insert(hash);
      if (ids == &options.last_good) kept.merge(records::chain_of(authority_.set(), hash));
    }
  }
  for (const RecordPtr& record : all) {
    if (options.keep_all && authority_.stands(*record)) kept.insert(record->hash);
  }

  // What only a thief's records have made obsolete is needed again. The thief may have another key.
  const records::Horizon horizon(
      authority_, records_.collector().trusted_records(*key, kept, clock_.wall), clock_.wall);
  RemovalPlan out{*key, {}, {}};
  for (const RecordPtr& record : horizon.retained(*key))
    (kept.contains(record->hash) ? out.kept : out.voided).push_back(record);
  // The branches of a fork can be too long to keep whole.
  if (out.kept.size() > records::kKeptRecordsMax)
    std::erase_if(out.kept, [&](const RecordPtr& record) { return horizon.is_obsolete(*record); });
  if (out.kept.size() > records::kKeptRecordsMax)
    return Fail(Error{Errc::kUsage, "cannot keep more records than one machine would have signed",
                      hints::kFindFork});
  return out;
}

Result<RootRequest, Error> AdminKeys::request_removal(const RemovalPlan& plan,
                                                      std::optional<RootRequest> request) const {
  auto out = request ? *std::move(request) : new_request();
  if (!out) return out;
  const RecordPtr appointment = authority_.admins().at(plan.admin).appointment;
  if (!appointment)
    return Fail(
        Error{Errc::kUnknownPeer, "this node lacks the key's appointment", hints::kListHubs});
  std::set<records::Hash> kept;
  for (const RecordPtr& record : plan.kept) kept.insert(record->hash);
  out->removal = {plan.admin, {}, authority_.checkpoint_after_removal(plan.admin, kept)};
  out->kept.assign(kept.begin(), kept.end());
  out->removed_appointment = appointment->bytes();
  return out;
}

Result<void, Error> AdminKeys::publish(Instant now, std::span<const RecordPtr> list) {
  const auto is_genuine = [&](const RecordPtr& record) {
    return record->signer_type() == records::SignerType::kRoot &&
           record->signer == records::root_key(authority_.network()) &&
           record->has_valid_signature(authority_.network());
  };
  if (list.empty() || !std::ranges::all_of(list, is_genuine))
    return Fail(Error{Errc::kUsage, "these are not records of this network's root key", ""});
  return signer_.publish(now, list);
}

}  // namespace ginnel::node

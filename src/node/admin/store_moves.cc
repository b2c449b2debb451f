
#include "base/problem_ids.h"
#include "node/admin/administration.h"

namespace ginnel::node {
namespace {

constexpr char kMoveAction[] = "move or restore the key-value store";

// Also skips the generations of void records, whose revisions applications may have seen.
std::uint32_t next_store_generation(const records::RecordSet& set, std::uint32_t current) {
  std::set<std::uint32_t> used;
  for (const records::RecordPtr& record : set.select(records::kind_of<records::StoreLocation>()))
    used.insert(record->as<records::StoreLocation>().current.generation);
  std::uint32_t next = current + 1;
  while (used.contains(next)) ++next;
  // The thief of an admin key must not be able to use them all up.
  return next <= records::StoreAddress::kGenerationMax / 2 ? next : current + 1;
}

Error concurrent_move_error() {
  return {Errc::kConflict, "another move or restore of the key-value store has started",
          hints::kShowAuditLog};
}

}  // namespace

Result<records::StoreLocation, Error> Administration::plan_store_move(Instant now,
                                                                      std::string_view to) {
  if (auto allowed = signer_.check(kMoveAction); !allowed) return Fail(allowed.error());
  records::StoreLocation plan =
      authority_.store_location().value_or(records::StoreLocation{{.hub = self_.id}});
  std::optional<Id> hub = to.empty() ? plan.current.hub : std::nullopt;
  if (!to.empty() && to != "etcd") {
    const auto id = resolve(now, to);
    if (!id) return Fail(id.error());
    hub = *id;
  }
  if (hub && !authority_.is_hub(*hub))
    return Fail(Error{Errc::kUsage,
                      "the store's destination must be etcd, or a hub that is not revoked",
                      hints::kListHubs});
  plan.successor = {next_store_generation(authority_.set(), plan.current.generation),
                    rng_.array<4>(), hub};
  return plan;
}

Result<void, Error> Administration::stop_store(Instant now, const records::StoreLocation& plan) {
  if (auto allowed = signer_.check(kMoveAction); !allowed) return allowed;
  if (authority_.store_location().value_or(plan).current != plan.current)
    return Fail(concurrent_move_error());
  return sign(now, plan, authority_.current<records::StoreLocation>());
}

Result<void, Error> Administration::start_store(Instant now, const records::StoreLocation& plan) {
  if (auto allowed = signer_.check(kMoveAction); !allowed) return allowed;
  if (!plan.successor || authority_.store_location() != plan) return Fail(concurrent_move_error());
  return sign(now, records::StoreLocation{*plan.successor},
              authority_.current<records::StoreLocation>());
}

Result<void, Error> Administration::check_retirement(const Id& hub) const {
  const auto location = authority_.store_location();
  if (!location || !authority_.is_hub(hub) || hub == self_.id) return {};
  if (location->current.hub != hub && !(location->successor && location->successor->hub == hub))
    return {};
  return Fail(Error{Errc::kConflict, "cannot retire the hub: it holds the key-value store",
                    hints::kMoveStoreFirst});
}

}  // namespace ginnel::node

#include "local_api/status/kv_status.h"

#include "base/problems.h"
#include "local_api/status/subjects.h"
#include "node/coordination/kv/kv_service.h"
#include "node/coordination/master/election_manager.h"
#include "node/node.h"

namespace ginnel {
namespace {

std::string store_hub_name(const records::Authority& authority, const Id& hub) {
  if (authority.is_hub(hub)) return authority.name_of(authority.hubs().at(hub));
  const records::RecordPtr revocation = authority.current<records::Revocation>(hub);
  return revocation ? revocation->as<records::Revocation>().name : hub.text();
}

}  // namespace

void add_kv_status(const node::Node& node, doc::Status& status) {
  const node::KvService& service = node.kv();
  if (!service.location()) return;
  const kv::StoreAddress& store = service.location()->current;
  status.kv = {.backend = store.hub ? "sqlite" : "etcd",
               .generation = store.generation,
               .survives_hub_loss = !store.hub};
  if (store.hub) status.kv->hub = store_hub_name(node.authority(), *store.hub);
  if (store.hub && node.election_manager().uses_etcd()) status.kv->hint = "ginnel kv move etcd";

  auto problem = service.server() ? service.server()->problem() : std::nullopt;
  const auto hubs = service.client().find_hubs();
  if (!hubs) problem = hubs.error();
  if (!problem) return;
  status.kv->problem = problem->text;
  status.kv->hint = command_hint(*problem);
  const bool is_used = service.client().is_used() || node.election_manager().is_etcd_hub() ||
                       (service.server() && service.server()->is_used());
  // An unreachable hub is reported by itself.
  const bool is_on_other_hub =
      store.hub ? store.hub != node.self().id && node.authority().is_hub(*store.hub)
                : !node.is_hub();
  if (!is_used || is_on_other_hub) return;
  status.health.push_back(health_problem(problem->code, *problem, kStoreSubject, Severity::kError));
}

}  // namespace ginnel

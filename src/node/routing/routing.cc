#include "node/routing/routing.h"

#include "node/members/members.h"
#include "node/paths/paths.h"

namespace ginnel::node {

Routing::Routing(NodeState& state, RecordService& records, const Streams& streams, Paths& paths,
                 ElectionManager& election, Members& members)
    : wg_clients(state.context(), state.trust, state.handshakes),
      client_endpoints(state.context(), paths.sources),
      routes(state.context(), state.trust, paths.local_endpoints, wg_clients, records,
             members.health),
      connector(state.context()),
      table_builder(state.context(), paths.manager, paths.link_repair, wg_clients, routes,
                    connector, paths.sources, paths.copies),
      access(state.context(), state.identity, state.trust, records, routes, table_builder, icmp),
      resolver(state.context(), state.identity, state.trust, access.network(), members.admission,
               records, paths.hub_client, election, wg_clients, routes),
      lookups(state.context(), resolver, members.directory),
      router(state.context(), streams, paths.manager, paths.link_repair, wg_clients, routes,
             connector, table_builder, icmp, access, lookups, paths.copies),
      self_(state.self),
      out_(state.out),
      local_endpoints_(paths.local_endpoints),
      directory_client_(members.directory) {}

dataplane::ForwardingTable Routing::update_forwarding_table() {
  return complete(table_builder.update(out_.take_table_changes()));
}

dataplane::ForwardingTable Routing::forwarding_table() const {
  return complete(ForwardingTableBuilder(table_builder).update({.is_all = true}));
}

dataplane::ForwardingTable Routing::complete(dataplane::ForwardingTable table) const {
  table.set_gate(access.access_policy());
  table.set_starting(directory_client_.is_starting());
  if (directory_client_.is_on_demand()) table.set_lookup_ranges(local_endpoints_.overlay());
  return table;
}

void Routing::handle_nodes_changed(Instant now) {
  connector.connect_to_all(now);
  routes.schedule_reconcile(now);
  lookups.review(now);
}

void Routing::handle_hubs_changed(Instant now, bool has_online_hub) {
  lookups.review(now);
  connector.handle_hubs_changed(now, has_online_hub);
}

void Routing::handle_trust_changed(Instant now) {
  wg_clients.refresh(now);
  access.network().refresh(now);
}

void Routing::handle_self_changed(Instant now, const PeerRecord& before) {
  const bool is_renamed = self_.name != before.name;
  routes.schedule_reconcile(now);
  if (is_renamed || self_.tags != before.tags) access.network().refresh(now);
  if (is_renamed) access.handle_renamed(before.name);
}

void Routing::review(Instant now, Session& session) {
  table_builder.review(session);
  if (session.wg_client) client_endpoints.review(now, session);
}

void Routing::handle_timeout(Instant now) {
  access.handle_timeout(now);
  router.release_packets(now);
  client_endpoints.handle_timeout(now);
  routes.handle_timeout(now);
  connector.handle_timeout(now);
}

}  // namespace ginnel::node

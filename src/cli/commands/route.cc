// route ls, route add, route accept, route rm.
#include "cli/daemon.h"
#include "cli/render/table.h"

namespace ginnel::cli {
namespace {

std::string render_routes(const doc::RouteList& response) {
  if (response.routes.empty())
    return "no routes; advertise one with `ginnel route add RANGE` on a router\n";
  Table table({"RANGE", "VIA", "STATE", "NOTE"});
  for (const doc::Route& route : response.routes)
    table.add({route.range, route.via, route.state, or_dash(route.note)});
  table.sort();
  std::string out = table.text();
  for (const auto& warning : response.warnings) {
    out += "warning: " + warning.text + "\n  -> " + warning.fix + "\n";
  }
  return out;
}

Outcome run_route_ls(Context& context, const Arguments& arguments) {
  return show<doc::RouteList>(context, arguments, {"GET", "/v1/routes"}, render_routes);
}

Outcome run_route_add(Context& context, const Arguments& arguments) {
  const doc::RouteChange body{.range = arguments.positional[0],
                              .masquerade = !arguments.has("--no-masquerade")};
  return show<doc::RouteList>(context, arguments, post_request("/v1/route/add", body),
                              render_routes);
}

Outcome run_route_accept(Context& context, const Arguments& arguments) {
  const doc::RouteChange body{.range = arguments.positional[0], .via = arguments.all("--via")};
  return retry_if_unknown_peer(context, arguments, [&] {
    return show<doc::RouteList>(context, arguments, post_request("/v1/route/accept", body),
                                render_routes);
  });
}

Outcome run_route_rm(Context& context, const Arguments& arguments) {
  const doc::RouteChange body{.range = arguments.positional[0]};
  return show<doc::RouteList>(context, arguments, post_request("/v1/route/rm", body),
                              render_routes);
}

}  // namespace

std::vector<Command> route_commands() {
  return {
      {.name = "route ls",
       .summary = "List subnet routes and exit nodes",
       .examples = {"ginnel route ls", "ginnel route ls --json"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission},
       .run = run_route_ls,
       .notes =
           "States: own (advertised by this node), offered (advertised but not accepted), "
           "refused (assigned by the policy, but in routes.refuse), active (in use), standby "
           "(used if the active router fails), clash (conflicts with a local range), waiting "
           "(accepted but not advertised or installed yet), blocked (packets do not get through)."},
      {.name = "route add",
       .synopsis = "RANGE",
       .summary = "Advertise a subnet, or act as an exit node",
       .examples = {"ginnel route add 192.168.7.0/24", "ginnel route add 0.0.0.0/0"},
       .groups = {{.title = "Route",
                   .flags = {{.name = "--no-masquerade",
                              .description = "preserve source addresses; the subnet needs a return "
                                             "route to this node"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitConfig},
       .run = run_route_add,
       .notes = "Other nodes use it through the policy or `ginnel route accept`. 0.0.0.0/0 and "
                "::/0 make this an exit node. Forwarding is limited to the advertised ranges and "
                "is reverted by `ginnel down`."},
      {.name = "route accept",
       .synopsis = "RANGE|any",
       .summary = "Use a subnet route or exit node",
       .examples = {"ginnel route accept 192.168.7.0/24",
                    "ginnel route accept 0.0.0.0/0 --via hub-a",
                    "ginnel route accept any --via role=router"},
       .groups = {{.title = "Route",
                   .flags = {{.name = "--via",
                              .value = "NODE|K=V",
                              .description = "trusted router, by name or tag; may be repeated",
                              .default_value = "the current advertiser",
                              .repeatable = true}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitConfig},
       .run = run_route_accept,
       .notes = "Replaces any routers previously accepted for this range, and also covers its "
                "subnets. `any` matches all subnets but not exit nodes."},
      {.name = "route rm",
       .synopsis = "RANGE|any",
       .summary = "Stop advertising or using a route",
       .examples = {"ginnel route rm 192.168.7.0/24", "ginnel route rm 0.0.0.0/0"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitConfig},
       .run = run_route_rm,
       .notes = "A route that the policy assigns is refused until `ginnel route accept RANGE`."},
  };
}

}  // namespace ginnel::cli

// The `hub moved` command.
#include "base/host_port.h"
#include "base/printable.h"
#include "cli/admin_call.h"
#include "config/config.h"
#include "io/resolve.h"
#include "local_api/doc/calls.h"

namespace ginnel::cli {
namespace {

// How long to wait for the hub at its new address. One round trip suffices unless packets are lost.
constexpr Nanoseconds kMovedHubTimeout = 10s;

Outcome run_hub_moved(Context& context, const Arguments& arguments) {
  const std::string& text = arguments.positional[0];
  const auto target = HostPort::parse(text);
  if (!target) return Fail(usage("hub moved", text + " is not a valid HOST or HOST:PORT"));
  std::vector<std::string> endpoints;
  for (const Endpoint& endpoint :
       io::resolve(target->host, target->port.value_or(config::kDefaultHubPort))) {
    endpoints.push_back(endpoint.text());
  }
  if (endpoints.empty()) {
    return Fail(Error{Errc::kHubName, "hub moved: " + target->host + " does not resolve",
                      "check the name, or use the hub's IP address"});
  }
  const auto notified = call_daemon(context, arguments,
                                    post_request("/v1/hub/moved", doc::HubMovedRequest{endpoints}));
  if (!notified) return Fail(notified.error());
  const doc::WaitRequest request{.condition = "hub", .at = endpoints, .timeout = kMovedHubTimeout};
  const auto response = fetch<doc::WaitResult>(context, arguments, wait_query(request));
  if (response) {
    const doc::Hub hub = response->hub.value_or(doc::Hub());
    return print_either(context, arguments, doc::encode(hub),
                        printable(hub.name) + " is at " + hub.endpoint + " now\n");
  }
  const bool aborted =
      response.error().code == Errc::kCancelled || response.error().code == Errc::kNotRunning;
  if (aborted) return Fail(response.error());
  return Fail(
      Error{Errc::kHubUnreachable, "hub moved: no hub of this network responded at " + text,
            "check the address and that its firewall allows UDP; this node will keep trying"});
}

}  // namespace

std::vector<Command> hub_moved_commands() {
  return {
      {.name = "hub moved",
       .synopsis = "HOST[:PORT]",
       .summary = "Point this node at a hub's new address",
       .examples = {"ginnel hub moved 198.51.100.7", "ginnel hub moved hub.example.net:7700"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable},
       .run = run_hub_moved,
       .notes = "Use this when the only hub has moved and is unreachable. The address is accepted "
                "once the hub authenticates there. Running it on one node is enough: other peers "
                "learn the address from it."},
  };
}

}  // namespace ginnel::cli

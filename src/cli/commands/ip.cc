// The `ip` command.
#include <algorithm>

#include "cli/attachment.h"
#include "cli/daemon.h"
#include "cli/known_peers.h"

namespace ginnel::cli {
namespace {

// Returns the addresses of the requested node, IPv4 first.
Result<std::vector<std::string>, Error> overlay_addresses(const Context& context,
                                                          const Arguments& arguments) {
  if (!arguments.positional.empty()) look_up_peer(context, arguments, arguments.positional[0]);
  auto status = fetch<doc::Status>(context, arguments, {"GET", "/v1/status"});
  if (!status) return Fail(status.error());
  const doc::Self& self = status->self;
  if (arguments.positional.empty()) return self.addresses;
  const std::string& name = arguments.positional[0];
  status->peers.push_back(
      {PeerInfo{.id = self.id, .name = self.name, .addresses = self.addresses}});
  const std::vector<const doc::Peer*> matches = find_peers(*status, name);
  if (matches.size() == 1) return matches.front()->addresses;
  const char* problem = matches.empty() ? "no peer named " : "several peers are named ";
  return Fail(Error{Errc::kUnknownPeer, problem + name, "ginnel peers"});
}

Outcome print_endpoints(Context& context, const Arguments& arguments) {
  auto attachment = Attachment::open(context, arguments);
  if (!attachment) return Fail(attachment.error());
  Node& node = attachment->node();
  auto reply = node.diagnostics().endpoints(arguments.positional.empty() ? node.id().text()
                                                                         : arguments.positional[0]);
  if (auto waited = attachment->await(reply); !waited) return Fail(waited.error());
  const auto found = reply.get();
  if (!found) return Fail(found.error());
  std::string text;
  for (const auto& address : found->public_addresses) text += "public " + address + "\n";
  for (const auto& address : found->lan_addresses) text += "lan " + address + "\n";
  return print_result(context, arguments,
                      {{"public", found->public_addresses}, {"lan", found->lan_addresses}}, text);
}

Outcome run_ip(Context& context, const Arguments& arguments) {
  if (arguments.has("--endpoints")) return print_endpoints(context, arguments);
  auto addresses = retry_if_unknown_peer(context, arguments,
                                         [&] { return overlay_addresses(context, arguments); });
  if (!addresses) return Fail(addresses.error());
  std::erase_if(*addresses, [&](const std::string& address) {
    return arguments.has(address.contains(':') ? "--ipv4" : "--ipv6");
  });
  if (addresses->empty())
    return Fail(Error{Errc::kUnknownPeer, "the node has no such address", "ginnel peers"});
  return print_result(context, arguments, {{"addresses", *addresses}}, addresses->front() + "\n");
}

}  // namespace

Command ip_command() {
  return {
      .name = "ip",
      .synopsis = "[PEER]",
      .summary = "Print the overlay address of this node or a peer",
      .examples = {"ginnel ip", "ginnel ip -6 bob"},
      .groups = {{.title = "Addresses",
                  .flags = {{.name = "--ipv4", .description = "IPv4 only", .letter = '4'},
                            {.name = "--ipv6", .description = "IPv6 only", .letter = '6'},
                            {.name = "--endpoints",
                             .description =
                                 "ask the node for its public and LAN endpoints instead"}}}},
      .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                kExitInterrupted},
      .run = run_ip,
      .notes = "Prints one address, preferring IPv4. With --json, prints all of them.",
      .conflicts = {{"--ipv4", "--ipv6"}, {"--endpoints", "--ipv4"}, {"--endpoints", "--ipv6"}}};
}

}  // namespace ginnel::cli

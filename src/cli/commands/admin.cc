// revoke, completion, version, help.
#include <set>

#include "base/problem_ids.h"
#include "cli/admin_call.h"
#include "cli/commands/kv_move.h"
#include "cli/help/completion.h"
#include "cli/help/help.h"
#include "cli/render/render.h"
#include "cli/version.h"

namespace ginnel::cli {
namespace {

// Warns that a revoked machine could use its token to rejoin under a new identity.
std::string open_token_line(const doc::OpenToken& token) {
  return "its join token is still valid (" + std::to_string(token.left) +
         (token.left == 1 ? " use" : " uses") + " left): `ginnel invite --cancel " + token.id +
         "`\n";
}

// Lists what lost access together with the revoked node.
std::string dependents_text(const doc::Revoked& revoked) {
  std::string out = names_line(revoked.unconfirmed,
                               "no other hub vouches for these nodes, which are now unconfirmed");
  if (!out.empty())
    out +=
        "confirm those that you recognize with `ginnel nodes readmit NAME`, or all with `ginnel "
        "revoke --retire HUB`\n";
  if (!revoked.hubs.empty())
    out +=
        "existing tokens still list that hub and none that was added later; replace long-lived "
        "ones\n";
  out += names_line(revoked.wg_clients,
                    "these WireGuard clients need `ginnel wg export NAME --replace --via NODE`");
  for (const std::string& name : revoked.admin_keys)
    out += "warning: it holds an admin key, which stays valid until `ginnel admin remove " + name +
           "`\n";
  return names_line(revoked.hubs, "remaining hubs") + out;
}

std::string still_owned_text(const doc::StillOwned& owned) {
  const std::string& owner = owned.owner;
  return names_line(owned.devices, "owner " + owner + " still has devices") +
         names_line(owned.tokens, "owner " + owner + " still has tokens") +
         "to revoke those too: `ginnel revoke --owner " + owner + "`\n";
}

std::string revoked_text(const doc::Revoked& revoked) {
  std::string out = "revoked";
  if (!revoked.name.empty()) out += " " + revoked.name;
  if (!revoked.id.empty()) out += " " + revoked.id;
  if (revoked.name.empty()) out += "\nthere is no record of that Id; check that it is correct";
  out += "\n" + dependents_text(revoked);
  if (revoked.open_token) out += open_token_line(*revoked.open_token);
  if (revoked.still_owned) out += still_owned_text(*revoked.still_owned);
  return out;
}

std::string offboarded_text(const doc::Offboarded& result) {
  std::string out = "offboarded " + result.owner + "\n" +
                    names_line(result.nodes, "revoked nodes") +
                    names_line(result.wg_clients, "WireGuard clients that lost access") +
                    names_line(result.tokens, "canceled tokens");
  if (result.nodes.empty() && result.wg_clients.empty() && result.tokens.empty())
    out += "that owner had no devices or tokens; check that the name is correct\n";
  for (const std::string& id : result.open_tokens)
    out +=
        "warning: one of these nodes joined with another token, which is still valid: `ginnel "
        "invite --cancel " +
        id + "`\n";
  if (!result.incomplete.empty()) out += "incomplete: " + result.incomplete + "\n";
  return out;
}

Outcome offboard_owner(Context& context, const Arguments& arguments) {
  const doc::OffboardRequest request{.owner = arguments.get("--owner")};
  AdminClient admin(context, arguments);
  if (auto plan = review_revocation(context, arguments, admin, {.owner = request.owner}); !plan)
    return Fail(plan.error());
  const auto response = admin.post("/v1/offboard", request);
  const auto result =
      print_response<doc::Offboarded>(context, arguments, response, offboarded_text);
  if (!result) return Fail(result.error());
  return result->incomplete.empty() ? kExitOk : kExitFailed;
}

std::string retired_text(const doc::Revoked& revoked) {
  const std::string& name = revoked.name;
  std::string out = "retired " + name;
  if (revoked.name_retired) out += "; reusing its name takes `ginnel invite --name " + name + "`";
  return out + "\n" + dependents_text(revoked);
}

// The hub that holds the store cannot retire. That must show before any other node is revoked.
Result<void, Error> vacate_store(Context& context, const Arguments& arguments, AdminClient& admin,
                                 const doc::RevocationPlan& plan) {
  const auto holder = std::ranges::find(plan.targets, true, &doc::RevocationPlan::Target::store);
  if (holder == plan.targets.end()) return {};
  std::set<std::string> retiring;
  for (const auto& target : plan.targets) retiring.insert(target.id);
  const auto moved = move_empty_store(context, arguments, admin, retiring);
  if (!moved) return Fail(moved.error());
  if (*moved) return {};
  return Fail(Error{Errc::kConflict,
                    "cannot retire " + holder->name + ": it holds the key-value store",
                    hints::kMoveStoreFirst});
}

Outcome run_revoke(Context& context, const Arguments& arguments) {
  if (arguments.has("--admit") && !arguments.has("--retire"))
    return Fail(usage("revoke", "--admit requires --retire"));
  if (arguments.has("--owner")) return offboard_owner(context, arguments);
  AdminClient admin(context, arguments);
  const bool retires = arguments.has("--retire");
  auto plan = review_revocation(context, arguments, admin,
                                {.peers = arguments.positional, .retire = retires});
  if (!plan) return Fail(plan.error());
  if (retires) {
    if (auto done = vacate_store(context, arguments, admin, *plan); !done)
      return Fail(done.error());
  }
  // Only a hub can still fail, by not handing over its vote, so the hubs go first.
  std::ranges::stable_sort(plan->targets, std::greater(), &doc::RevocationPlan::Target::hub);
  // The Id is used, because each revocation can change what a later name refers to.
  for (const auto& target : plan->targets) {
    doc::RevokeRequest revocation{.peer = target.id};
    for (const auto& other : plan->targets) {
      if (target.hub && other.hub && other.id != target.id)
        revocation.also_revoked.push_back(other.id);
    }
    const doc::RetireRequest retirement{.peer = target.id, .yes = arguments.has("--admit")};
    const auto response =
        retires ? admin.post("/v1/retire", retirement) : admin.post("/v1/revoke", revocation);
    const Outcome done = show_response<doc::Revoked>(context, arguments, response,
                                                     retires ? retired_text : revoked_text);
    if (!done) return done;
  }
  return 0;
}

Outcome run_version(Context& context, const Arguments& arguments) {
  return print_result(context, arguments, {{"version", kVersion}, {"commit", kCommit}},
                      "ginnel " + std::string(kVersion) + " (" + std::string(kCommit) + ")\n");
}

int print_help(Context& context, const Arguments& arguments, const std::string& text) {
  return print_result(context, arguments, {{"text", text}}, text);
}

Outcome run_completion(Context& context, const Arguments& arguments) {
  const auto script = completion_script(arguments.positional[0]);
  if (script) return print_help(context, arguments, *script);
  return Fail(
      Error{Errc::kUsage,
            "completion " + arguments.positional[0] + ": supported shells are bash, zsh and fish",
            "ginnel completion --help"});
}

Outcome run_help(Context& context, const Arguments& arguments) {
  if (arguments.positional.empty()) return print_help(context, arguments, overview());
  std::string topic = arguments.positional[0];
  if (arguments.positional.size() > 1) topic += " " + arguments.positional[1];
  if (const auto text = help_on(topic)) return print_help(context, arguments, *text);
  const std::string suggestion = nearest_topic(topic);
  return Fail(Error{Errc::kUsage,
                    "help " + topic + ": no such command, error code or topic" +
                        (suggestion.empty() ? "" : ", did you mean \"" + suggestion + "\"?"),
                    "ginnel help"});
}

}  // namespace

std::vector<Command> revoke_commands() {
  return {
      {.name = "revoke",
       .synopsis = "PEER…",
       .summary = "Permanently revoke a node, client or owner (admin)",
       .examples = {"ginnel revoke bob", "ginnel revoke --retire --yes web-1 hub-a",
                    "ginnel revoke --owner alice"},
       .groups =
           {{.title = "Reason",
             .flags = {{.name = "--retire",
                        .description = "it was not stolen: unlist a peer and free its name, or "
                                       "confirm all nodes of a hub"},
                       {.name = "--yes", .description = "proceed for a node that others depend on"},
                       {.name = "--admit",
                        .description =
                            "with --retire, confirm the unconfirmed nodes of a revoked hub"},
                       {.name = "--owner",
                        .value = "NAME",
                        .description = "revoke all tokens, nodes and WireGuard clients of NAME"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable},
       .run = run_revoke,
       .notes =
           "Checks all names before it revokes any. For a hub, gateway, router, witness or admin's "
           "node, it only shows the consequences unless --yes is given. "
           "A revoked machine can rejoin under a new identity if it has a valid token. This "
           "command warns if its token is still valid; cancel it with `ginnel invite --cancel ID`. "
           "Reusing its name takes `ginnel invite --name NAME`. Revoking a hub leaves the nodes "
           "that no other hub vouches for "
           "unconfirmed. In a shared-secret network, a gateway revokes its own WireGuard clients.",
       .standalone = {"--owner"}},
  };
}

std::vector<Command> help_commands() {
  return {
      {.name = "completion",
       .synopsis = "bash|zsh|fish",
       .summary = "Generate a shell completion script",
       .examples = {"source <(ginnel completion bash)",
                    "ginnel completion fish > ~/.config/fish/completions/ginnel.fish"},
       .run = run_completion},
      {.name = "version",
       .summary = "Print the version and commit",
       .examples = {"ginnel version", "ginnel version --json"},
       .run = run_version},
      {.name = "help",
       .synopsis = "[COMMAND|E_CODE|TOPIC]",
       .summary = "Show help for a command, error code or topic",
       .examples = {"ginnel help ping", "ginnel help E_HUB_UNREACHABLE", "ginnel help config"},
       .args_limit = 2,
       .run = run_help},
  };
}

}  // namespace ginnel::cli

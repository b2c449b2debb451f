// revoke, completion, version, help.
#include "cli/admin_call.h"
#include "cli/commands/backup.h"
#include "cli/commands/config.h"
#include "cli/commands/key.h"
#include "cli/commands/kv_move.h"
#include "cli/commands/wg.h"
#include "cli/completion.h"
#include "cli/help.h"
#include "cli/render.h"
#include "cli/version.h"

namespace ginnel::cli {
namespace {

// Warns that a revoked machine could use its token to rejoin under a new identity.
std::string open_token_line(const Json& token) {
  if (!token.is_object()) return "";
  const auto left = static_cast<std::int64_t>(number_at(token, "left").value_or(0));
  return "its join token is still valid (" + std::to_string(left) + (left == 1 ? " use" : " uses") +
         " left): `ginnel invite --cancel " + string_at(token, "id") + "`\n";
}

// Lists what lost access together with the revoked node.
std::string dependents_text(const Json& json) {
  std::string out = names_line(json, "unconfirmed",
                               "no other hub vouches for these nodes, which are now unconfirmed");
  if (!out.empty()) out += "confirm each one that you recognize with `ginnel nodes readmit NAME`\n";
  if (!child(json, "hubs").empty())
    out +=
        "existing tokens still list that hub and none that was added later; replace long-lived "
        "ones\n";
  out += names_line(json, "wg_clients", "these WireGuard clients lost access");
  for (const std::string& name : strings_at(json, "admin_keys"))
    out += "warning: it holds an admin key, which stays valid until `ginnel admin remove " + name +
           "`\n";
  return names_line(json, "hubs", "remaining hubs") + out;
}

std::string still_owned_text(const Json& owned) {
  if (!owned.is_object()) return "";
  const std::string owner = string_at(owned, "owner");
  return names_line(owned, "devices", "owner " + owner + " still has devices") +
         names_line(owned, "tokens", "owner " + owner + " still has tokens") +
         "to revoke those too: `ginnel revoke --owner " + owner + "`\n";
}

std::string revoked_text(const Json& json) {
  std::string out = "revoked";
  for (const char* key : {"name", "id"}) {
    if (const std::string text = string_at(json, key); !text.empty()) out += " " + text;
  }
  if (string_at(json, "name").empty())
    out += "\nthere is no record of that Id; check that it is correct";
  return out + "\n" + dependents_text(json) + open_token_line(child(json, "open_token")) +
         still_owned_text(child(json, "still_owned"));
}

// Verifies that `via` has stopped advertising the client, instead of trusting its response.
Outcome check_wg_client_removed(Context& context, const Arguments& arguments,
                                const std::string& client, const Json& revoked) {
  const std::string via = string_at(revoked, "via");
  const auto response = call_daemon(context, arguments, {"GET", "/v1/peers"});
  if (!response) return Fail(response.error());
  const Json document = parse_document(*response);
  for (const Json& peer : child(document, "peers")) {
    if (string_at(peer, "name") != client) continue;
    return Fail(Error{Errc::kTimeout, via + " confirmed, but the network still lists this client",
                      "if `ginnel nodes` still lists it, run: ginnel revoke " + via});
  }
  return 0;
}

std::string offboarded_text(const Json& json) {
  std::string out = "offboarded " + string_at(json, "owner") + "\n" +
                    names_line(json, "nodes", "revoked nodes") +
                    names_line(json, "wg_clients", "revoked WireGuard clients") +
                    names_line(json, "tokens", "canceled tokens");
  for (const std::string& id : strings_at(json, "open_tokens"))
    out +=
        "warning: one of these nodes joined with another token, which is still valid: `ginnel "
        "invite --cancel " +
        id + "`\n";
  if (const std::string rest = string_at(json, "incomplete"); !rest.empty())
    out += "incomplete: " + rest + "\n";
  return out;
}

Outcome offboard_owner(Context& context, const Arguments& arguments) {
  Json body = {{"owner", arguments.get("--owner")}};
  const auto result = call_as_admin(context, arguments, "/v1/offboard", body);
  const Outcome printed = print_response(context, arguments, result, offboarded_text);
  return result && !string_at(*result, "incomplete").empty() ? Outcome(1) : printed;
}

Outcome revoke_peer(Context& context, const Arguments& arguments, Json& body) {
  const auto revoked = call_as_admin(context, arguments, "/v1/revoke", body);
  if (!revoked) return Fail(revoked.error());
  if (!string_at(*revoked, "via").empty()) {
    const Outcome removed = retry_while(Errc::kTimeout, std::chrono::seconds(10), [&] {
      return check_wg_client_removed(context, arguments, string_at(body, "peer"), *revoked);
    });
    if (!removed) return removed;
  }
  return print_response(context, arguments, revoked, revoked_text);
}

std::string retired_text(const Json& json) {
  const std::string name = string_at(json, "name");
  std::string out = "retired " + name;
  if (bool_at(json, "name_retired"))
    out += "; reusing its name takes `ginnel invite --name " + name + "`";
  return out + "\n" + dependents_text(json);
}

Outcome retire_peer(Context& context, const Arguments& arguments, Json& body) {
  body["yes"] = arguments.has("--yes");
  auto retired = call_as_admin(context, arguments, "/v1/retire", body);
  if (!retired && retired.error().code == Errc::kConflict) {
    const auto moved = move_empty_store(context, arguments, body);
    if (!moved) return Fail(moved.error());
    if (*moved) retired = call_as_admin(context, arguments, "/v1/retire", body);
  }
  return print_response(context, arguments, retired, retired_text);
}

Outcome run_revoke(Context& context, const Arguments& arguments) {
  if (arguments.has("--owner")) return offboard_owner(context, arguments);
  if (arguments.positional.empty())
    return Fail(usage("revoke", "missing arguments; expected PEER"));
  Json body;  // keeps the passphrase
  for (const std::string& peer : arguments.positional) {
    body["peer"] = peer;
    Outcome done = arguments.has("--retire") ? retire_peer(context, arguments, body)
                                             : revoke_peer(context, arguments, body);
    if (!done) return done;
  }
  return 0;
}

Outcome run_version(Context& context, const Arguments& arguments) {
  if (arguments.json) {
    context.out << dump({{"v", 1}, {"version", kVersion}, {"commit", kCommit}}) << "\n";
  } else {
    context.out << "ginnel " << kVersion << " (" << kCommit << ")\n";
  }
  return 0;
}

Outcome run_completion(Context& context, const Arguments& arguments) {
  const auto script = completion_script(arguments.positional[0]);
  if (!script) {
    return Fail(
        Error{Errc::kUsage,
              "completion " + arguments.positional[0] + ": supported shells are bash, zsh and fish",
              "ginnel completion --help"});
  }
  context.out << (arguments.json ? dump({{"v", 1}, {"text", *script}}) + "\n" : *script);
  return 0;
}

int print_help(Context& context, const Arguments& arguments, const std::string& text) {
  context.out << (arguments.json ? dump({{"v", 1}, {"text", text}}) + "\n" : text);
  return 0;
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

std::vector<Command> admin_commands() {
  std::vector<Command> out = {
      {.name = "revoke",
       .synopsis = "PEER…",
       .summary = "Permanently revoke a node, client or owner (admin)",
       .examples = {"ginnel revoke bob", "ginnel revoke --retire web-1 hub-a",
                    "ginnel revoke --owner alice"},
       .groups =
           {{.title = "Reason",
             .flags = {{.name = "--retire",
                        .description = "it was not stolen: unlist a peer and free its name, or "
                                       "confirm all nodes of a hub"},
                       {.name = "--yes",
                        .description =
                            "with --retire, confirm the nodes of a hub that is already revoked"},
                       {.name = "--owner",
                        .value = "NAME",
                        .description = "revoke all tokens, nodes and WireGuard clients of NAME"}}}},
       .exits = {1, 3, 4, 5, 6},
       .args_max = SIZE_MAX,
       .run = run_revoke,
       .notes =
           "A revoked machine can rejoin under a new identity if it has a valid token. This "
           "command "
           "warns if its token is still valid; cancel it with `ginnel invite --cancel ID`. Reusing "
           "its name takes `ginnel invite --name NAME`. WireGuard clients that it created are "
           "revoked "
           "too. Revoking a hub leaves the nodes that no other hub vouches for unconfirmed. A "
           "gateway "
           "needs no admin key to revoke its own WireGuard clients.",
       .standalone = {"--owner"}},
  };
  for (Command& command : admin_key_commands()) out.push_back(std::move(command));
  for (Command& command : nodes_commands()) out.push_back(std::move(command));
  out.push_back(nodes_set_command());
  for (Command& command : backup_commands()) out.push_back(std::move(command));
  for (Command& command : node_key_commands()) out.push_back(std::move(command));
  for (Command& command : route_commands()) out.push_back(std::move(command));
  for (Command& command : wg_commands()) out.push_back(std::move(command));
  for (Command& command : config_commands()) out.push_back(std::move(command));
  out.push_back({.name = "completion",
                 .synopsis = "bash|zsh|fish",
                 .summary = "Generate a shell completion script",
                 .examples = {"source <(ginnel completion bash)",
                              "ginnel completion fish > ~/.config/fish/completions/ginnel.fish"},
                 .args_min = 1,
                 .args_max = 1,
                 .run = run_completion});
  out.push_back({.name = "version",
                 .summary = "Print the version and commit",
                 .examples = {"ginnel version", "ginnel version --json"},
                 .run = run_version});
  out.push_back(
      {.name = "help",
       .synopsis = "[COMMAND|E_CODE|TOPIC]",
       .summary = "Show help for a command, error code or topic",
       .examples = {"ginnel help ping", "ginnel help E_HUB_UNREACHABLE", "ginnel help config"},
       .args_max = 2,
       .run = run_help});
  return out;
}

}  // namespace ginnel::cli

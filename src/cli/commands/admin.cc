// revoke, completion, version, help.
#include "cli/commands/backup.h"
#include "cli/commands/config.h"
#include "cli/commands/key.h"
#include "cli/commands/wg.h"
#include "cli/completion.h"
#include "cli/daemon.h"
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
  const auto line = [&](const char* key, const std::string& title) {
    std::string names;
    for (const std::string& name : strings_at(json, key))
      names += (names.empty() ? "" : ", ") + name;
    return names.empty() ? "" : title + names + "\n";
  };
  std::string out = line("cut_off", "these nodes depended on it and are cut off: ");
  if (!out.empty()) {
    out += "keep one with `ginnel nodes --keep NODE`, or all with `ginnel nodes --keep " +
           string_at(json, "name") + "`\n";
  }
  return out + line("wg_clients", "these WireGuard clients lost access: ");
}

std::string revoked_text(const Json& json) {
  std::string out = "revoked";
  for (const char* key : {"name", "id"}) {
    if (const std::string text = string_at(json, key); !text.empty()) out += " " + text;
  }
  if (string_at(json, "name").empty())
    out += "\nthis hub has no record of that Id; check that it is correct";
  if (bool_at(json, "held_network_key")) {
    out +=
        "\n"
        "it held the network key, and anyone with a copy can still enroll nodes. If it is "
        "compromised, create a new network";
  }
  return out + "\n" + dependents_text(json) + open_token_line(child(json, "open_token"));
}

// Verifies that `via` has stopped advertising the client, instead of trusting its response.
Outcome check_wg_client_removed(Context& context, const Arguments& arguments,
                                const std::string& via) {
  const auto response = call_daemon(context, arguments, {"GET", "/v1/peers"});
  if (!response) return Fail(response.error());
  const Json document = parse_document(*response);
  for (const Json& peer : child(document, "peers")) {
    if (string_at(peer, "name") != arguments.positional[0]) continue;
    return Fail(Error{Errc::kTimeout, via + " confirmed, but the network still lists this client",
                      "if `ginnel nodes` on a hub still lists it, run: ginnel revoke " + via});
  }
  return 0;
}

Outcome run_revoke(Context& context, const Arguments& arguments) {
  const Json body = {{"peer", arguments.positional[0]}, {"lift", arguments.has("--lift")}};
  const auto response = call_daemon(context, arguments, {"POST", "/v1/revoke", dump(body)});
  if (!response) return Fail(response.error());
  const Json revoked = parse_document(*response);
  if (const std::string via = string_at(revoked, "via"); !via.empty()) {
    const Outcome removed = retry_while(Errc::kTimeout, std::chrono::seconds(10), [&] {
      return check_wg_client_removed(context, arguments, via);
    });
    if (!removed) return removed;
  }
  context.out << (arguments.json ? dump(revoked) + "\n" : revoked_text(sanitize(context, revoked)));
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
      {"revoke",
       "PEER",
       "Permanently revoke a node or WireGuard client (on a hub)",
       {"ginnel revoke bob", "ginnel revoke C0190c3f2-6f3a-8c1d-9e2b-0011223344ff"},
       {{"Hub", {{"--lift", "", "when revoking a hub, also undo the revocations it issued"}}}},
       {1, 3, 4, 5, 6},
       1,
       1,
       run_revoke,
       {},
       {},
       "A revoked machine can rejoin under a new identity if it has a valid token. This command "
       "warns if its token is still valid; cancel it with `ginnel invite --cancel ID`. Reusing "
       "its name takes `ginnel invite --name NAME`. WireGuard clients that it created are revoked "
       "too."},
  };
  for (Command& command : nodes_commands()) out.push_back(std::move(command));
  for (Command& command : node_attribute_commands()) out.push_back(std::move(command));
  for (Command& command : acl_commands()) out.push_back(std::move(command));
  for (Command& command : backup_commands()) out.push_back(std::move(command));
  for (Command& command : node_key_commands()) out.push_back(std::move(command));
  for (Command& command : route_commands()) out.push_back(std::move(command));
  for (Command& command : wg_commands()) out.push_back(std::move(command));
  for (Command& command : config_commands()) out.push_back(std::move(command));
  out.push_back({"completion",
                 "bash|zsh|fish",
                 "Generate a shell completion script",
                 {"source <(ginnel completion bash)",
                  "ginnel completion fish > ~/.config/fish/completions/ginnel.fish"},
                 {},
                 {},
                 1,
                 1,
                 run_completion});
  out.push_back({"version",
                 "",
                 "Print the version and commit",
                 {"ginnel version", "ginnel version --json"},
                 {},
                 {},
                 0,
                 0,
                 run_version});
  out.push_back({"help",
                 "[COMMAND|E_CODE|TOPIC]",
                 "Show help for a command, error code or topic",
                 {"ginnel help ping", "ginnel help E_HUB_UNREACHABLE", "ginnel help config"},
                 {},
                 {},
                 0,
                 2,
                 run_help});
  return out;
}

}  // namespace ginnel::cli

#include "api/library_errors.h"

#include <algorithm>
#include <vector>

namespace ginnel::api {
namespace {

struct Rewording {
  std::string_view command;
  std::string_view advice;
};

// The first entry that a clause contains replaces it. Other clauses with commands are dropped.
constexpr Rewording kAdvice[] = {
    {"--new-identity", "join with a new token from admin().invite() and an empty Options.dir"},
    {"invite --hub", "get a hub token from admin().invite() with `hub` and `name` set"},
    {"invite --replace", "to take over a node's name, use admin().invite() with `replace` set"},
    {"invite --cancel", "choose another address, or call admin().cancel_invite()"},
    {"invite --list", "pass a token that admin().invite() returned"},
    {"invite --help", "check the terms given to admin().invite()"},
    {"ginnel invite", "get a new token from admin().invite()"},
    {"ginnel join", "call join() with a token from admin().invite(), or create() a network"},
    {"admin add", "give this node an admin key with admin().add_key()"},
    {"policy confirm", "review it with admin().policy(), then call admin().confirm_policy()"},
    {"policy rollback", "pass the id of a policy to admin().rollback_policy()"},
    {"policy apply", "see admin().apply_policy()"},
    {"policy check", "check_policy() validates a policy"},
    {"policy show", "admin().policy() returns the access rules"},
    {"ginnel revoke", "see admin().revoke()"},
    {"nodes set PEER --name", "to rename a node, call admin().rename()"},
    {"--until", "an administrator can extend the node's access"},
    {"ginnel sub", "call on_message() on that node"},
    {"ginnel reply", "call on_request() on that node"},
    {"ginnel why", "why() lists the attempts to reach the peer"},
    {"ginnel peers", "peers() lists the known peers"},
    {"ginnel members", "members() lists the known members"},
    {"ginnel hubs", "hubs() shows the state of each hub"},
    {"ginnel master", "master() returns the current Master"},
    {"ginnel version", "use the same version of the library and the daemon"},
    {"ginnel tags", "shorten the tags, or remove some with change_tags()"},
    {"kv request-id", "get one from kv().new_request_id()"},
    {"kv ls", "kv().list() returns the keys"},
    {"metadata ls", "metadata().keys() returns the keys"},
    {"network.allow", "add this node's Id to network.allow on the hub"},
    {"node.listen", "set Options.listen, or stop the program that uses the port"},
    {"its --allow", "ask the peer's operator to allow this node"},
    {"--dir", "choose another directory with Options.dir"},
    {"--name", "choose another name"},
    {"--timeout", "try again, or increase Options.timeout"},
    {"--hub", "Options.hub must be set exactly if the token is for a hub"},
    {"--ack", "use send_acked()"},
    {"--advertise", "set the `advertise` option"},
    {"--bind", "stop the program that uses the port, or change the `bind` option"},
    {"--app", "set the `app` option of each member to \"ginnel\""},
};

// Commands within the statement of a cause.
constexpr Rewording kCauses[] = {
    {"`ginnel invite --name`", "admin().invite() with that name"},
    {"--address requires", "an address requires"},
    {"join --hub:", "join as a hub:"},
};

// For a hint of which nothing remains.
std::string_view default_advice(Errc code) {
  switch (code) {
    case Errc::kNotRunning: return "start the daemon; attach() can wait for it";
    case Errc::kPermission: return "run the program as the user that owns the state directory";
    case Errc::kHubUnreachable: return "hubs() shows the state of each hub";
    case Errc::kUnknownPeer: return "peers() lists the known peers";
    case Errc::kUnavailable: return "an administrator must restore or move the store";
    default: return "";
  }
}

// Returns true if `prefix` starts a word and is followed by a lowercase letter.
bool has_word_with(std::string_view text, std::string_view prefix) {
  for (auto at = text.find(prefix); at != text.npos; at = text.find(prefix, at + 1)) {
    const std::string_view before = text.substr(0, at);
    const std::string_view after = text.substr(at + prefix.size());
    const bool starts_word =
        before.empty() || std::string_view(" `(").find(before.back()) != text.npos;
    const bool is_product_name = before.ends_with("version of ");
    if (starts_word && !is_product_name && !after.empty() && after[0] >= 'a' && after[0] <= 'z')
      return true;
  }
  return false;
}

std::string reword_advice(std::string_view text) {
  std::vector<std::string_view> clauses;
  std::string out;
  while (!text.empty()) {
    std::string_view clause = text.substr(0, text.find("; "));
    text.remove_prefix(std::min(clause.size() + 2, text.size()));
    if (mentions_command(clause)) {
      const auto* match = std::ranges::find_if(
          kAdvice, [&](const Rewording& entry) { return clause.find(entry.command) != text.npos; });
      if (match == std::end(kAdvice)) continue;
      clause = match->advice;
    }
    if (std::ranges::count(clauses, clause) > 0) continue;
    clauses.push_back(clause);
    out.append(out.empty() ? "" : "; ").append(clause);
  }
  return out;
}

// A text may quote the application's own strings, so only known forms are changed.
std::string reword_cause(std::string text) {
  for (const auto& [command, advice] : kCauses) {
    if (const auto at = text.find(command); at != text.npos)
      text.replace(at, command.size(), advice);
  }
  const auto end = text.find("; ");
  if (text.find("`ginnel ", end) == text.npos) return text;
  const std::string advice = reword_advice(std::string_view(text).substr(end + 2));
  return text.substr(0, end) + (advice.empty() ? "" : "; ") + advice;
}

}  // namespace

bool mentions_command(std::string_view text) {
  return has_word_with(text, "ginnel ") || has_word_with(text, "--");
}

Error reword_for_library(Error error) {
  if (error.code == Errc::kReplyFailed) return error;  // the remote application wrote it
  error.text = reword_cause(std::move(error.text));
  if (!mentions_command(error.hint)) return error;
  error.hint = reword_advice(error.hint);
  if (error.hint.empty()) error.hint = default_advice(error.code);
  return error;
}

}  // namespace ginnel::api

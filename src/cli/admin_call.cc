#include "cli/admin_call.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include "base/join_text.h"
#include "base/problem_ids.h"
#include "base/rfc3339.h"
#include "config/values.h"
#include "io/clock.h"
#include "store/signing_key_file.h"

namespace ginnel::cli {
namespace {

// Empty for an ordinary peer or a WireGuard client.
std::string consequences_of(const doc::RevocationPlan::Target& target, bool is_retirement) {
  const std::string subject = target.name + " ";
  std::string out;
  if (target.hub) out += subject + "is a hub\n";
  if (target.witness)
    out += subject + "is a witness, without whose vote the hubs may not elect a Master\n";
  if (!target.admin_key.empty())
    out += subject + "holds an admin key, which stays valid until `ginnel admin remove " +
           target.admin_key + "`\n";
  if (target.store && !is_retirement)
    out += subject + "holds the key-value store, which then needs `ginnel kv restore`\n";
  return out +
         names_line(target.wg_clients,
                    subject + "is the gateway of these WireGuard clients, which lose access") +
         names_line(target.routes, subject + "is a router for");
}

}  // namespace

// Standard input may be carrying a file, so this opens the terminal itself.
Result<std::string, Error> prompt_passphrase(const Context& context, const std::string& prompt) {
  const io::Fd terminal(context.can_prompt ? ::open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1);
  termios original{};
  std::string line;
  if (!terminal || ::tcgetattr(terminal.get(), &original) != 0) return line;
  termios silent = original;
  silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
  ::tcsetattr(terminal.get(), TCSAFLUSH, &silent);
  context.err << prompt << ": " << std::flush;
  char c = 0;
  while (::read(terminal.get(), &c, 1) == 1 && c != '\n') line += c;
  ::tcsetattr(terminal.get(), TCSAFLUSH, &original);
  context.err << "\n";
  if (c != '\n') return Fail(Error{Errc::kCancelled, "no passphrase was entered", ""});
  return line;
}

AdminClient::AdminClient(const Context& context, const Arguments& arguments,
                         doc::Credentials credentials)
    : context_(context), arguments_(arguments), credentials_(std::move(credentials)) {
  if (credentials_.passphrase.empty())
    credentials_.passphrase = context.variable("GINNEL_PASSPHRASE");
}

Result<std::string, Error> AdminClient::post(const char* target, doc::Field request) {
  const auto send = [&] {
    const doc::WithCredentials<doc::Field> body{request, credentials_};
    return call_daemon(context_, arguments_, post_request(target, body));
  };
  auto response = send();
  if (response || !context_.can_prompt || !store::is_passphrase_required(response.error()))
    return response;
  const auto entered = prompt_passphrase(context_, "Passphrase of the admin key");
  if (!entered) return Fail(entered.error());
  credentials_.passphrase = *entered;
  return send();
}

Result<doc::RevocationPlan, Error> review_revocation(Context& context, const Arguments& arguments,
                                                     AdminClient& admin,
                                                     const doc::RevocationPlanRequest& request) {
  auto plan = doc::decode_response<doc::RevocationPlan>(admin.post("/v1/revoke/plan", request));
  if (!plan) return plan;
  std::string text;
  std::vector<std::string> names, admitted;
  for (const auto& target : plan->targets) {
    const std::string consequences = consequences_of(target, request.retire);
    if (!consequences.empty()) names.push_back(target.name);
    text += consequences + names_line(target.admitted, "retiring " + target.name +
                                                           " admits these unconfirmed nodes");
    admitted.insert(admitted.end(), target.admitted.begin(), target.admitted.end());
  }
  text +=
      names_line(plan->unconfirmed, "no remaining hub vouches for these nodes, which lose access");
  if (!arguments.json) context.err << sanitize_text(context, text);
  // Every retirement of a hub needs --yes, so that flag must not also admit a thief's nodes.
  if (!admitted.empty() && !arguments.has("--admit"))
    return Fail(Error{Errc::kUsage,
                      "nothing was revoked, because that would admit " + join_text(admitted, ", "),
                      hints::kRevokeStrangersAndConfirm});
  if (names.empty() || arguments.has("--yes")) return plan;
  return Fail(Error{Errc::kUsage,
                    "nothing was revoked, because other nodes depend on " + join_text(names, ", "),
                    "a revocation is permanent; to proceed, repeat with --yes"});
}

std::string names_line(const std::vector<std::string>& names, const std::string& title) {
  return names.empty() ? "" : title + ": " + join_text(names, ", ") + "\n";
}

Result<doc::TenureChange, Error> tenure_flags(const Arguments& arguments) {
  constexpr Nanoseconds kDurationMax = 100 * 365 * 24h;
  const std::string owner = arguments.get("--owner"), until = arguments.get("--until");
  doc::TenureChange out;
  if (arguments.has("--owner")) out.owner = owner == "none" ? "" : owner;
  if (!arguments.has("--until")) return out;
  if (until == "never" || parse_rfc3339(until)) {
    out.end = until;
  } else if (parse_rfc3339(until + "T23:59:59Z")) {
    out.end = until + "T23:59:59Z";
  } else if (const auto duration = config::parse_duration(until);
             duration && *duration <= kDurationMax) {
    out.end = rfc3339(io::wall() + *duration);
  } else {
    return Fail(usage(
        arguments.command,
        "--until " + until + ": expected 2030-06-30, 2030-06-30T18:00:00+02:00, 30d or never"));
  }
  return out;
}

}  // namespace ginnel::cli

#include "cli/admin_call.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include "base/join_text.h"
#include "base/rfc3339.h"
#include "config/values.h"
#include "io/clock.h"
#include "store/signing_key_file.h"

namespace ginnel::cli {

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

#include "cli/admin_call.h"

#include <fcntl.h>
#include <termios.h>
#include <unistd.h>

#include "base/rfc3339.h"
#include "io/clock.h"
#include "runtime/config/values.h"
#include "runtime/store/signing_key_file.h"

namespace ginnel::cli {

std::string passphrase_variable(const Context& context, const char* name) {
  const char* value = context.get_environment(name);
  return value == nullptr ? "" : value;
}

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

Result<Json, Error> call_as_admin(const Context& context, const Arguments& arguments,
                                  const char* target, Json& body) {
  if (const std::string given = passphrase_variable(context, "GINNEL_PASSPHRASE"); !given.empty())
    body["passphrase"] = given;
  auto response = call_daemon(context, arguments, {"POST", target, dump(body)});
  if (!response && context.can_prompt && store::is_passphrase_required(response.error())) {
    const auto entered = prompt_passphrase(context, "Passphrase of the admin key");
    if (!entered) return Fail(entered.error());
    body["passphrase"] = *entered;
    response = call_daemon(context, arguments, {"POST", target, dump(body)});
  }
  if (!response) return Fail(response.error());
  return parse_document(*response);
}

Outcome print_response(Context& context, const Arguments& arguments,
                       const Result<Json, Error>& response, const Render& render) {
  if (!response) return Fail(response.error());
  context.out << (arguments.json ? sanitize_text(context, dump(*response)) + "\n"
                                 : render(sanitize(context, *response)));
  return 0;
}

std::string names_line(const Json& json, std::string_view key, const std::string& title) {
  std::string names;
  for (const std::string& name : strings_at(json, key)) names += (names.empty() ? "" : ", ") + name;
  return names.empty() ? "" : title + ": " + names + "\n";
}

Result<void, Error> add_tenure_flags(const Arguments& arguments, Json& body) {
  constexpr Nanoseconds kDurationMax = 100 * 365 * 24h;
  const std::string owner = arguments.get("--owner"), until = arguments.get("--until");
  if (arguments.has("--owner")) body["owner"] = owner == "none" ? "" : owner;
  if (!arguments.has("--until")) return {};
  if (until == "never" || parse_rfc3339(until)) {
    body["end"] = until;
  } else if (parse_rfc3339(until + "T23:59:59Z")) {
    body["end"] = until + "T23:59:59Z";
  } else if (const auto duration = config::parse_duration(until);
             duration && *duration <= kDurationMax) {
    body["end"] = rfc3339(io::wall() + *duration);
  } else {
    return Fail(usage(
        arguments.command,
        "--until " + until + ": expected 2030-06-30, 2030-06-30T18:00:00+02:00, 30d or never"));
  }
  return {};
}

}  // namespace ginnel::cli

// Calls to the daemon that may need the passphrase of its admin key.
#pragma once
#include "cli/daemon.h"

namespace ginnel::cli {

// Returns an empty string if the variable is not set.
std::string passphrase_variable(const Context& context, const char* name);
// Reads a line from the terminal without echoing it. Returns an empty string if there is no
// terminal. Errors: kCancelled.
Result<std::string, Error> prompt_passphrase(const Context& context, const std::string& prompt);

// POSTs `body` with GINNEL_PASSPHRASE, or prompts if the daemon needs a passphrase. That stays in
// `body` for further calls.
Result<Json, Error> call_as_admin(const Context& context, const Arguments& arguments,
                                  const char* target, Json& body);

inline constexpr Flag kOwnerFlag{
    .name = "--owner", .value = "NAME", .description = "who it belongs to, or none"};
inline constexpr Flag kUntilFlag{
    .name = "--until",
    .value = "DATE",
    .description = "end of access: 2030-06-30 (inclusive, UTC), 30d or never"};
// Copies these two flags to a request. Errors: kUsage.
Result<void, Error> add_tenure_flags(const Arguments& arguments, Json& body);

using Render = std::function<std::string(const Json&)>;
// Prints a response: verbatim with --json, otherwise through `render`.
Outcome print_response(Context& context, const Arguments& arguments,
                       const Result<Json, Error>& response, const Render& render);
inline Outcome show_as_admin(Context& context, const Arguments& arguments, const char* target,
                             Json body, const Render& render) {
  return print_response(context, arguments, call_as_admin(context, arguments, target, body),
                        render);
}

// A line with `title` and the strings under `key`, or nothing if there are none.
std::string names_line(const Json& json, std::string_view key, const std::string& title);

}  // namespace ginnel::cli

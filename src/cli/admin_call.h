// Calls to the daemon that may need the passphrase of its admin key.
#pragma once
#include "cli/daemon.h"
#include "local_api/doc/admin.h"

namespace ginnel::cli {

// Reads a line from the terminal without echoing it. Returns an empty string if there is no
// terminal. Errors: kCancelled.
Result<std::string, Error> prompt_passphrase(const Context& context, const std::string& prompt);

// Sends GINNEL_PASSPHRASE with each call, or prompts once if the daemon needs a passphrase.
class AdminClient {
 public:
  AdminClient(const Context& context, const Arguments& arguments,
              doc::Credentials credentials = {});

  // Returns the response body.
  Result<std::string, Error> post(const char* target, doc::Field request);

 private:
  const Context& context_;
  const Arguments& arguments_;
  doc::Credentials credentials_;
};

inline constexpr Flag kOwnerFlag{
    .name = "--owner", .value = "NAME", .description = "who it belongs to, or none"};
inline constexpr Flag kUntilFlag{
    .name = "--until",
    .value = "DATE",
    .description = "end of access: 2030-06-30 (inclusive, UTC), 30d or never"};
// Parses these two flags. Errors: kUsage.
Result<doc::TenureChange, Error> tenure_flags(const Arguments& arguments);

template <class Document, class Render>
Outcome show_as_admin(Context& context, const Arguments& arguments, const char* target,
                      doc::Field request, const Render& render) {
  const auto response = AdminClient(context, arguments).post(target, request);
  return show_response<Document>(context, arguments, response, render);
}

// Has the daemon validate a revocation, and returns what it covers. Prints the consequences, and
// fails with kUsage if they need --yes or --admit and that flag is missing.
Result<doc::RevocationPlan, Error> review_revocation(Context& context, const Arguments& arguments,
                                                     AdminClient& admin,
                                                     const doc::RevocationPlanRequest& request);

// A line with `title` and the names, or nothing if there are none.
std::string names_line(const std::vector<std::string>& names, const std::string& title);

}  // namespace ginnel::cli

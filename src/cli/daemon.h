// Helpers for commands that call the daemon.
#pragma once
#include <chrono>
#include <functional>
#include <thread>

#include "apps/interrupted.h"
#include "cli/command.h"
#include "cli/document.h"
#include "cli/render/render.h"
#include "local_api/doc/calls.h"
#include "local_api/http/client.h"

namespace ginnel::cli {

// Connects to the daemon selected by `arguments`. Ctrl-C interrupts any call. Errors: kNotRunning,
// kPermission.
Result<local_api::Client, Error> connect(const Context& context, const Arguments& arguments);

Error daemon_exited_error();
using apps::interrupted_error;

// Waits up to `timeout` for Ctrl-C.
bool is_interrupted(const Context& context, std::chrono::milliseconds timeout = {});
// Explains a wait on stderr, except with --json, where scripts expect a single document.
void print_note(const Context& context, const Arguments& arguments, std::string_view note);
// Reports a gap in the output of a streaming command.
void print_missed(const Context& context, const Arguments& arguments, std::size_t lines);

local_api::HttpRequest post_request(std::string target, doc::Field body);

// Connects, sends one request and returns the response body.
Result<std::string, Error> call_daemon(const Context& context, const Arguments& arguments,
                                       const local_api::HttpRequest& query,
                                       std::optional<Nanoseconds> timeout = {});

// Retries for up to `timeout` while `attempt` fails with `code`.
template <class Operation>
auto retry_while(Errc code, std::chrono::milliseconds timeout, const Operation& attempt) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  auto done = attempt();
  while (!done && done.error().code == code && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    done = attempt();
  }
  return done;
}

local_api::HttpRequest wait_query(const doc::WaitRequest& request);
// If the daemon has just started and has no hub yet, waits for one. Returns true if one came
// online.
bool wait_for_first_hub(const Context& context, const Arguments& arguments);

// Runs `attempt` and retries briefly if the peer is unknown, because directory entries take a
// moment to arrive after `up`.
template <class Operation>
auto retry_if_unknown_peer(const Context& context, const Arguments& arguments,
                           const Operation& attempt) {
  auto done = attempt();
  if (done || done.error().code != Errc::kUnknownPeer) return done;
  const std::chrono::seconds timeout(wait_for_first_hub(context, arguments) ? 5 : 1);
  return retry_while(Errc::kUnknownPeer, timeout, attempt);
}

// Reads an endless stream, such as `events -f`, until `on_line` returns false. Errors: as
// Client::stream(), and kNotRunning if the daemon exits first.
Result<void, Error> follow(local_api::Client& client, const local_api::HttpRequest& query,
                           const std::function<bool(std::string_view)>& on_line);

// What is behind the control socket. Commands such as `msg` behave differently for each.
// daemon_kind() returns kNode on failure, leaving the error to the next call.
enum class DaemonKind : std::uint8_t { kNode, kGossip };
DaemonKind daemon_kind(local_api::Client& client);

// Warns if another client already serves `channel`, since the first one gets all streams. `what`
// describes them, for example "files".
void warn_if_served(Context& context, const Arguments& arguments, const std::string& channel,
                    std::string_view what);

// For output that is one value. On a terminal, escapes control characters other than newlines.
std::string sanitize_text(const Context& context, std::string_view text);

// Returns `line` with its line break. Only JSON, which has its own escapes, stays exact in a pipe.
std::string escaped_line(const Context& context, const Arguments& arguments, std::string_view line);

// A file that the shell has created for standard output is usually world-readable, so call this
// before printing a secret.
void make_output_private(const Context& context);

// Like call_daemon(), but decodes the response.
template <class Document>
Result<Document, Error> fetch(const Context& context, const Arguments& arguments,
                              const local_api::HttpRequest& query,
                              doc::Strings strings = doc::Strings::kVerbatim) {
  return doc::decode_response<Document>(call_daemon(context, arguments, query), strings);
}

// Prints escaped_line(). Returns false if the write failed.
bool print_line(Context& context, const Arguments& arguments, std::string_view line);

// Prints a streamed document as one line: verbatim with --json, otherwise through `render`. A
// malformed one is reported on stderr and skipped. Returns false if the write failed.
template <class Document, class Render>
bool print_line(Context& context, const Arguments& arguments, std::string_view text,
                const Render& render) {
  if (arguments.json) return print_line(context, arguments, text);
  const auto document = doc::decode<Document>(text);
  if (document) return print_line(context, arguments, render(*document));
  print_note(context, arguments, document.error().text);
  return true;
}

// Prints the line `json` with --json, otherwise `text`. Returns 0.
int print_either(Context& context, const Arguments& arguments, const std::string& json,
                 const std::string& text);
// The same for a document that the command has built itself.
int print_result(Context& context, const Arguments& arguments, const doc::Object& document,
                 const std::string& text = "");

// Prints a response: verbatim with --json, otherwise through `render`. Returns it as printed.
template <class Document, class Render>
Result<Document, Error> print_response(Context& context, const Arguments& arguments,
                                       const Result<std::string, Error>& response,
                                       const Render& render) {
  auto document = doc::decode_response<Document>(response, doc::Strings::kPrintable);
  if (document) print_either(context, arguments, *response, render(*document));
  return document;
}

// The same for a command that has nothing else to do. With --json, any response is passed on.
template <class Document, class Render>
Outcome show_response(Context& context, const Arguments& arguments,
                      const Result<std::string, Error>& response, const Render& render) {
  if (response && arguments.json) return print_either(context, arguments, *response, "");
  return to_outcome(print_response<Document>(context, arguments, response, render));
}

// Sends one request and shows its response.
template <class Document, class Render>
Outcome show(Context& context, const Arguments& arguments, const local_api::HttpRequest& query,
             const Render& render) {
  return show_response<Document>(context, arguments, call_daemon(context, arguments, query),
                                 render);
}

// With --json, prints the result of an idempotent command.
void print_changed(Context& context, const Arguments& arguments, bool changed);

Style style_of(const Context& context);

// Parses a flag such as "15" (seconds) or "2m". Errors: kUsage.
Result<std::optional<Nanoseconds>, Error> duration_flag(const Arguments& arguments,
                                                        std::string_view flag);

// Parses --timeout, and caps it at a year. Errors: kUsage.
Result<std::optional<Nanoseconds>, Error> timeout_flag(const Arguments& arguments);
// Inclusive range for integer_flag(), which fails with kUsage outside it.
struct Bounds {
  std::int64_t low = 0;
  std::int64_t high = 0;
};
Result<std::optional<std::int64_t>, Error> integer_flag(const Arguments& arguments,
                                                        std::string_view flag,
                                                        const Bounds& bounds);

}  // namespace ginnel::cli

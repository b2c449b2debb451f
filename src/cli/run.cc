#include "cli/run.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/printable.h"
#include "base/problems.h"
#include "cli/help/help.h"
#include "cli/no_daemon.h"
#include "cli/other_networks.h"
#include "cli/parse.h"
#include "cli/standard_streams.h"
#include "io/system_error.h"
#include "local_api/http/error_document.h"

namespace ginnel::cli {

// Only configuration errors span multiple lines. Any other newline comes from untrusted text and is
// escaped.
std::string error_text(const Error& error, bool json) {
  if (json) return local_api::error_document(error) + "\n";
  const bool has_lines = error.code == Errc::kConfigSyntax || error.code == Errc::kConfigKey ||
                         error.code == Errc::kConfigValue;
  const std::size_t end =
      has_lines ? std::min(error.text.find('\n'), error.text.size()) : error.text.size();
  std::string out;
  if (end < error.text.size())
    out = ginnel::printable(error.text.substr(end + 1), Newlines::kPreserved) + "\n";
  out += "ginnel: " + ginnel::printable(error.text.substr(0, end)) + " [" +
         std::string(code_name(error.code)) + "]\n";
  const std::string hint = command_hint(error);
  if (!hint.empty()) out += "  -> " + ginnel::printable(hint) + "\n";
  return out;
}

namespace {

int fail(Context& context, const Error& error, bool json) {
  context.out.flush();
  if (error.code == Errc::kCancelled) return kExitInterrupted;
  context.err << error_text(error, json) << std::flush;
  return exit_code(error.code);
}

// Adds the current --dir to hints that are commands, so that they can be pasted.
std::string hint_with_dir(const std::string& dir, const Error& error) {
  constexpr std::string_view kProgram = "ginnel ";
  if (error.hint.empty()) return "ginnel help " + std::string(code_name(error.code));
  const bool help = error.hint.contains("help");
  if (dir.empty() || help || !error.hint.starts_with(kProgram)) return error.hint;
  std::string out;
  std::string_view rest = error.hint;  // "ginnel join …, or ginnel init …"
  for (auto at = rest.find(kProgram); at != rest.npos; at = rest.find(kProgram)) {
    out += std::string(rest.substr(0, at)) + "ginnel --dir " + dir + " ";
    rest.remove_prefix(at + kProgram.size());
  }
  return out + std::string(rest);
}

// Prefixes the message with the command name, unless already present, and fills in the hint.
Error with_command_context(Error error, const Parsed& parsed) {
  const std::string command(parsed.command->name);
  const bool has_prefix = error.text.starts_with(command + ":") ||
                          error.text.starts_with(command + " ") ||
                          error.text.starts_with("cannot ");
  if (!has_prefix) error.text = command + ": " + error.text;
  error.hint = command_hint(error);
  if (error.hint == "ginnel help" && command != "help")
    error.hint = "ginnel " + command + " --help";
  error.hint = hint_with_dir(parsed.arguments.dir, error);
  return error;
}

// Returns the errno of a failed write, or 0.
int close_output(Context& context) {
  context.out.flush();
  if (context.close_output) return context.close_output();
  return context.out ? 0 : EIO;
}

// Returns the final exit code. A command fails if its output could not be written.
int finish_command(Context& context, const Command* command, const Parsed& parsed, int exit) {
  const int error_number = close_output(context);
  if (error_number == 0) return exit;
  const std::string_view lost_output_hint = command == nullptr ? "" : command->lost_output_hint;
  if (error_number == EPIPE && lost_output_hint.empty()) return kExitBrokenPipe;
  const std::string name(command == nullptr ? "help" : command->name);
  return fail(context,
              {Errc::kFile, name + ": standard output: " + io::errno_text(error_number),
               lost_output_hint.empty() ? "the output was lost; redirect it elsewhere"
                                        : std::string(lost_output_hint)},
              parsed.arguments.json);
}

// Returns true if the reader has closed the output pipe.
bool has_no_reader(const Context& context) {
  pollfd fd{context.output_fd, 0, 0};
  return ::poll(&fd, 1, 0) > 0 && (fd.revents & (POLLERR | POLLHUP)) != 0;
}

Outcome invoke_command(Context& context, const Parsed& parsed) {
  if (auto valid = check_combination(*parsed.command, parsed.arguments); !valid)
    return Fail(valid.error());
  try {
    return parsed.command->run(context, parsed.arguments);
  } catch (const InputError& error) {
    if (error.error_number == EINTR) return Fail(Error{Errc::kCancelled, "interrupted", ""});
    return Fail(Error{Errc::kFile,
                      std::string("standard input: ") + io::errno_text(error.error_number),
                      "provide a readable file or pipe"});
  }
}

}  // namespace

int run(Context& context, const std::vector<std::string>& args) {
  if (args.empty()) {
    context.err << overview();
    return exit_code(Errc::kUsage);
  }
  const auto parsed = parse(args);
  if (!parsed) return fail(context, parsed.error(), wants_json(args));
  if (parsed->help || parsed->command == nullptr) {
    if (parsed->command == nullptr && !parsed->help)
      return fail(context, {Errc::kUsage, "no command given", "ginnel help"},
                  parsed->arguments.json);
    context.out << (parsed->command == nullptr ? overview() : command_help(*parsed->command));
    return finish_command(context, nullptr, *parsed, 0);
  }
  const auto outcome = invoke_command(context, *parsed);
  if (!outcome && outcome.error().code == Errc::kCancelled && has_no_reader(context))
    return kExitBrokenPipe;
  if (!outcome) {
    Error error = explain_no_daemon(outcome.error(), context, parsed->arguments);
    error = suggest_other_network(std::move(error), context, parsed->arguments);
    return fail(context, with_command_context(error, *parsed), parsed->arguments.json);
  }
  return finish_command(context, parsed->command, *parsed, *outcome);
}

}  // namespace ginnel::cli

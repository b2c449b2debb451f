// Looks up the table of problems, which is in problems.cc.
//
// The build derives the table's constants, such as HealthCode::kDisk and hints::kListHubs, and puts
// them into "base/problem_ids.h". Include that file only from source files, so that a new entry
// recompiles only the modules that report problems.
#pragma once
#include <ginnel/error.h>

#include <compare>
#include <optional>

namespace ginnel {

// --- Codes

// The codes of problems that no call returns.
enum class HealthCode : std::uint8_t;

enum class Severity : std::uint8_t { kOk, kWarning, kError };
std::string_view severity_name(Severity severity);

// Identifies a health problem, a check of `doctor` or a notice. It is an Errc, a HealthCode, or
// empty. It holds the name, because a hub also passes on the codes of nodes with a later release.
class ProblemCode {
 public:
  ProblemCode() = default;
  ProblemCode(Errc code) : name_(code_name(code)) {}
  ProblemCode(HealthCode code);
  // For input. The name need not be in the table.
  explicit ProblemCode(std::string_view name) : name_(name) {}

  // Such as "E_DISK".
  const std::string& name() const { return name_; }
  bool empty() const { return name_.empty(); }
  std::optional<Errc> errc() const;
  // That of a problem with this code, unless its reporter chooses another.
  Severity severity() const;
  // For `ginnel help CODE`. Empty for an unknown code, and for some in hub_errors.h.
  std::string_view explanation() const;

  static void layout(auto& codec, auto& x) { codec(x.name_); }
  friend auto operator<=>(const ProblemCode&, const ProblemCode&) = default;

 private:
  std::string name_;
};

// In the order of the table.
std::vector<std::string_view> problem_code_names();

// --- Hints
//
// A hint is advice whose wording depends on the reader. An Error or a Notice carries it as a Remedy
// with arguments, and each edge puts it into words. The hints on which a program can act are the
// enumerators in ginnel/remedy.h, and the others are internal. The name and the wordings are "" for
// Remedy::kNone and for a hint of a later release.

// Like remedy_name(), but also for internal hints, which the local API carries by name.
std::string_view hint_name(Remedy hint);
// Returns Remedy::kNone for an unknown name.
Remedy hint_from_name(std::string_view name);

// The wording for the `ginnel` command, and for the daemon's local API, log and web UI.
std::string command_hint(Remedy hint, const std::vector<std::string>& arguments = {});
// Returns the error's own hint if it has one, because a command may know better than the node.
std::string command_hint(const Error& error);
// Returns `text`, followed by the hint if there is one.
std::string with_command_hint(const std::string& text, Remedy hint,
                              const std::vector<std::string>& arguments = {});

// The wording for programs, which names the library's calls and options.
std::string library_hint(Remedy hint, const std::vector<std::string>& arguments);
// Returns the error as a program gets it: with the library's wording, and only a public remedy.
Error with_library_hint(Error error);
// Clears both unless the remedy is public.
void hide_internal_hint(Remedy& remedy, std::vector<std::string>& arguments);

// A hub must join again as a hub. If the error's hint is to join again, this adds the role to it.
void adapt_remedy_for_hub(Error& error);

}  // namespace ginnel

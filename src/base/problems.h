// Looks up the table of problems, which is in problems.cc.
//
// A hint is advice whose wording depends on the reader. An Error or a Notice carries it as a Remedy
// with arguments, and each edge puts it into words. The hints on which a program can act are the
// enumerators in ginnel/remedy.h. The others, such as hints::kListHubs, are internal.
//
// The build derives their constants from the table, in "base/problem_ids.h". Include that file only
// from source files, so that a new entry recompiles little.
#pragma once
#include <ginnel/error.h>

namespace ginnel {

// --- Hints. Each function returns "" for Remedy::kNone and for a hint of a later release.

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

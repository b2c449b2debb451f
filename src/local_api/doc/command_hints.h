// Puts remedies into words for those who operate a node with the `ginnel` command: in its output,
// and in the daemon's local API, log, health list and web UI.
#pragma once
#include <ginnel/error.h>

namespace ginnel::doc {

// Returns "" for Remedy::kNone and for an unknown remedy.
std::string command_hint(Remedy remedy, const std::vector<std::string>& arguments = {});
// Returns the error's own hint if it has one, because a command may know better than the node.
std::string command_hint(const Error& error);
// Returns `text`, followed by the remedy if there is one.
std::string with_command_hint(const std::string& text, Remedy remedy,
                              const std::vector<std::string>& arguments = {});

}  // namespace ginnel::doc

// What the edges share to transport a remedy and to put it into words. The wordings are in
// api/library_hints.cc and local_api/doc/command_hints.cc.
#pragma once
#include <ginnel/error.h>

#include <span>

namespace ginnel {

// Every remedy has a smaller number.
inline constexpr std::uint16_t kRemedyNumberLimit = 1000;

// Returns Remedy::kNone for an unknown name, which may come from a later release.
Remedy remedy_from_name(std::string_view name);

// Replaces each {0} to {9} in `wording` with that argument, or with "?" if it is missing.
// `wording` must have no other braces.
std::string fill_in(std::string_view wording, std::span<const std::string> arguments);

}  // namespace ginnel

// Puts remedies into words for programs, by naming the library's calls and options.
#pragma once
#include <ginnel/error.h>

namespace ginnel::api {

// Returns "" for Remedy::kNone and for an unknown remedy.
std::string library_hint(Remedy remedy, const std::vector<std::string>& arguments);
// Words the error's remedy, or returns its hint if it has none.
std::string library_hint(const Error& error);
Error with_library_hint(Error error);

}  // namespace ginnel::api

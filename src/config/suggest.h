// "Did you mean" suggestions.
#pragma once
#include <span>
#include <string>
#include <string_view>

namespace ginnel::config {

// Counts insertions, deletions, substitutions and adjacent transpositions.
std::size_t edit_distance(std::string_view a, std::string_view b);

// Returns the closest candidate within an edit distance of a third of the word's length (at least
// 1), or else the only one that starts with `word`. Returns an empty string if there is none.
std::string_view closest_match(std::string_view word, std::span<const std::string_view> candidates);

}  // namespace ginnel::config

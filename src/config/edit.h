// Edits TOML text in place, preserving formatting and comments.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "config/config.h"

namespace ginnel::config {

// Sets `path` ("section.key") to a single-line TOML `literal` and returns the new text. Returns
// nullopt if the text is invalid or cannot be edited, such as an inline table without the key.
std::optional<std::string> set_key(std::string_view text, std::string_view path,
                                   std::string_view literal);

// Removes the lines of `path`, if any, but never its section. Returns nullopt if the text is
// invalid or those lines also hold other keys.
std::optional<std::string> unset_key(std::string_view text, std::string_view path);

}  // namespace ginnel::config

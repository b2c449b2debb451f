// Formats the effective configuration as valid ginnel.toml.
#pragma once
#include <span>
#include <string>

#include "config/load.h"

namespace ginnel::config {

// Shown in place of a secret value.
inline constexpr std::string_view kHidden = "(hidden)";

struct ShowOptions {
  bool origin = false;  // add "# file:12" to each line
};
std::string show(std::span<const Setting> settings, const ShowOptions& options);

// Formats a value for `config get`: strings unquoted, one list item per line.
std::string plain_value(const Setting& setting);

}  // namespace ginnel::config

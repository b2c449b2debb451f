// Formats a command's help within 80 columns: summary, examples, flags and exit codes.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "cli/command.h"

namespace ginnel::cli {

std::string command_help(const Command& command);
// Shared with the man page generator.
std::span<const Flag> common_flags();
std::vector<std::pair<int, std::string_view>> exit_codes(const Command& command);
// The one-screen output of `ginnel --help`: everyday commands, then the rest by group.
std::string overview();
// Help for a command, command group, error code, configuration key or topic. Returns nullopt if
// unknown.
std::optional<std::string> help_on(std::string_view topic);
// Explains an error code and its remedy. Empty if unknown.
std::string error_help(std::string_view code);
// Path reason codes such as "R_PATH_DIED". Covered by error_help().
std::vector<std::string_view> reason_codes();
// Every error, check and reason code.
std::vector<std::string_view> documented_codes();
// Topic names such as "exit-codes", and their text (empty if unknown).
std::span<const std::string_view> topics();
std::string topic_help(std::string_view topic);
// Help for all of ginnel.toml, or for one key (empty if unknown).
std::string config_help();
std::string key_help(std::string_view path);
// The closest match known to help_on(), or an empty string.
std::string nearest_topic(std::string_view topic);

// Word-wraps to 80 columns, prefixing each line with `indent`.
std::string wrapped(std::string_view text, std::string_view indent);

}  // namespace ginnel::cli

// Parses ginnel.toml into a Config, collecting all problems. Performs no I/O.
//
// Precedence, highest first: flag, environment, file, network, default. load() applies the file and
// defaults, and apply_environment() the environment.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "config/problem.h"
#include "config/toml_file.h"

namespace ginnel::config {

// The effective value of a key and its origin.
struct Setting {
  std::string path;    // "network.cidr"
  std::string toml;    // empty if determined at run time
  std::string origin;  // "file:12", "environment GINNEL_LOG" or "default"
};

struct LoadedConfig {
  Config config;                  // only keys without a problem are set
  std::vector<Setting> settings;  // every key of the schema, then the keys of [[wireguard.peer]]
  std::vector<Problem> problems;  // in file order; empty if valid
};
LoadedConfig load(std::string_view text);

// Applies GINNEL_LOG to log.level, using `get` as getenv. Returns an error message, and changes
// nothing, if the value is invalid.
std::optional<std::string> apply_environment(LoadedConfig& loaded,
                                             const std::function<const char*(const char*)>& get);

// Converts a command-line value to a TOML literal for `path`. Accepts TOML, unquoted strings and
// comma-separated lists. Fails if the key is unknown or the value invalid.
Result<std::string, Problem> literal_for(std::string_view path, std::string_view value);

// Returns an "unknown key" problem that suggests the closest match.
Problem unknown_key(std::string_view path, Position at);

}  // namespace ginnel::config

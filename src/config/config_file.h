// File I/O for ginnel.toml and the secret files it references.
#pragma once
#include <filesystem>
#include <functional>

#include "config/load.h"
#include "proto/wire/shared_secret.h"

namespace ginnel::config {

using GetEnvironment = std::function<const char*(const char*)>;

struct ConfigFile {
  std::filesystem::path path;
  LoadedConfig loaded;
};

// Errors: kFile (including a missing file), kPermission.
Result<std::string, Error> read_config_text(const std::filesystem::path& path);
// Replaces the file, preserving its owner and mode (0600 if new). Errors: kFile, kPermission.
Result<void, Error> write_config_text(const std::filesystem::path& path, std::string_view text);

// Parses the file and applies environment overrides. Problems in the file are returned in `loaded`.
// Errors: those of read_config_text, kConfigValue (invalid environment variable).
Result<ConfigFile, Error> read_config_file(const std::filesystem::path& path,
                                           const GetEnvironment& get_environment);

// The same for the text of a file that need not exist.
Result<ConfigFile, Error> parse_config_file(const std::filesystem::path& path,
                                            const std::string& text,
                                            const GetEnvironment& get_environment);

// Like read_config_file, but fails if the file has problems, listing one per line.
Result<ConfigFile, Error> load_valid_config(const std::filesystem::path& path,
                                            const GetEnvironment& get_environment);

// Resolves `name` relative to the directory of ginnel.toml.
std::filesystem::path resolve_config_path(const ConfigFile& file, std::string_view name);

// Checks that each file that the configuration names is readable, private and valid.
// Errors: kConfigValue, kFile, kPermission, kKeyFileMode, kKeyUnreadable, kSecretWeak.
Result<void, Error> check_secret_files(const ConfigFile& file);
// A byte order mark would silently select another network. A node that already has an identity may
// depend on it, so this is only for a new one.
Result<void, Error> check_new_secret(const ConfigFile& file);
// Reads a one-line base64 key. Errors: see check_secret_files.
Result<crypto::PresharedKey, Error> read_preshared_key(const std::filesystem::path& path);
// Derives the keys from network.secret_file, if set. Takes 0.15 s and 64 MiB. Errors: those
// of check_secret_files, kInternal (out of memory).
Result<std::optional<wire::SharedSecretKeys>, Error> read_secret_network(const ConfigFile& file);

}  // namespace ginnel::config

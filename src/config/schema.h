// The schema of ginnel.toml: each key's type, default and setter. Shared by the `config` commands
// and the daemon.
#pragma once
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "config/config.h"
#include "config/toml_file.h"

namespace ginnel::config {

enum class KeyType : std::uint8_t {
  kString,
  kStringList,
  kBoolean,
  kInteger,
  kStringOrInteger,
  kStringOrList,
  kListen
};

struct Key {
  std::string_view path;  // "network.cidr"
  KeyType key_type;
  std::string default_value;  // as TOML, for display; empty if none
  // Sets the field from a value of the right type, or returns an error message.
  std::function<std::optional<std::string>(Config&, const Value&)> assign;
};
std::span<const Key> keys();
const Key* find_key(std::string_view path);
std::span<const std::string_view> key_paths();
std::span<const std::string_view> section_names();  // "node", "network", …

// The keys of one [[wireguard.peer]]. `assign` sets the fields of the last element of
// Config::wireguard_peers.
std::span<const Key> wireguard_peer_keys();

// Returns true if the key's name suggests a secret. Such values are never displayed.
bool is_secret(std::string_view path);

// On a mismatch, describes the expected type, such as "a list of strings".
std::optional<std::string_view> type_mismatch(KeyType key_type, const Value& value);

}  // namespace ginnel::config

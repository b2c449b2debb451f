#include "config/load.h"

#include <algorithm>
#include <array>
#include <map>

#include "config/rules.h"
#include "config/schema.h"
#include "config/suggest.h"

namespace ginnel::config {
namespace {

std::string describe_key(std::string_view path) {
  const auto dot = path.rfind('.');
  const std::string name(path.substr(dot + 1));
  if (dot == std::string_view::npos) return "\"" + name + "\"";
  return "\"" + name + "\" in [" + std::string(path.substr(0, dot)) + "]";
}

// Suggests a similar key in the same section, or else the same key in another section.
std::string suggest(std::string_view path, std::span<const std::string_view> known) {
  const auto dot = path.rfind('.');
  const std::string_view section = path.substr(0, dot);
  const std::string_view name = path.substr(dot + 1);
  std::vector<std::string_view> siblings;
  for (const std::string_view other : known) {
    const auto split = other.rfind('.');
    if (other.substr(0, split) == section) siblings.push_back(other.substr(split + 1));
  }
  if (const auto match = closest_match(name, siblings); !match.empty()) return std::string(match);
  for (const std::string_view other : known) {
    if (other.substr(other.rfind('.') + 1) == name) return std::string(other);
  }
  return "";
}

std::string value_for_message(std::string_view path, const Value& value) {
  if (is_secret(path) || value.type == ValueType::kTable) return "";
  std::string text = to_toml(value);
  constexpr std::size_t kShownMax = 60;  // a longer value would hide the message
  return text.size() <= kShownMax ? " " + text : "";
}

class Loader {
 public:
  LoadedConfig run(const Value& root) {
    for (const Field& field : root.fields) read_top(field);
    reject_peer_relay_rate_on_hub();
    reject_override_without_rules();
    list_settings();
    return std::move(out_);
  }

 private:
  void read_top(const Field& field) {
    if (field.key == "wireguard") return read_wireguard(field);
    if (field.key == "allow") return read_allow(field);
    const auto sections = section_names();
    if (std::ranges::find(sections, field.key) == sections.end()) {
      return report(field.at, Errc::kConfigKey,
                    (field.value.type == ValueType::kTable ? "unknown section [" : "unknown key ") +
                        field.key + (field.value.type == ValueType::kTable ? "]" : ""),
                    suggest_top(field));
    }
    if (field.value.type != ValueType::kTable) {
      return report(
          field.value.begin, Errc::kConfigValue,
          field.key + " must be a section, not " + std::string(type_name(field.value.type)));
    }
    if (field.key == "hub") out_.config.hub = Config::Hub{};
    for (const Field& inner : field.value.fields) read_key(field.key + "." + inner.key, inner);
  }

  static std::string suggest_top(const Field& field) {
    std::vector<std::string_view> known(section_names().begin(), section_names().end());
    for (const std::string_view other : {"wireguard", "link"}) known.push_back(other);
    if (const auto match = closest_match(field.key, known); !match.empty())
      return std::string(match);
    for (const std::string_view path : key_paths()) {  // the key may be missing its section
      if (path.substr(path.rfind('.') + 1) == field.key) return std::string(path);
    }
    return "";
  }

  void read_key(const std::string& path, const Field& field) {
    const Key* key = find_key(path);
    if (key == nullptr) return out_.problems.push_back(unknown_key(path, field.at));
    if (assign_key(*key, field.value)) explicit_keys_[path] = &field;
  }

  bool assign_key(const Key& key, const Value& value) {
    const std::string path(key.path);
    if (const auto expected = type_mismatch(key.key_type, value)) {
      report(value.begin, Errc::kConfigValue,
             path + " must be " + std::string(*expected) + ", not " +
                 (value.type == ValueType::kList ? "an incompatible list"
                                                 : std::string(type_name(value.type))));
      return false;
    }
    if (const auto error = key.assign(out_.config, value)) {
      report(value.begin, Errc::kConfigValue, path + value_for_message(path, value) + " " + *error,
             suggest_choice(*error, value));
      return false;
    }
    return true;
  }

  // Extracts the choices from a "must be one of" message and returns the closest.
  static std::string suggest_choice(std::string_view error, const Value& value) {
    if (!error.starts_with("must be one of ") || value.text.empty()) return "";
    std::vector<std::string_view> choices;
    for (std::size_t at = error.find('"'); at != std::string_view::npos;) {
      const std::size_t end = error.find('"', at + 1);
      choices.push_back(error.substr(at + 1, end - at - 1));
      at = error.find('"', end + 1);
    }
    return std::string(closest_match(value.text, choices));
  }

  void read_allow(const Field& allow) {
    out_.config.allow = read_rules(allow, acl::RuleSource::kLocal, out_.problems);
    for (std::size_t i = 0; i < out_.config.allow.size(); ++i) {
      for (const Field& field : allow.value.items[i].fields) {
        rule_settings_.push_back({"allow[" + std::to_string(i) + "]." + field.key,
                                  to_toml(field.value), origin_of(field)});
      }
    }
  }

  void read_wireguard(const Field& section) {
    if (section.value.type != ValueType::kTable) {
      return report(section.at, Errc::kConfigValue,
                    "wireguard must be written as [[wireguard.peer]] sections");
    }
    for (const Field& field : section.value.fields) {
      const bool tables = field.value.type == ValueType::kList &&
                          std::ranges::all_of(field.value.items, [](const Value& v) {
                            return v.type == ValueType::kTable;
                          });
      if (field.key != "peer") {
        report(field.at, Errc::kConfigKey, "unknown key " + describe_key("wireguard." + field.key),
               std::string(closest_match(field.key, std::array<std::string_view, 1>{"peer"})));
      } else if (!tables) {
        report(field.at, Errc::kConfigValue,
               "wireguard.peer must be written as [[wireguard.peer]] sections");
      } else {
        for (const Value& peer : field.value.items) read_peer(peer);
      }
    }
  }

  void read_peer(const Value& peer) {
    out_.config.wireguard_peers.emplace_back();
    const std::size_t before = out_.problems.size();
    for (const Field& field : peer.fields) read_peer_key(field);
    for (const std::string_view name : {"name", "public_key", "allowed_ips"}) {
      if (peer.find(name) != nullptr) continue;
      report(peer.begin, Errc::kConfigValue,
             "this [[wireguard.peer]] is missing " + std::string(name));
    }
    if (out_.problems.size() == before) reject_duplicate_peer(peer.begin);
    if (out_.problems.size() > before) out_.config.wireguard_peers.pop_back();
  }

  // Compares the last peer with those before it.
  void reject_duplicate_peer(Position at) {
    const auto& peers = out_.config.wireguard_peers;
    const WireguardPeer& last = peers.back();
    const auto report_duplicate = [&](const std::string& attribute) {
      report(at, Errc::kConfigValue,
             "this [[wireguard.peer]] duplicates " + attribute + " of an earlier one");
    };
    for (std::size_t i = 0; i + 1 < peers.size(); ++i) {
      if (peers[i].name == last.name) report_duplicate("the name");
      if (peers[i].public_key == last.public_key) report_duplicate("the public_key");
      for (const Prefix& prefix : last.allowed_ips) {
        if (std::ranges::count(peers[i].allowed_ips, prefix) > 0) report_duplicate(prefix.text());
      }
    }
  }

  void read_peer_key(const Field& field) {
    const std::string path = "wireguard.peer." + field.key;
    const auto known = wireguard_peer_keys();
    const auto key = std::ranges::find(known, path, &Key::path);
    if (key != known.end()) {
      if (!assign_key(*key, field.value)) return;
      const std::string index = std::to_string(out_.config.wireguard_peers.size() - 1);
      peer_settings_.push_back(
          {"wireguard.peer[" + index + "]." + field.key, to_toml(field.value), origin_of(field)});
      return;
    }
    std::vector<std::string_view> paths;
    for (const Key& k : known) paths.push_back(k.path);
    report(field.at, Errc::kConfigKey, "unknown key " + describe_key(path), suggest(path, paths));
  }

  // Ignoring the key would leave a metered hub unlimited.
  void reject_peer_relay_rate_on_hub() {
    const auto key = explicit_keys_.find("relay.rate");
    if (!out_.config.hub || key == explicit_keys_.end()) return;
    report(key->second->at, Errc::kConfigKey, "relay.rate does not apply to a hub",
           "hub.relay_rate");
  }

  // The only policy that the node has may be the unreadable one, and no rules would allow
  // everything.
  void reject_override_without_rules() {
    if (out_.config.network.ignore_unreadable.empty() || !out_.config.allow.empty()) return;
    report(explicit_keys_.at("network.ignore_unreadable")->at, Errc::kConfigValue,
           "network.ignore_unreadable needs [[allow]] rules in this file that say who gets access");
  }

  void list_settings() {
    for (const Key& key : keys()) {
      const std::string path(key.path);
      if (out_.config.hub ? path == "relay.rate" : path.starts_with("hub.")) continue;
      const auto it = explicit_keys_.find(path);
      if (it == explicit_keys_.end()) {
        out_.settings.push_back({path, key.default_value, "default"});
      } else {
        out_.settings.push_back({path, to_toml(it->second->value), origin_of(*it->second)});
      }
    }
    std::ranges::move(rule_settings_, std::back_inserter(out_.settings));
    std::ranges::move(peer_settings_, std::back_inserter(out_.settings));
  }

  static std::string origin_of(const Field& field) {
    return "file:" + std::to_string(field.at.line);
  }

  void report(Position at, Errc code, std::string text, std::string suggestion = "") {
    out_.problems.push_back({at, code, std::move(text), std::move(suggestion)});
  }

  LoadedConfig out_;
  std::map<std::string, const Field*, std::less<>> explicit_keys_;
  std::vector<Setting> rule_settings_;
  std::vector<Setting> peer_settings_;
};

// Returns nullopt if `value` is not a TOML literal.
std::optional<Value> as_literal(std::string_view value) {
  const auto parsed = parse_toml("x = " + std::string(value) + "\n");
  if (!parsed || parsed->fields.size() != 1) return std::nullopt;
  return parsed->fields[0].value;
}

Value as_string(std::string_view text) { return {.text = std::string(text)}; }

Value as_string_list(std::string_view text) {
  Value out{.type = ValueType::kList};
  while (!text.empty()) {
    const auto comma = std::min(text.find(','), text.size());
    out.items.push_back(as_string(text.substr(0, comma)));
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return out;
}

// Returns the first of the TOML `literals` that is valid for `key`.
std::optional<std::string> first_valid(const Key& key,
                                       std::initializer_list<const char*> literals) {
  for (const char* literal : literals) {
    const Value value = *as_literal(literal);
    Config scratch;
    scratch.hub = Config::Hub{};
    if (!type_mismatch(key.key_type, value) && !key.assign(scratch, value)) return literal;
  }
  return std::nullopt;
}

// Translates any common spelling of "on" or "off" to the one that `key` uses, if it is a switch.
std::optional<std::string> switch_literal(const Key& key, std::string_view text) {
  const bool is_free_text = first_valid(key, {R"("false")"}).has_value();
  auto off = first_valid(key, {"false", R"("no")", R"("off")"});
  if (is_free_text || !off) return std::nullopt;
  if (text == "false" || text == "no" || text == "off") return off;
  if (text != "true" && text != "yes" && text != "on") return std::nullopt;
  return first_valid(key, {"true", R"("yes")", R"("on")", R"("auto")"});
}

}  // namespace

LoadedConfig load(std::string_view text) {
  const auto root = parse_toml(text);
  if (root) return Loader().run(*root);
  LoadedConfig out;
  out.problems.push_back(root.error());
  return out;
}

std::optional<std::string> apply_environment(LoadedConfig& loaded,
                                             const std::function<const char*(const char*)>& get) {
  const char* level = get("GINNEL_LOG");
  if (level == nullptr || *level == '\0') return std::nullopt;
  const Value value{.text = level};
  if (const auto error = find_key("log.level")->assign(loaded.config, value))
    return "GINNEL_LOG " + *error;
  for (Setting& setting : loaded.settings) {
    if (setting.path != "log.level") continue;
    setting.toml = to_toml(value);
    setting.origin = "environment GINNEL_LOG";
  }
  return std::nullopt;
}

Problem unknown_key(std::string_view path, Position at) {
  return {at, Errc::kConfigKey, "unknown key " + describe_key(path), suggest(path, key_paths())};
}

Result<std::string, Problem> literal_for(std::string_view path, std::string_view text) {
  const Key* key = find_key(path);
  auto literal = as_literal(text);
  if (key == nullptr) return Fail(unknown_key(path, {}));
  if (auto translated = switch_literal(*key, text)) return *std::move(translated);
  if (!literal || type_mismatch(key->key_type, *literal)) {
    const bool list = key->key_type == KeyType::kStringList;
    const bool is_string = key->key_type == KeyType::kString ||
                           key->key_type == KeyType::kStringOrInteger ||
                           key->key_type == KeyType::kListen;
    if (list) literal = as_string_list(text);
    if (is_string) literal = as_string(text);
    if (key->key_type == KeyType::kStringOrList)
      literal = text.find(',') == text.npos ? as_string(text) : as_string_list(text);
  }
  const auto invalid = [&](const std::string& reason) {
    return Fail(Problem{.text = std::string(path) + reason});
  };
  if (!literal || type_mismatch(key->key_type, *literal)) {
    const auto expected = type_mismatch(key->key_type, as_string(text));
    return invalid(" must be " + std::string(expected.value_or("a value")));
  }
  Config scratch;
  scratch.hub = Config::Hub{};
  if (const auto error = key->assign(scratch, *literal))
    return invalid(value_for_message(path, *literal) + " " + *error);
  return to_toml(*literal);
}

}  // namespace ginnel::config

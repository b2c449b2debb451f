#include "daemon/dns/settings_file.h"

#include "runtime/config/toml_file.h"

namespace ginnel::daemon {
namespace {

using config::ValueType;

bool read_value(const config::Value& value, std::string& target) {
  target = wire::canonical_dns_name(value.text);
  return value.type == ValueType::kString;
}

bool read_value(const config::Value& value, Address& address) {
  const auto parsed = Address::parse(value.text);
  address = parsed.value_or(Address());
  return parsed.has_value();
}

bool read_value(const config::Value& value, Endpoint& resolver) {
  const auto parsed = Endpoint::parse(value.text);
  resolver = parsed.value_or(Endpoint{{}, kDnsPort});
  return parsed || read_value(value, resolver.address);
}

template <class T>
bool read_value(const config::Value& value, std::vector<T>& list) {
  if (value.type != ValueType::kList) return read_value(value, list.emplace_back());
  for (const config::Value& item : value.items) {
    if (!read_value(item, list.emplace_back())) return false;
  }
  return true;
}

template <class T>
void read_section(const config::Field& section, const std::string& expected,
                  wire::DnsSettings::ByName<T>& table, std::vector<config::Problem>& problems) {
  const auto report = [&](const config::Field& field, const std::string& text) {
    problems.push_back({field.at, Errc::kConfigValue, field.key + ": " + text, ""});
  };
  if (section.value.type != ValueType::kTable) report(section, "expected [" + section.key + "]");
  for (const config::Field& field : section.value.fields) {
    const auto [entry, is_new] = table.try_emplace(wire::canonical_dns_name(field.key));
    if (field.value.type == ValueType::kTable) {
      report(field, "a name with dots needs quotes");
    } else if (!is_new) {
      report(field, "defined twice");
    } else if (!read_value(field.value, entry->second)) {
      report(field, "expected " + expected);
    }
  }
}

}  // namespace

Result<wire::DnsSettings, std::vector<config::Problem>> load_dns_settings(std::string_view toml) {
  const auto root = config::parse_toml(toml);
  if (!root) return Fail(std::vector{root.error()});
  wire::DnsSettings out;
  std::vector<config::Problem> problems;
  for (const config::Field& section : root->fields) {
    if (section.key == "records") {
      read_section(section, "one or more IP addresses", out.records, problems);
    } else if (section.key == "aliases") {
      read_section(section, "a name", out.aliases, problems);
    } else if (section.key == "split") {
      read_section(section, "one or more resolvers as IP or IP:PORT", out.split, problems);
    } else {
      problems.push_back({section.at, Errc::kConfigKey,
                          section.key + ": expected [records], [aliases] or [split]", ""});
    }
  }
  if (!problems.empty()) return Fail(std::move(problems));
  return out;
}

}  // namespace ginnel::daemon

#include "config/policy_dns.h"

namespace ginnel::config {
namespace {

bool read_dns_value(const Value& value, std::string& target) {
  target = wire::is_tag_target(value.text) ? value.text : wire::canonical_dns_name(value.text);
  return value.type == ValueType::kString;
}

bool read_dns_value(const Value& value, Address& address) {
  const auto parsed = Address::parse(value.text);
  address = parsed.value_or(Address());
  return parsed.has_value();
}

bool read_dns_value(const Value& value, Endpoint& resolver) {
  const auto parsed = Endpoint::parse(value.text);
  resolver = parsed.value_or(Endpoint{{}, kDnsPort});
  return parsed || read_dns_value(value, resolver.address);
}

template <class T>
bool read_dns_value(const Value& value, std::vector<T>& list) {
  if (value.type != ValueType::kList) return read_dns_value(value, list.emplace_back());
  for (const Value& item : value.items) {
    if (!read_dns_value(item, list.emplace_back())) return false;
  }
  return true;
}

template <class T>
void read_dns_table(const Field& section, const std::string& expected,
                    wire::DnsSettings::ByName<T>& table, std::vector<Problem>& problems) {
  const auto report = [&](const Field& field, const std::string& text) {
    problems.push_back({field.at, Errc::kConfigValue, field.key + ": " + text, ""});
  };
  if (section.value.type != ValueType::kTable)
    report(section, "expected [dns." + section.key + "]");
  for (const Field& field : section.value.fields) {
    const auto [entry, is_new] = table.try_emplace(wire::canonical_dns_name(field.key));
    if (field.value.type == ValueType::kTable) {
      report(field, "a name with dots needs quotes");
    } else if (!is_new) {
      report(field, "defined twice");
    } else if (!read_dns_value(field.value, entry->second)) {
      report(field, "expected " + expected);
    }
  }
}

}  // namespace

wire::DnsSettings read_dns_settings(const Field& dns, std::vector<Problem>& problems) {
  const std::string expected = "expected [dns.records], [dns.aliases] or [dns.split]";
  if (dns.value.type != ValueType::kTable)
    problems.push_back({dns.at, Errc::kConfigValue, expected, ""});
  wire::DnsSettings out;
  for (const Field& section : dns.value.fields) {
    if (section.key == "records") {
      read_dns_table(section, "one or more IP addresses", out.records, problems);
    } else if (section.key == "aliases") {
      read_dns_table(section, "a name or a tag", out.aliases, problems);
    } else if (section.key == "split") {
      read_dns_table(section, "one or more resolvers as IP or IP:PORT", out.split, problems);
    } else {
      problems.push_back({section.at, Errc::kConfigKey, section.key + ": " + expected, ""});
    }
  }
  return out;
}

}  // namespace ginnel::config

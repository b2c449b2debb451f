#include "proto/wire/dns_settings.h"

#include <algorithm>
#include <set>

#include "base/internet.h"
#include "base/route_rule.h"
#include "crypto/sign.h"
#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

constexpr std::size_t kDnsNameBytesMax = 253;  // RFC 1035 section 2.3.4

void write_dns(Writer& w, const std::string& name) { write_text8(w, name); }
void write_dns(Writer& w, const Address& address) { w.put(bytes_of(address.bytes)); }
void write_dns(Writer& w, const Endpoint& endpoint) { write_endpoint(w, endpoint); }

template <class T>
void write_dns(Writer& w, const std::vector<T>& list) {
  w.u8(static_cast<std::uint8_t>(list.size()));
  for (const T& item : list) write_dns(w, item);
}

template <class T>
void write_dns(Writer& w, const DnsSettings::ByName<T>& table) {
  w.u16le(static_cast<std::uint16_t>(table.size()));
  for (const auto& [name, value] : table) {
    write_dns(w, name);
    write_dns(w, value);
  }
}

void write_dns(Writer& w, const DnsSettings& settings) {
  write_dns(w, settings.records);
  write_dns(w, settings.aliases);
  write_dns(w, settings.split);
}

void read_dns(Reader& r, std::string& name) { name = as_string_view(read_text8(r)); }
void read_dns(Reader& r, Address& address) { address = Address::from_wire(r.take(16)); }
void read_dns(Reader& r, Endpoint& endpoint) { endpoint = read_endpoint(r); }

template <class T>
void read_dns(Reader& r, std::vector<T>& list) {
  list.resize(r.u8());
  for (T& item : list) read_dns(r, item);
}

// Requires ascending order, because signatures are verified over the re-encoded bytes.
template <class T>
bool read_dns_table(Reader& r, DnsSettings::ByName<T>& table) {
  for (std::size_t count = r.u16le(); count > 0 && r.ok(); --count) {
    std::string name;
    read_dns(r, name);
    if (!table.empty() && name <= table.rbegin()->first) return false;
    read_dns(r, table[name]);
  }
  return r.ok();
}

bool has_valid_labels(std::string_view name) {
  for (; is_absolute_name(name); name.remove_prefix(name.find('.') + 1)) {
    if (!is_valid_name(name.substr(0, name.find('.')))) return false;
  }
  // An all-numeric suffix would make the name look like an address (RFC 3696 section 2).
  return is_valid_name(name) && name.find_first_not_of("0123456789") != name.npos;
}

std::string dns_name_problem(const std::string& name) {
  const std::string_view labels = is_wildcard(name) ? parent_domain(name) : std::string_view(name);
  if (labels.find('*') != labels.npos) return "write a wildcard as *.DOMAIN";
  if (name.size() > kDnsNameBytesMax || !has_valid_labels(labels)) return "not a valid host name";
  if (is_in_domain(name, "localhost")) return "localhost is reserved";
  // "app" is relative to the network's domain, but "*.app" would capture a top-level domain.
  if (is_wildcard(name) && !is_absolute_name(labels))
    return "a wildcard needs a full domain, as in *.apps.example.com";
  // This also protects the names of other networks on the same host.
  if (is_in_domain(name, "ginnel.internal"))
    return "write names in the network's domain without that domain";
  return "";
}

template <class T>
std::string dns_list_problem(const std::vector<T>& list, std::size_t size_max) {
  if (!list.empty() && list.size() <= size_max &&
      std::set<T>(list.begin(), list.end()).size() == list.size())
    return "";
  return "expected 1 to " + std::to_string(size_max) + " distinct addresses";
}

std::string dns_value_problem(const DnsSettings&, const std::vector<Address>& addresses) {
  return dns_list_problem(addresses, DnsSettings::kAddressesMax);
}

std::string dns_value_problem(const DnsSettings& settings, const std::string& target) {
  if (is_tag_target(target))
    return is_selector(target) && target.size() <= UINT8_MAX ? "" : "write a tag as KEY=VALUE";
  if (is_wildcard(target)) return "the target cannot be a wildcard";
  if (settings.records.contains(target)) return "";
  if (is_valid_name(target) && !settings.aliases.contains(target)) return "";
  return "the target must be a member's short name, a record or a tag";
}

// Loopback and the nodes' own DNS port would send queries around in a loop.
std::string dns_value_problem(const DnsSettings&, const std::vector<Endpoint>& resolvers) {
  for (const Endpoint& resolver : resolvers) {
    const bool is_remote = resolver.address.is_private() || is_public(resolver.address);
    if (!is_remote || resolver.port == 0 || resolver.port == kOverlayDnsPort)
      return resolver.text() + " cannot be used as a resolver";
  }
  return dns_list_problem(resolvers, DnsSettings::kResolversMax);
}

template <class T>
std::string dns_table_problem(const DnsSettings& settings, const DnsSettings::ByName<T>& table) {
  for (const auto& [name, value] : table) {
    for (const std::string& text : {dns_name_problem(name), dns_value_problem(settings, value)}) {
      if (!text.empty()) return name + ": " + text;
    }
  }
  return "";
}

// RFC 4592 section 2.2: a name exists if it or a name below it has an entry. A split domain counts,
// like a delegation.
bool dns_name_exists(const DnsSettings& settings, std::string_view name) {
  const auto is_within = [&](const auto& entry) { return is_in_domain(entry.first, name); };
  return std::ranges::any_of(settings.records, is_within) ||
         std::ranges::any_of(settings.aliases, is_within) ||
         std::ranges::any_of(settings.split, is_within);
}

}  // namespace

std::string_view parent_domain(std::string_view name) {
  return is_absolute_name(name) ? name.substr(name.find('.') + 1) : std::string_view();
}

bool is_in_domain(std::string_view name, std::string_view domain) {
  if (!name.ends_with(domain)) return false;
  name.remove_suffix(domain.size());
  return name.empty() || name.ends_with('.');
}

std::string canonical_dns_name(std::string_view name) {
  if (name.ends_with('.')) name.remove_suffix(1);
  std::string out(name);
  for (char& c : out) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return out;
}

std::string DnsSettings::problem() const {
  for (const std::string& text :
       {dns_table_problem(*this, records), dns_table_problem(*this, aliases),
        dns_table_problem(*this, split)}) {
    if (!text.empty()) return text;
  }
  for (const auto& [domain, resolvers] : split) {
    if (is_wildcard(domain)) return domain + ": a split domain includes its subdomains without *";
  }
  std::size_t domains = split.size();
  for (const auto& [name, addresses] : records) domains += is_absolute_name(name);
  for (const auto& [name, target] : aliases) {
    if (records.contains(name)) return name + ": cannot be both a record and an alias";
    domains += is_absolute_name(name);
  }
  if (domains > kDomainsMax)
    return "more than " + std::to_string(kDomainsMax) + " split domains and names with dots";
  ByteVector buffer(kBytesMax);
  Writer w(buffer);
  write_dns(w, *this);
  return w.ok() ? "" : "larger than 32 KiB when encoded";
}

bool DnsSettings::has_wildcards() const {
  const auto has_one = [](const auto& table) {
    const auto first = table.lower_bound("*.");
    return first != table.end() && is_wildcard(first->first);
  };
  return has_one(records) || has_one(aliases);
}

std::string_view DnsSettings::service_tag(std::string_view name) const {
  const auto found = aliases.find(name);
  return found != aliases.end() && is_tag_target(found->second) ? std::string_view(found->second)
                                                                : "";
}

std::set<std::string> DnsSettings::service_tags() const {
  std::set<std::string> out;
  for (const auto& [name, target] : aliases) {
    if (is_tag_target(target)) out.insert(target);
  }
  return out;
}

// RFC 4592 section 3.3.1: only the wildcard below the closest encloser, which is the longest
// ancestor that exists, can answer. A wildcard makes its own parent exist, so that can only be the
// nearest one, and only if the next name on the way down does not exist.
std::string DnsSettings::wildcard_for(std::string_view name) const {
  if (!has_wildcards()) return "";
  for (; is_absolute_name(name); name = parent_domain(name)) {
    const std::string wildcard = "*." + std::string(parent_domain(name));
    if (records.contains(wildcard) || aliases.contains(wildcard))
      return dns_name_exists(*this, name) ? "" : wildcard;
  }
  return "";
}

Result<DnsSettings, Drop> parse_dns_settings(ConstBytes body) {
  if (body.size() > DnsSettings::kBytesMax) return Fail(Drop::kTooLong);
  Reader r(body);
  DnsSettings settings;
  if (!read_dns_table(r, settings.records) || !read_dns_table(r, settings.aliases) ||
      !read_dns_table(r, settings.split) || !settings.problem().empty())
    return parse_error(r);
  return finish(r, std::move(settings));
}

void encode(const DnsSettings& message, Writer& w) { write_dns(w, message); }

}  // namespace ginnel::wire

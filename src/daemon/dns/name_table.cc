#include "daemon/dns/name_table.h"

#include <algorithm>

#include "base/peer_spec.h"
#include "base/reserved_name.h"
#include "proto/wire/fields.h"

namespace ginnel::daemon {
namespace {

// The zones that exactly cover `range` (RFC 1035 section 3.5, RFC 3596 section 2.5). There are
// several if the prefix ends inside a label.
std::vector<std::string> reverse_zones(const Prefix& range) {
  const bool is_v4 = range.address.is_v4();
  const unsigned label_bits = is_v4 ? 8 : 4;
  const auto label = [&](unsigned bit, unsigned offset) {
    const unsigned byte = range.address.bytes[bit / 8];
    if (is_v4) return std::to_string(byte + offset) + ".";
    return std::string{"0123456789abcdef"[(bit % 8 == 0 ? byte / 16 : byte % 16) + offset], '.'};
  };
  std::string parent = is_v4 ? "in-addr.arpa" : "ip6.arpa";
  unsigned at = is_v4 ? 96 : 0;
  for (; at + label_bits < range.length; at += label_bits) parent = label(at, 0).append(parent);
  std::vector<std::string> out;
  for (unsigned i = 0; i < 1u << (at + label_bits - range.length); ++i)
    out.push_back(label(at, i) + parent);
  return out;
}

std::string reverse_name(const Address& address) {
  return reverse_zones(Prefix::host(address)).front();
}

// The inverse of reverse_name().
std::optional<Address> parse_reverse_name(const std::string& name) {
  const bool is_v4 = name.ends_with(".in-addr.arpa");
  std::string text;
  std::size_t begin = 0;
  for (int label = 0; label < (is_v4 ? 4 : 32); ++label) {
    const std::size_t end = name.find('.', begin);
    if (end == name.npos) return std::nullopt;
    if (label > 0 && (is_v4 || label % 4 == 0)) text.insert(0, is_v4 ? "." : ":");
    text.insert(0, name, begin, end - begin);
    begin = end + 1;
  }
  const auto address = Address::parse(text);
  return address && reverse_name(*address) == name ? address : std::nullopt;
}

using wire::parent_domain;

std::string check_name_in(std::string_view domain) { return "ginnel-check." + std::string(domain); }

}  // namespace

NameTable::NameTable(std::string_view network, Sources sources)
    : domain_(network_domain(network)), settings_(std::move(sources.settings)) {
  for (const std::string& name : sources.underlay_names)
    underlay_names_.insert(wire::canonical_dns_name(name));
  for (const std::string& name : underlay_names_) {
    settings_.records.erase(name);
    settings_.aliases.erase(name);
  }
  for (const Prefix& range : sources.overlay) {
    for (std::string& zone : reverse_zones(range)) reverse_zones_.push_back(std::move(zone));
  }
  add_records();
  for (auto& [name, member] : sources.members) set_member(name, std::move(member));
  for (const auto& [name, target] : settings_.aliases) {
    if (const auto found = names_.find(target); found != names_.end()) names_[name] = found->second;
  }
  const Address answer = Address::v4(192, 0, 2, 53);  // for documentation (RFC 5737)
  check_names_[check_name_in(search_domain())] = {answer};
  for (const auto& [domain, resolvers] : settings_.split) {
    // Reverse zones have no addresses.
    if (!domain.ends_with(".arpa") && settings_.wildcard_for(check_name_in(domain)).empty())
      check_names_[check_name_in(domain)] = {answer};
  }
}

bool NameTable::set_member(const std::string& member_name, std::optional<Member> member) {
  if (wire::is_tag_target(member_name))
    return set_service(member_name, member.value_or(Member()).addresses);
  // Members choose their names, so they must not displace the administrator's.
  const std::string name = wire::canonical_dns_name(member_name);
  if (settings_.records.contains(name) || settings_.aliases.contains(name)) return false;
  if (!wire::is_valid_name(name)) return false;
  const auto before = names_.find(name);
  if (before == names_.end() && !member) return false;
  if (before != names_.end()) {
    const bool is_same = member && member->addresses == before->second &&
                         member->has_short_name != only_full_names_.contains(name);
    if (is_same) return false;
    remove_member(name);
  }
  if (!member) return true;
  for (const Address& address : member->addresses) pointers_[reverse_name(address)] = name;
  if (!member->has_short_name) only_full_names_.insert(name);
  for (const auto& [alias, target] : settings_.aliases) {
    if (target == name) names_[alias] = member->addresses;
  }
  names_[name] = std::move(member->addresses);
  return true;
}

bool NameTable::set_service(const std::string& tag, const std::vector<Address>& addresses) {
  bool has_changed = false;
  for (const auto& [alias, target] : settings_.aliases) {
    if (target != tag) continue;
    if (addresses.empty()) {
      has_changed |= names_.erase(alias) > 0;
    } else {
      has_changed |= std::exchange(names_[alias], addresses) != addresses;
    }
  }
  return has_changed;
}

void NameTable::remove_member(const std::string& name) {
  for (const Address& address : names_.at(name)) {
    if (is_primary_name(name, address)) pointers_.erase(reverse_name(address));
  }
  for (const auto& [alias, target] : settings_.aliases) {
    if (target == name) names_.erase(alias);
  }
  names_.erase(name);
  only_full_names_.erase(name);
  short_names_.erase(name);
  add_records();  // one of them may have the same address
}

bool NameTable::has_short_name(const std::string& name) const {
  return !wire::is_absolute_name(name) && !is_reserved_name(name) &&
         !only_full_names_.contains(name) && !underlay_names_.contains(name);
}

void NameTable::set_short_name(const std::string& label, bool is_available) {
  short_names_.erase(label);
  if (is_available) short_names_.insert(label);
}

std::optional<std::string> NameTable::short_label(const std::string& name) const {
  std::string label = name.substr(0, name.find('.'));
  if (parent_domain(name) != search_domain() || !names_.contains(label)) return std::nullopt;
  return label;
}

NameTable::Names NameTable::check_names(bool includes_subdomains) const {
  Names out = includes_subdomains ? check_names_ : Names();
  const auto add = [&](const std::string& name) {
    const auto found = names_.find(name);
    if (found == names_.end() || found->second.empty()) return;
    if (!wire::is_wildcard(name)) {
      out[full_name(name)] = found->second;
    } else if (const std::string check = check_name_in(parent_domain(name));
               includes_subdomains && key_of(check) == name) {
      out[check] = found->second;
    }
  };
  for (const auto& [name, own] : settings_.records) add(name);
  for (const auto& [name, target] : settings_.aliases) {
    if (!wire::is_tag_target(target)) add(name);  // a service's addresses may change meanwhile
  }
  return out;
}

// The reverse name of a public address belongs to the owner of that address.
void NameTable::add_records() {
  for (const auto& [name, own] : settings_.records) {
    names_[name] = own;
    if (wire::is_wildcard(name)) continue;
    for (const Address& address : own) {
      if (address.is_private()) pointers_.try_emplace(reverse_name(address), name);
    }
  }
}

std::vector<std::string> NameTable::routing_domains() const {
  std::vector<std::string> out{domain_};
  const auto add = [&](std::string_view name) {
    if (wire::is_wildcard(name)) name = parent_domain(name);
    if (out.size() < kRoutingDomainsMax && std::ranges::count(out, name) == 0)
      out.emplace_back(name);
  };
  for (const auto& [name, resolvers] : settings_.split) add(name);
  for (const auto& [name, own] : settings_.records) {
    if (wire::is_absolute_name(name)) add(name);
  }
  for (const auto& [name, target] : settings_.aliases) {
    if (wire::is_absolute_name(name)) add(name);
  }
  std::ranges::for_each(reverse_zones_, add);
  for (const auto& [reverse, name] : pointers_) {
    if (!is_in_reverse_zone(reverse)) add(reverse);
  }
  return out;
}

std::string NameTable::full_name(const std::string& name) const {
  return wire::is_absolute_name(name) ? name : name + "." + domain_;
}

// The inverse of full_name(), or the wildcard that answers for `name`. Returns an empty key for a
// top-level domain.
std::string NameTable::key_of(const std::string& name) const {
  const std::string_view parent = parent_domain(name);
  std::string label = name.substr(0, name.find('.'));
  if (parent == domain_ || (parent == search_domain() && short_names_.contains(label)))
    return label;
  if (parent.empty()) return "";
  const std::string wildcard = underlay_names_.contains(name) ? "" : settings_.wildcard_for(name);
  return wildcard.empty() ? name : wildcard;
}

std::vector<Address> NameTable::addresses(std::string_view name) const {
  const auto found = names_.find(key_of(full_name(wire::canonical_dns_name(name))));
  return found == names_.end() ? std::vector<Address>() : found->second;
}

bool NameTable::is_from_settings(const std::string& name) const {
  const std::string key = key_of(name);
  return settings_.records.contains(key) || settings_.aliases.contains(key);
}

bool NameTable::is_primary_name(const std::string& name, const Address& address) const {
  const auto found = pointers_.find(reverse_name(address));
  return found != pointers_.end() && found->second == name;
}

std::string_view NameTable::service_tag(const std::string& name) const {
  return settings_.service_tag(key_of(name));
}

// A resolver may append the search domain to any name, but only a single label can be a member's.
std::optional<std::string> NameTable::missing_member(const std::string& name) const {
  if (is_in_reverse_zone(name)) {
    const auto address = pointers_.contains(name) ? std::nullopt : parse_reverse_name(name);
    return address ? std::optional(address->text()) : std::nullopt;
  }
  if (check_names_.contains(name)) return std::nullopt;
  const bool is_short = parent_domain(name) == search_domain();
  if (name == search_domain() || (is_short && is_reserved_name(name))) return std::nullopt;
  const std::string key = is_short ? name.substr(0, name.find('.')) : key_of(name);
  if (!settings_.service_tag(key).empty()) return key;
  const auto alias = settings_.aliases.find(key);
  const std::string& member = alias == settings_.aliases.end() ? key : alias->second;
  if (names_.contains(member) || !wire::is_valid_name(member)) return std::nullopt;
  return member;
}

std::optional<dns::Response> NameTable::lookup(const std::string& name) const {
  const std::string key = key_of(name);
  const auto alias = settings_.aliases.find(key);
  const bool is_alias = alias != settings_.aliases.end();
  if (const auto found = names_.find(key); found != names_.end()) {
    if (is_alias && wire::is_tag_target(alias->second))
      return dns::Response{.addresses = found->second, .ttl_seconds = dns::kServiceTtlSeconds};
    return dns::Response{.alias_of = is_alias ? full_name(alias->second) : "",
                         .addresses = found->second};
  }
  if (const auto found = check_names_.find(name); found != check_names_.end())
    return dns::Response{.addresses = found->second};
  if (name == domain_ || name == search_domain()) return dns::Response();
  if (is_alias || wire::is_in_domain(name, domain_)) return dns::Response{dns::Rcode::kNxDomain};
  return lookup_reverse(name);
}

std::optional<dns::Response> NameTable::lookup_reverse(const std::string& name) const {
  if (const auto found = pointers_.find(name); found != pointers_.end())
    return dns::Response{.pointer = full_name(found->second)};
  if (!is_in_reverse_zone(name)) return std::nullopt;
  // NXDOMAIN for a partial address would deny all names below it (RFC 8020).
  const bool is_partial = std::ranges::count(name, '.') <= (name.ends_with("ip6.arpa") ? 32 : 4);
  return dns::Response{is_partial ? dns::Rcode::kNoError : dns::Rcode::kNxDomain};
}

bool NameTable::is_in_reverse_zone(std::string_view name) const {
  return std::ranges::any_of(
      reverse_zones_, [&](const std::string& zone) { return wire::is_in_domain(name, zone); });
}

std::vector<Endpoint> NameTable::split_resolvers(const std::string& name) const {
  if (underlay_names_.contains(name)) return {};
  for (std::string_view suffix = name; !suffix.empty(); suffix = parent_domain(suffix)) {
    const auto found = settings_.split.find(suffix);
    if (found != settings_.split.end()) return found->second;
  }
  return {};
}

}  // namespace ginnel::daemon

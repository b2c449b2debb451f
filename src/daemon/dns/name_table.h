// Everything that this node knows about DNS names: members, DNS records, aliases, reverse zones
// and split domains. Unless noted, names are lowercase and have no trailing dot.
#pragma once
#include <set>

#include "daemon/dns/dns_message.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::daemon {

class NameTable {
 public:
  // As in DnsSettings, a name without dots is relative to domain().
  using Names = wire::DnsSettings::ByName<std::vector<Address>>;

  // The limit of systemd-resolved is 256 per link, including the search domain.
  static constexpr std::size_t kRoutingDomainsMax = 255;

  struct Member {
    std::vector<Address> addresses;
    bool has_short_name = true;
    friend bool operator==(const Member&, const Member&) = default;
  };
  struct Sources {
    // By name. The members of a service make up one entry, under the service's tag.
    wire::DnsSettings::ByName<Member> members{};
    wire::DnsSettings settings{};
    std::vector<Prefix> overlay{};
    // The node needs these to connect, so the settings do not apply to them.
    std::set<std::string> underlay_names{};
  };

  NameTable(std::string_view network, Sources sources);

  // Adds, replaces or, given nullopt, removes an entry of Sources::members. Returns true if names()
  // has changed.
  bool set_member(const std::string& member_name, std::optional<Member> member);
  // Sets whether a key of names() also resolves under search_domain().
  void set_short_name(const std::string& label, bool is_available);

  // "home.ginnel.internal"
  const std::string& domain() const { return domain_; }
  // "bare.home.ginnel.internal", which the host's resolver appends to short names. A separate
  // domain lets us distinguish "wpad" from "wpad.home.ginnel.internal".
  std::string search_domain() const { return "bare." + domain_; }
  // Appends domain() to a name without dots.
  std::string full_name(const std::string& name) const;
  // The domains that the host's resolver must send to us. At kRoutingDomainsMax, the reverse names
  // of custom DNS records are left out.
  std::vector<std::string> routing_domains() const;

  // Members, DNS records, and the aliases whose target exists. Wildcards appear as "*.DOMAIN".
  const Names& names() const { return names_; }
  // Whether a key of names() may resolve without its domain, unless the host has that name.
  bool has_short_name(const std::string& name) const;
  // Whether a key of names() is a service.
  bool is_service(const std::string& name) const { return !settings_.service_tag(name).empty(); }
  // If `name` is a key of names() under search_domain(), returns that key.
  std::optional<std::string> short_label(const std::string& name) const;
  // Accepts what a user would type: a short or full name in any case. Empty if it is unknown.
  std::vector<Address> addresses(std::string_view name) const;
  // Returns true if a DNS record or an alias applies to this full name.
  bool is_from_settings(const std::string& name) const;
  // Returns true if a reverse lookup of `address` yields this key of names().
  bool is_primary_name(const std::string& name, const Address& address) const;
  // The full names that show whether the host's resolver applies the settings: all DNS records and
  // aliases other than services, and optionally one below the search domain and each split domain
  // and wildcard, which lookup() answers itself.
  Names check_names(bool includes_subdomains) const;

  // Returns the tag if this full name is that of a service, and otherwise an empty string.
  std::string_view service_tag(const std::string& name) const;
  // If `name` is unknown but could refer to a member, returns that member's name or address. A
  // service may always have further members, so for one it returns the service's name.
  std::optional<std::string> missing_member(const std::string& name) const;
  // Returns nullopt if another server must answer.
  std::optional<dns::Response> lookup(const std::string& name) const;
  // The resolvers of the longest split domain that contains `name`. Empty if there is none.
  std::vector<Endpoint> split_resolvers(const std::string& name) const;

 private:
  bool set_service(const std::string& tag, const std::vector<Address>& addresses);
  void remove_member(const std::string& name);
  void add_records();
  std::string key_of(const std::string& name) const;
  std::optional<dns::Response> lookup_reverse(const std::string& name) const;
  bool is_in_reverse_zone(std::string_view name) const;

  std::string domain_;
  wire::DnsSettings settings_;
  Names names_;
  Names check_names_;
  std::set<std::string> underlay_names_;
  std::set<std::string> only_full_names_;
  std::set<std::string> short_names_;
  std::vector<std::string> reverse_zones_;       // of the overlay
  std::map<std::string, std::string> pointers_;  // from reverse names to keys of names_
};

}  // namespace ginnel::daemon

// Fuzzes DNS query handling. Responses must be well-formed and within the UDP size limit.
#include "base/assert.h"
#include "base/reader.h"
#include "daemon/dns/name_table.h"

using namespace ginnel;

static daemon::NameTable make_names() {
  daemon::NameTable::Sources sources{.overlay = {*Prefix::parse("10.66.0.0/16")}};
  sources.members["bob"].addresses = {*Address::parse("10.66.0.3"), *Address::parse("fd3a::3")};
  sources.settings.records["big"].resize(wire::DnsSettings::kAddressesMax);
  sources.settings.aliases["www"] = "bob";
  daemon::NameTable out("home", sources);
  out.set_short_name("bob", true);
  return out;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const daemon::NameTable names = make_names();
  (void)dns::parse_addresses(std::as_bytes(std::span(data, size)));
  (void)dns::is_resolver_failure(std::as_bytes(std::span(data, size)));
  const auto query = dns::parse_query(std::as_bytes(std::span(data, size)));
  if (!query) return 0;
  GINNEL_ASSERT(names.split_resolvers(query->name).empty());
  const ByteVector out = dns::write_response(
      *query, names.lookup(query->name).value_or(dns::Response()), dns::Transport::kUdp);
  GINNEL_ASSERT(out.size() >= 12 + query->wire_name.size());
  GINNEL_ASSERT(out.size() <= 512 || out.size() <= query->edns_bytes.value_or(0));
  Reader r(out);
  GINNEL_ASSERT(r.u16be() == query->id);
  GINNEL_ASSERT((r.u8() & 0x80) != 0);
  // A response must not parse as a query, or two servers could loop.
  GINNEL_ASSERT(!dns::parse_query(out));
  return 0;
}

#include "daemon/dns/dns_message.h"

#include <ldns/ldns.h>

#include <algorithm>
#include <cstdlib>
#include <memory>

#include "base/assert.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::dns {
namespace {

constexpr std::uint16_t kPlainUdpBytes = 512;  // RFC 1035 section 2.3.4
constexpr std::uint16_t kEdnsUdpBytes = 1232;  // fits the minimum IPv6 MTU

struct LdnsFree {
  void operator()(ldns_pkt* packet) const { ldns_pkt_free(packet); }
  void operator()(void* memory) const { std::free(memory); }
};
template <class T>
using Owned = std::unique_ptr<T, LdnsFree>;

// Given valid arguments, the constructors of ldns fail only when memory is exhausted.
template <class T>
T* allocated(T* object) {
  GINNEL_ASSERT(object != nullptr);
  return object;
}

// Masks escaped characters, so that a dot inside a label cannot pass for a separator.
std::string name_text(const ldns_rdf* name) {
  std::string text = Owned<char>(allocated(ldns_rdf2str(name))).get();
  for (std::size_t i = 1; i < text.size(); ++i) {
    if (text[i - 1] == '\\') text[i] = '?';
  }
  return wire::canonical_dns_name(text);
}

Rcode read_body(const ldns_pkt* packet, Query& query) {
  if (ldns_pkt_edns(packet)) query.edns_bytes = ldns_pkt_edns_udp_size(packet);
  query.dnssec_ok = ldns_pkt_edns_do(packet);
  if (query.opcode != LDNS_PACKET_QUERY) return Rcode::kNotImplemented;
  if (ldns_pkt_qdcount(packet) != 1) return Rcode::kFormatError;  // RFC 9619
  const ldns_rr* question = ldns_rr_list_rr(ldns_pkt_question(packet), 0);
  const ldns_rdf* name = ldns_rr_owner(question);
  query.name = name_text(name);
  query.wire_name = to_vector(std::as_bytes(std::span(ldns_rdf_data(name), ldns_rdf_size(name))));
  query.type = static_cast<std::uint16_t>(ldns_rr_get_type(question));
  query.query_class = static_cast<std::uint16_t>(ldns_rr_get_class(question));
  if (ldns_pkt_edns_version(packet) != 0) return Rcode::kBadVersion;
  const bool is_transfer = query.type == LDNS_RR_TYPE_AXFR || query.type == LDNS_RR_TYPE_IXFR;
  return is_transfer || query.query_class != LDNS_RR_CLASS_IN ? Rcode::kRefused : Rcode::kNoError;
}

ldns_rdf* new_field(ldns_rdf_type type, ConstBytes bytes) {
  return allocated(ldns_rdf_new_frm_data(type, bytes.size(), bytes.data()));
}

ldns_rdf* new_name(const std::string& text) {
  return allocated(ldns_dname_new_frm_str(text.c_str()));
}

// An empty `owner` stands for the name in the question. The packet owns the new DNS record.
ldns_rr* add_record(ldns_pkt* packet, ldns_pkt_section section, const Query& query,
                    const std::string& owner, ldns_rr_type type) {
  ldns_rr* record = allocated(ldns_rr_new());
  ldns_rr_set_owner(
      record, owner.empty() ? new_field(LDNS_RDF_TYPE_DNAME, query.wire_name) : new_name(owner));
  ldns_rr_set_type(record, type);
  ldns_rr_set_class(record, static_cast<ldns_rr_class>(query.query_class));
  ldns_pkt_push_rr(packet, section, record);
  return record;
}

// There is no SOA record, so resolvers do not cache negative answers (RFC 2308 section 5), and a
// new member resolves at once.
Owned<ldns_pkt> empty_response(const Query& query, Rcode rcode) {
  Owned<ldns_pkt> out(allocated(ldns_pkt_new()));
  ldns_pkt* packet = out.get();
  ldns_pkt_set_id(packet, query.id);
  ldns_pkt_set_qr(packet, true);
  ldns_pkt_set_aa(packet, rcode == Rcode::kNoError || rcode == Rcode::kNxDomain);
  ldns_pkt_set_rd(packet, query.recursion_desired);
  ldns_pkt_set_ra(packet, true);
  ldns_pkt_set_rcode(packet, static_cast<std::uint8_t>(static_cast<int>(rcode) % 16));
  if (query.edns_bytes) {
    ldns_pkt_set_edns_udp_size(packet, kEdnsUdpBytes);
    ldns_pkt_set_edns_extended_rcode(packet,
                                     static_cast<std::uint8_t>(static_cast<int>(rcode) / 16));
    ldns_pkt_set_edns_do(packet, query.dnssec_ok);
  }
  if (!query.wire_name.empty())
    add_record(packet, LDNS_SECTION_QUESTION, query, "", static_cast<ldns_rr_type>(query.type));
  return out;
}

void add_answers(ldns_pkt* packet, const Query& query, const Response& response) {
  const auto add = [&](const std::string& owner, ldns_rr_type type, ldns_rdf* data) {
    ldns_rr* const record = add_record(packet, LDNS_SECTION_ANSWER, query, owner, type);
    ldns_rr_set_ttl(record, response.ttl_seconds);
    ldns_rr_push_rdf(record, data);
  };
  const auto wants = [&](ldns_rr_type type) {
    return query.type == type || query.type == LDNS_RR_TYPE_ANY;
  };
  if (!response.alias_of.empty()) add("", LDNS_RR_TYPE_CNAME, new_name(response.alias_of));
  if (!response.pointer.empty() && wants(LDNS_RR_TYPE_PTR))
    add("", LDNS_RR_TYPE_PTR, new_name(response.pointer));
  for (const Address& address : response.addresses) {
    const auto type = address.is_v4() ? LDNS_RR_TYPE_A : LDNS_RR_TYPE_AAAA;
    const auto format = address.is_v4() ? LDNS_RDF_TYPE_A : LDNS_RDF_TYPE_AAAA;
    if (wants(type)) add(response.alias_of, type, new_field(format, address.wire()));
  }
}

// The opcode is set last, because ldns_pkt_opcode cannot represent all values.
ByteVector serialize(const ldns_pkt* packet, std::uint8_t opcode) {
  std::uint8_t* data = nullptr;
  std::size_t size = 0;
  (void)ldns_pkt2wire(&data, packet, &size);
  const Owned<std::uint8_t> owner(allocated(data));
  data[2] |= static_cast<std::uint8_t>(opcode << LDNS_OPCODE_SHIFT);
  return to_vector(std::as_bytes(std::span(data, size)));
}

}  // namespace

Result<Query, Drop> parse_query(ConstBytes bytes) {
  if (bytes.size() < LDNS_HEADER_SIZE) return Fail(Drop::kTooShort);
  const auto* data = reinterpret_cast<const std::uint8_t*>(bytes.data());
  if (LDNS_QR_WIRE(data)) return Fail(Drop::kNotAQuery);
  Query out;
  out.id = LDNS_ID_WIRE(data);
  out.opcode = static_cast<std::uint8_t>(LDNS_OPCODE_WIRE(data));
  out.recursion_desired = LDNS_RD_WIRE(data) != 0;
  ldns_pkt* packet = nullptr;
  const bool is_valid = ldns_wire2pkt(&packet, data, bytes.size()) == LDNS_STATUS_OK;
  out.error = is_valid ? read_body(Owned<ldns_pkt>(packet).get(), out) : Rcode::kFormatError;
  return out;
}

ByteVector write_response(const Query& query, const Response& response, Transport transport) {
  if (query.error != Rcode::kNoError)
    return serialize(empty_response(query, query.error).get(), query.opcode);
  Owned<ldns_pkt> packet = empty_response(query, response.rcode);
  add_answers(packet.get(), query, response);
  ByteVector out = serialize(packet.get(), query.opcode);
  const std::size_t limit = std::clamp(query.edns_bytes.value_or(0), kPlainUdpBytes, kEdnsUdpBytes);
  if (transport == Transport::kTcp || out.size() <= limit) return out;
  packet = empty_response(query, response.rcode);
  ldns_pkt_set_tc(packet.get(), true);
  return serialize(packet.get(), query.opcode);
}

bool is_resolver_failure(ConstBytes response) {
  if (response.size() < LDNS_HEADER_SIZE) return false;
  const auto* data = reinterpret_cast<const std::uint8_t*>(response.data());
  const int rcode = LDNS_RCODE_WIRE(data);
  return rcode == LDNS_RCODE_SERVFAIL || rcode == LDNS_RCODE_NOTIMPL || rcode == LDNS_RCODE_REFUSED;
}

std::optional<ByteVector> write_address_query(const std::string& name, Family family) {
  ldns_rdf* const owner = ldns_dname_new_frm_str(name.c_str());
  if (!owner) return std::nullopt;
  const auto type = family == Family::kIpv4 ? LDNS_RR_TYPE_A : LDNS_RR_TYPE_AAAA;
  const Owned<ldns_pkt> query(
      allocated(ldns_pkt_query_new(owner, type, LDNS_RR_CLASS_IN, LDNS_RD)));
  return serialize(query.get(), LDNS_PACKET_QUERY);
}

std::optional<std::vector<Address>> parse_addresses(ConstBytes response) {
  const auto* data = reinterpret_cast<const std::uint8_t*>(response.data());
  ldns_pkt* packet = nullptr;
  if (ldns_wire2pkt(&packet, data, response.size()) != LDNS_STATUS_OK) return std::nullopt;
  const Owned<ldns_pkt> owner(packet);
  const int rcode = LDNS_RCODE_WIRE(data);
  if (!ldns_pkt_qr(packet) || (rcode != LDNS_RCODE_NOERROR && rcode != LDNS_RCODE_NXDOMAIN))
    return std::nullopt;
  std::vector<Address> out;
  const ldns_rr_list* const answers = ldns_pkt_answer(packet);
  for (std::size_t i = 0; i < ldns_rr_list_rr_count(answers); ++i) {
    if (const ldns_rdf* field = ldns_rr_a_address(ldns_rr_list_rr(answers, i)))
      out.push_back(
          Address::from_wire(std::as_bytes(std::span(ldns_rdf_data(field), ldns_rdf_size(field)))));
  }
  return out;
}

}  // namespace ginnel::dns

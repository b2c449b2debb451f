// Converts between DNS messages and plain values. The only user of ldns.
#pragma once
#include <ginnel/result.h>

#include <optional>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/bytes.h"

namespace ginnel::dns {

// Large enough for any reasonable EDNS query.
inline constexpr std::size_t kQueryBytesMax = 2048;
inline constexpr std::size_t kMessageBytesMax = 65'535;
// Bounds how long resolvers cache an old address.
inline constexpr std::uint32_t kTtlSeconds = 5;
// The members of a service change with each deployment.
inline constexpr std::uint32_t kServiceTtlSeconds = 1;

enum class Transport : std::uint8_t { kUdp, kTcp };

// RFC 1035 section 4.1.1, RFC 6891 section 9.
enum class Rcode : std::uint8_t {
  kNoError = 0,
  kFormatError = 1,
  kServerFailure = 2,
  kNxDomain = 3,
  kNotImplemented = 4,
  kRefused = 5,
  kBadVersion = 16,
};

enum class Drop : std::uint8_t {
  kTooShort,   // incomplete header
  kNotAQuery,  // replying to a response could loop
};

struct Query {
  std::uint16_t id = 0;
  std::uint8_t opcode = 0;
  bool recursion_desired = false;
  Rcode error = Rcode::kNoError;  // if set, overrides the response
  std::string name;               // lowercase, without trailing dot
  ByteVector wire_name;           // echoed in the response; empty if the query is malformed
  std::uint16_t type = 0;
  std::uint16_t query_class = 0;
  std::optional<std::uint16_t> edns_bytes;  // the client's UDP limit, if it uses EDNS
  bool dnssec_ok = false;
};

// A malformed body yields FORMERR rather than a Drop.
Result<Query, Drop> parse_query(ConstBytes bytes);

// All that is known about a name, whatever type the query asks for.
struct Response {
  Rcode rcode = Rcode::kNoError;
  std::string alias_of{};  // CNAME; if set, the addresses belong to this name
  std::vector<Address> addresses{};
  std::string pointer{};  // PTR
  std::uint32_t ttl_seconds = kTtlSeconds;
};
// Sets TC and omits the DNS records if they exceed the client's UDP limit.
ByteVector write_response(const Query& query, const Response& response, Transport transport);

// Returns true for SERVFAIL, NOTIMP and REFUSED, after which another resolver may still answer.
bool is_resolver_failure(ConstBytes response);

enum class Family : std::uint8_t { kIpv4, kIpv6 };
// Writes a recursive A or AAAA query for TCP, with ID 0. Returns nullopt if the name is invalid.
std::optional<ByteVector> write_address_query(const std::string& name, Family family);
// Returns the addresses in a response, or nullopt if it is malformed or reports a failure other
// than NXDOMAIN.
std::optional<std::vector<Address>> parse_addresses(ConstBytes response);

}  // namespace ginnel::dns

// Builds Binding requests, padded to the largest response size to satisfy the hub's
// anti-amplification limit. Never allocates.
#pragma once
#include "proto/stun/wire.h"

namespace ginnel::stun {

// Header, XOR-MAPPED-ADDRESS, OTHER-ADDRESS and RESPONSE-ORIGIN, all IPv6.
inline constexpr std::size_t kRequestBytes = kHeaderBytes + 3 * 24;
// Request sizes that allow for a certificate chain in GINNEL-CERT.
inline constexpr std::size_t kCertRequestBytes = 1000;
inline constexpr std::size_t kCertRequestBytesMax = 1232;

struct RequestOptions {
  std::array<std::uint8_t, 16> transaction{};
  bool change_port = false;          // CHANGE-REQUEST
  bool want_certificate = false;     // GINNEL-CERT
  bool want_clock = false;           // GINNEL-TIME
  std::size_t size = kRequestBytes;  // a multiple of 4
};

// Returns `options.size`, or 0 if that size is invalid or `out` is too small.
std::size_t write_request(const RequestOptions& options, Bytes out);

// Returns XOR-MAPPED-ADDRESS, falling back to MAPPED-ADDRESS, if this is a success response to
// `transaction`.
std::optional<Endpoint> mapped_address(const Message& response,
                                       const std::array<std::uint8_t, 16>& transaction);

}  // namespace ginnel::stun

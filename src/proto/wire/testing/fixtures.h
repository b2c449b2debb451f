// A fixed test network with one hub and one node. Each key is one byte repeated.
#pragma once
#include <gtest/gtest.h>

#include "base/testing/vectors.h"
#include "crypto/dh.h"
#include "crypto/sign.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"
#include "proto/wire/frame.h"
#include "proto/wire/identity.h"
#include "proto/wire/network_info.h"
#include "proto/wire/signing.h"

namespace ginnel::wire::testing {

template <class Secret>
Secret make_secret(std::uint8_t byte) {
  std::array<std::byte, 32> bytes{};
  bytes.fill(std::byte{byte});
  return Secret(bytes);
}

inline crypto::NetworkSecret network_secret() { return make_secret<crypto::NetworkSecret>(0x11); }
inline crypto::IdentitySecret hub_identity() { return make_secret<crypto::IdentitySecret>(0x22); }
inline crypto::IdentitySecret node_identity() { return make_secret<crypto::IdentitySecret>(0x33); }
inline crypto::NetworkPublic network() { return derive_public_key(network_secret()); }
inline crypto::SessionPublic hub_session() {
  return derive_public_key(make_secret<crypto::SessionSecret>(0x23));
}
inline crypto::SessionPublic node_session() {
  return derive_public_key(make_secret<crypto::SessionSecret>(0x34));
}

inline constexpr std::uint64_t kIssued = 1'800'000'000;  // 2027-01-15

// Certificates are opaque to this module.
inline ByteVector node_chain() { return to_vector(bytes_of("certificate")); }
inline Id node_id() {
  return derive_id(network(), Role::kPeer, derive_public_key(node_identity()));
}
inline Id hub_id() { return derive_id(network(), Role::kHub, derive_public_key(hub_identity())); }

inline NetworkInfo node_info() {
  NetworkInfo info;
  info.epoch = 0x1000;
  info.sequence = 3;
  info.candidates = {{CandidateKind::kServerReflexive, *Endpoint::parse("198.51.100.7:4164")},
                     {CandidateKind::kPublic, *Endpoint::parse("[2001:db8::7]:7700")}};
  sign_network_info(info, node_identity(), network());
  return info;
}

template <class T>
ByteVector encoded(const T& message) {
  ByteVector out(std::size_t{300} << 10);
  out.resize(write(message, out));
  EXPECT_FALSE(out.empty());
  return out;
}

// Prepends the header.
template <class T>
ByteVector encode_control_message(const T& message) {
  const ByteVector body = to_bytes(message);
  ByteVector out(kControlHeaderBytes + body.size());
  Writer w(out);
  w.u8(static_cast<std::uint8_t>(T::kControlType));
  w.u32le(static_cast<std::uint32_t>(body.size())).put(body);
  return out;
}

// Expects `parse` to accept `bytes` and to reject every truncation and a trailing byte.
template <class Parse>
void expect_exact_size(ConstBytes bytes, Parse parse) {
  EXPECT_TRUE(parse(bytes));
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    // A copy of exactly this size, so that a sanitizer sees a read past it.
    EXPECT_FALSE(parse(to_vector(bytes.first(size)))) << "of size " << size;
  }
  ByteVector longer = to_vector(bytes);
  longer.push_back(std::byte{0});
  const auto result = parse(longer);
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error(), Drop::kTrailing);
}

// Expects parsing and re-encoding to reproduce `bytes`.
template <class Parse>
void expect_round_trip(ConstBytes bytes, Parse parse) {
  const auto message = parse(bytes);
  ASSERT_TRUE(message) << static_cast<int>(message.error());
  EXPECT_EQ(to_hex(encoded(*message)), to_hex(bytes));
}

}  // namespace ginnel::wire::testing

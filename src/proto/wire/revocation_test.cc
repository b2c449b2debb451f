#include "proto/wire/revocation.h"

#include <gtest/gtest.h>

#include "proto/wire/testing/fixtures.h"

namespace ginnel::wire {
namespace {

using namespace testing;

constexpr std::uint64_t kSigned = kIssued + kDay;

Revocation make_revocation(const Id& id, std::uint64_t signed_at = kSigned) {
  return {id, signed_at, signed_at + 100 * kDay, {}, std::string(kNameBytesMax, 'a')};
}

Revocations by_network(const Id& id = node_id()) {
  Revocations out{std::nullopt, {make_revocation(id)}};
  sign_revocation(out.entries[0], network_secret());
  return out;
}

Revocations by_hub(Certificate hub = hub_certificate(),
                   Revocation entry = make_revocation(node_id())) {
  sign_revocation(entry, network(), hub_identity());
  return {std::move(hub), {entry}};
}

// Verifies the signer and then the first record.
Result<void, CertError> verify(const Revocations& message, Wall wall = kToday) {
  if (auto signer = verify_signer(message.signer, network()); !signer) return signer;
  return verify_revocation(message.entries[0], message.signer, network(), wall);
}

TEST(Revocations, RoundTrip) {
  for (const Revocations& message : {by_network(), by_hub()}) {
    const ByteVector bytes = encoded(message);
    EXPECT_EQ(*parse_revocations(bytes), message);
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_FALSE(parse_revocations(ConstBytes(bytes).first(size))) << "of size " << size;
    }
  }
}

TEST(Revocations, EnforcesEntryLimit) {
  Revocations message = by_hub();
  message.entries.resize(kRevocationsPerMessage, message.entries[0]);
  ByteVector bytes = to_bytes(message);
  EXPECT_TRUE(parse_revocations(bytes));
  const ByteVector last(bytes.end() - Revocation::kBytesMax, bytes.end());
  bytes.insert(bytes.end(), last.begin(), last.end());
  EXPECT_EQ(parse_revocations(bytes).error(), Drop::kTooMany);
}

TEST(VerifyRevocation, RequiresNetworkKeyOrRevokePermission) {
  EXPECT_TRUE(verify(by_network()));
  EXPECT_TRUE(verify(by_hub()));
  Certificate hub = hub_certificate();
  hub.delegation->permissions = Delegation::kCertifyPeers;
  sign_certificate(hub, network_secret());
  EXPECT_EQ(verify(by_hub(hub)).error(), CertError::kNotDelegated);
  hub.delegation.reset();
  sign_certificate(hub, network_secret());
  EXPECT_EQ(verify(by_hub(hub)).error(), CertError::kNotDelegated);
}

TEST(VerifyRevocation, RejectsWrongSignerAndTampering) {
  Revocations message = by_network();
  message.entries[0].until_seconds += 1;
  EXPECT_EQ(verify(message).error(), CertError::kBadSignature);
  message = by_hub();
  sign_revocation(message.entries[0], network(), node_identity());
  EXPECT_EQ(verify(message).error(), CertError::kBadSignature);
  message.signer = node_certificate();
  EXPECT_FALSE(verify(message));
}

TEST(VerifyRevocation, OnlyTheNetworkKeyRevokesAHub) {
  EXPECT_TRUE(verify(by_network(hub_id())));
  EXPECT_EQ(verify(by_hub(hub_certificate(), make_revocation(hub_id()))).error(),
            CertError::kNotDelegated);
}

// An offline node may receive the revocation after the hub's certificate has expired.
TEST(VerifyRevocation, OutlivesSignerCertificate) {
  const Revocations message = by_hub();
  EXPECT_TRUE(verify(message, kToday + std::chrono::hours(24 * 95)));
  const Revocation late = make_revocation(node_id(), kIssued + 91 * kDay);
  const Wall then = kToday + std::chrono::hours(24 * 95);
  EXPECT_EQ(verify(by_hub(hub_certificate(), late), then).error(), CertError::kExpired);
}

TEST(VerifyRevocation, RejectsExcessiveRetentionAndFutureDate) {
  Revocation entry = make_revocation(node_id());
  entry.until_seconds = UINT64_MAX;
  EXPECT_FALSE(verify(by_hub(hub_certificate(), entry)));
  entry = make_revocation(node_id(), kSigned + kDay);
  EXPECT_FALSE(verify(by_hub(hub_certificate(), entry)));
}

}  // namespace
}  // namespace ginnel::wire

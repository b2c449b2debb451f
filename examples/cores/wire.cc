// Identities and enrollment. Derives Alice's Id and addresses from her key, signs her endpoints,
// and encodes an enrollment token.
#include "crypto/dh.h"
#include "crypto/sign.h"
#include "proto/wire/identity.h"
#include "proto/wire/network_info.h"
#include "proto/wire/signing.h"
#include "proto/wire/token.h"

#include <cstdio>

using namespace ginnel;
using namespace ginnel::wire;

int main() {
  Rng rng = Rng::from_seed(1);                   // in production, seed from getrandom()
  constexpr std::uint64_t kNow = 1'800'000'000;  // seconds since 1970: 2027-01-15
  const auto root_key = crypto::NetworkSecret::generate(rng);
  const auto network = derive_public_key(root_key);
  const auto identity = crypto::IdentitySecret::generate(rng);  // Alice's long-term identity
  const auto session = crypto::SessionSecret::generate(rng);    // her WireGuard key

  const Id id = derive_id(network, Role::kPeer, derive_public_key(identity));
  const auto ipv4 = overlay_ipv4_candidate(id, *Prefix::parse("10.66.0.0/16"), 0);
  std::printf("alice is %s\n", id.text().c_str());
  std::printf("addresses: %s and %s\n", ipv4->text().c_str(),
              overlay_ipv6(network, id).text().c_str());

  // A hub passes her endpoints on, but cannot change them.
  NetworkInfo info;
  info.epoch = 1;
  info.candidates = {{CandidateKind::kPublic, *Endpoint::parse("198.51.100.7:7700")}};
  sign_network_info(info, identity, network);
  auto received = parse_network_info(to_bytes(info));
  if (!received || !verify_network_info(*received, derive_public_key(identity), network)) return 1;
  received->candidates.clear();
  const bool rejects_invalid =
      !verify_network_info(*received, derive_public_key(identity), network);

  Token token{
      .network = network,
      .secret = TokenSecret::generate(rng),
      .expiry_seconds = kNow + 3600,
      .hubs = {{.session = derive_public_key(session), .endpoints = {"hub.example.org:7700"}}}};
  const std::string text = encode_token(token);
  std::printf("enrollment token: %s\n", text.c_str());
  const auto parsed = parse_token(text);
  const bool accepts_truncated = parse_token(text.substr(0, text.size() - 1)).has_value();
  return rejects_invalid && parsed && *parsed == token && !accepts_truncated ? 0 : 1;
}

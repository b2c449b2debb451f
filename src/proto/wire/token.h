// A join token holds everything a new node needs to reach a hub and enroll. Its text form is
// "ginnel1-" followed by these bytes in URL-safe Base64:
//
//     0  version u8 = 3     1  kind u8               2  network id 32
//    34  secret 32         66  expiry u64le (s)
//    74  hub count u8, per hub: session key 32, endpoint count u8, per endpoint text8 "host:port"
//     …  records blob16      …  checksum 4
//
// The kind is 'C' for a peer, 'S' for a hub, or 'E' for an ephemeral peer.
#pragma once
#include <ginnel/id.h>
#include <ginnel/result.h>

#include <string>
#include <string_view>
#include <vector>

#include "crypto/hash.h"
#include "crypto/keys.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

inline constexpr std::string_view kTokenPrefix = "ginnel1-";
inline constexpr std::size_t kTokenHubsMax = 8;
inline constexpr std::size_t kTokenEndpointsMax = 8;  // per hub
inline constexpr std::size_t kTokenTextBytesMax = 8192;

// The private half of the invitation's key pair. The joiner signs with it, and never sends it.
using TokenSecret = crypto::IdentitySecret;

struct TokenHub {
  crypto::SessionPublic session;
  std::vector<std::string> endpoints;  // "host:port", to be resolved
  friend bool operator==(const TokenHub&, const TokenHub&) = default;
};

struct Token {
  Role role = Role::kPeer;
  crypto::NetworkPublic network;
  TokenSecret secret;
  std::uint64_t expiry_seconds = 0;  // Unix time
  std::vector<TokenHub> hubs;        // 1..kTokenHubsMax
  bool is_ephemeral = false;         // tells the node to store nothing; the invitation decides
  ByteVector records{};              // the admin key's appointment, and the invitation

  Token clone() const {
    return {role, network, secret.clone(), expiry_seconds, hubs, is_ephemeral, records};
  }
  friend bool operator==(const Token&, const Token&) = default;
};

enum class TokenError : std::uint8_t {
  kMalformed,  // not a token
  kVersion,    // created by another version
  kChecksum,   // truncated or mistyped
};
// Ignores what precedes the token, and all characters outside its alphabet.
Result<Token, TokenError> parse_token(std::string_view text);

// Returns an empty string if the token exceeds a limit.
std::string encode_token(const Token& token);

}  // namespace ginnel::wire

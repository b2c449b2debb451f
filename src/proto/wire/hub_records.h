// Anti-entropy replication of tokens and members between hubs.
//
//   RECORD_DIGESTS  summarizes the sender's state; a hub that has more replies with RECORDS
//   RECORDS         0  sender's revocations digest 16, then items: kind u8, blob16
//
// Item kinds (unknown ones are skipped):
//     1 hub           certificate of the signer of the following tokens and cancellations
//     2 token         a token's parameters, without its secret
//     3 cancellation  the token can no longer be redeemed
//     4 member        enrollment time u64le (s), certificate chain
//     5 use count     token tag 8, hub tag 8, count u32le
#pragma once
#include <span>
#include <vector>

#include "proto/wire/chain.h"
#include "proto/wire/control_message.h"
#include "proto/wire/revocation.h"

namespace ginnel::wire {

struct RecordDigests {
  static constexpr ControlType kControlType = ControlType::kRecordDigests;
  static constexpr std::size_t kBuckets = 256;  // indexed by the first UUID byte
  static constexpr std::size_t kBytesMax = 16 + 16 + kBuckets * 8;

  RevocationsDigest revocations{};
  std::array<std::uint8_t, 16> tokens{};
  std::array<std::uint64_t, kBuckets> members{};  // 0 for an empty bucket

  friend bool operator==(const RecordDigests&, const RecordDigests&) = default;
};
Result<RecordDigests, Drop> parse_record_digests(ConstBytes body);
void encode(const RecordDigests& digests, Writer& w);

struct RecordItem {
  enum class Kind : std::uint8_t {
    kHub = 1,
    kToken = 2,
    kCancellation = 3,
    kMember = 4,
    kUseCount = 5
  };

  Kind kind{};  // may be unknown
  ConstBytes body;
};

// Items are borrowed and unparsed.
struct Records {
  static constexpr ControlType kControlType = ControlType::kRecords;
  static constexpr std::size_t kBytesMax = std::size_t{16} << 10;

  RevocationsDigest revocations{};
  std::vector<RecordItem> items;
};
// Errors: kTooLong.
Result<Records, Drop> parse_records(ConstBytes body);
void encode(const Records& records, Writer& w);

// The replicated form of a token.
struct TokenRecord {
  // The redeemer receives the network key.
  static constexpr std::uint8_t kGrantsNetworkKey = 1;
  // The redeemer replaces another node.
  static constexpr std::uint8_t kReplacesNode = 2;
  // Redeemers are ephemeral. A token with any other bit is redeemable only at its issuer.
  static constexpr std::uint8_t kEphemeral = 4;
  static constexpr std::size_t kBytesMax = 32 + 2 + 8 + 8 + 4 + 64 + 1 + kTagsBytesMax + 64;

  crypto::Digest secret_hash{};
  Role role = Role::kPeer;
  std::uint8_t permissions = 0;
  std::uint64_t created_seconds = 0;  // Unix time
  std::uint64_t expiry_seconds = 0;
  std::uint32_t uses = 1;
  std::string name;  // required node name; empty for any
  std::vector<Tag> tags;
  crypto::Signature signature;

  friend bool operator==(const TokenRecord&, const TokenRecord&) = default;
};
// Errors: kBadField (invalid role or name, zero uses), kTooMany, kTooLong (tags).
Result<TokenRecord, Drop> parse_token_record(ConstBytes body);
void encode(const TokenRecord& record, Writer& w);

struct TokenCancellation {
  static constexpr std::size_t kBytesMax = 32 + 8 + 64;

  crypto::Digest secret_hash{};
  std::uint64_t seconds = 0;  // Unix time
  crypto::Signature signature;

  friend bool operator==(const TokenCancellation&, const TokenCancellation&) = default;
};
Result<TokenCancellation, Drop> parse_token_cancellation(ConstBytes body);
void encode(const TokenCancellation& cancellation, Writer& w);

// How many nodes one hub has enrolled with an ephemeral token. It is unsigned, because overstating
// it is no worse than canceling the token, which any hub may do.
struct TokenUseCount {
  static constexpr std::size_t kBytesMax = 8 + 8 + 4;

  InviteTag token{};
  HubTag hub{};
  std::uint32_t count = 0;

  friend bool operator==(const TokenUseCount&, const TokenUseCount&) = default;
};
Result<TokenUseCount, Drop> parse_token_use_count(ConstBytes body);
void encode(const TokenUseCount& uses, Writer& w);

// The chain is borrowed and unparsed.
struct MemberRecord {
  std::uint64_t enrolled_seconds = 0;  // Unix time
  ConstBytes chain;
};
Result<MemberRecord, Drop> parse_member_record(ConstBytes body);
ByteVector encode_member_record(std::uint64_t enrolled_seconds, ConstBytes chain);

// Peer tokens are signed by the issuing hub and hub tokens by the network key. Both signatures
// cover the issuer's identity.
void sign_token_record(TokenRecord& record, const Certificate& issuer,
                       const crypto::IdentitySecret& hub, const crypto::NetworkPublic& network);
void sign_token_record(TokenRecord& record, const Certificate& issuer,
                       const crypto::NetworkSecret& network_key);
[[nodiscard]] bool verify_token_record(const TokenRecord& record, const Certificate& issuer,
                                       const crypto::NetworkPublic& network);
// Any hub may cancel any token.
void sign_cancellation(TokenCancellation& cancellation, const crypto::IdentitySecret& hub,
                       const crypto::NetworkPublic& network);
[[nodiscard]] bool verify_cancellation(const TokenCancellation& cancellation,
                                       const Certificate& hub,
                                       const crypto::NetworkPublic& network);

// Packs items into RECORDS messages, repeating signer certificates in each message.
class RecordsWriter {
 public:
  explicit RecordsWriter(const RevocationsDigest& revocations) : revocations_(revocations) {}

  // `hub` is the signer's certificate, or empty for an item without a signer.
  void add(RecordItem::Kind kind, ConstBytes body, ConstBytes hub = {});
  std::vector<ByteVector> take();

 private:
  void put(RecordItem::Kind kind, ConstBytes body);
  void start_message();

  RevocationsDigest revocations_;
  std::vector<ByteVector> completed_;
  ByteVector message_;  // message being built
  ByteVector hub_;      // last signer in message_
};

}  // namespace ginnel::wire

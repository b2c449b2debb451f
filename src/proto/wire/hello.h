// Session setup and teardown: HELLO, REJECTED and GOODBYE.
//
// HELLO is the first inner frame in each direction. It is the only frame that allows trailing
// bytes, so that later versions can extend it.
//
//     0  version min u8     1  version max u8     2  flags u16le
//     4  features u64le    12  epoch u64le       20  chain blob16
//     …  records digest 16   …  software version text8 (optional)   …  time u64le (with kHasTime)
#pragma once
#include <ginnel/result.h>

#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "crypto/hash.h"
#include "proto/wire/frame.h"

namespace ginnel::wire {

inline constexpr std::uint8_t kWireVersion = 6;
// The highest version of the previous release.
inline constexpr std::uint8_t kWireVersionMin = 6;
inline constexpr std::size_t kSoftwareVersionBytesMax = 32;

// Bits of Hello::features that describe the sender, and are therefore not negotiated.
inline constexpr std::uint64_t kNoIpStack = 1;
inline constexpr std::uint64_t kMetered = 2;
inline constexpr std::uint64_t kHasTime = 1 << 24;

bool is_printable(std::string_view text);  // ASCII only

// Borrows from the frame it was parsed from.
struct Hello {
  static constexpr FrameType kType = FrameType::kHello;

  std::uint8_t version_min = kWireVersionMin;
  std::uint8_t version_max = kWireVersion;
  bool certificate_accepted = false;  // the sender has accepted the receiver's certificate
  bool reply_requested = false;       // the sender's certificate is not yet acknowledged
  std::uint64_t features = 0;         // see above; other bits are reserved for extensions
  std::uint64_t epoch = 0;
  ConstBytes chain;  // the certificate; empty if the sender is enrolling
  std::array<std::uint8_t, 16> records_digest{};
  std::string_view software_version;  // informational, printable ASCII; may be empty
  std::uint64_t time = 0;             // a hub's Unix time in seconds, if `features` has kHasTime

  bool has_certificate() const { return !chain.empty(); }
};
// Errors: kBadField (flags that contradict the chain; version min above max).
Result<Hello, Drop> parse_hello(ConstBytes body);
void encode(const Hello& hello, Writer& w);

// The negotiated version and features. negotiate() returns nullopt if there is no common version.
struct Negotiated {
  std::uint8_t version = 0;
  std::uint64_t features = 0;  // supported by both sides
};
std::optional<Negotiated> negotiate(const Hello& local, const Hello& remote);

enum class RejectCode : std::uint16_t {
  kVersion = 1,
  kWrongNetwork = 2,
  kCertificateInvalid = 3,
  kCertificateExpired = 4,  // or not yet valid
  kRevoked = 5,
  kStaleEpoch = 6,
  kMalformed = 7,
  kTokenInvalid = 8,
  kTokenUsed = 9,
  kTokenExpired = 10,
  kTokenCancelled = 11,
  kNameTaken = 12,
  kNotAllowed = 13,
  kNotAHub = 14,
  kBusy = 15,
  kInternal = 16,
  kAddressTaken = 17,       // the overlay address belongs to another Id
  kNotRegistered = 18,      // response to HEARTBEAT from an unregistered node
  kDuplicateIdentity = 19,  // sent to both machines
  kUnconfirmed = 20,        // no hub that the sender knows vouches for the certificate
};

// Rejects a frame. Unknown codes are preserved, since `text` explains them.
struct Rejected {
  static constexpr FrameType kType = FrameType::kRejected;

  FrameType frame_type = FrameType::kPadding;  // type of the rejected frame
  RejectCode code = RejectCode::kInternal;
  std::string_view text;             // human-readable, printable ASCII
  std::uint16_t retry_after_ms = 0;  // kBusy only; 0 if unknown

  static void layout(auto& codec, auto& x) {
    codec(x.frame_type, x.code, x.text);
    if (x.code == RejectCode::kBusy) codec(x.retry_after_ms);
    codec.require(is_printable(x.text));
  }
};

// Graceful session close.
struct Goodbye {
  static constexpr FrameType kType = FrameType::kGoodbye;
  enum class Reason : std::uint8_t {
    kShutdown = 0,
    kRestart = 1,
  };

  Reason reason = Reason::kShutdown;
  std::uint32_t downtime_ms = 0;  // expected downtime; 0 if unknown

  static void layout(auto& codec, auto& x) {
    codec(x.reason, x.downtime_ms);
    codec.require(x.reason <= Reason::kRestart);
  }
};

}  // namespace ginnel::wire

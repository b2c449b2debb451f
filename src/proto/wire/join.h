// Enrollment: a node redeems a token by sending JOIN to a hub over a provisional session. The
// contents of the blobs are defined in proto/records.
//
//   JOIN    0  version u8    1  the token's records blob16    …  enrollment blob16
//   JOINED  0  records blob16
//
// The joiner does not know the hub's release, so it writes JOIN in its oldest version. A HELLO
// without a certificate precedes it in the same packet, and states the whole range.
#pragma once
#include "base/address.h"
#include "crypto/keys.h"
#include "proto/wire/hello.h"

namespace ginnel::wire {

// Anyone may replay it, since it only ever enrolls the identity that signed it. Borrows its bytes.
struct Join {
  static constexpr FrameType kType = FrameType::kJoin;
  static constexpr std::size_t kBytesMax = 2560;
  ConstBytes records;
  ConstBytes enrollment;
  std::uint8_t version = kWireVersionMin;
};
// An earlier version has the same layout and parses, so that the hub can explain its refusal.
// Errors: kBadVersion, for a later version or another layout.
Result<Join, Drop> parse_join(ConstBytes body);
void encode(const Join& join, Writer& w);

struct Joined {
  static constexpr FrameType kType = FrameType::kJoined;
  ConstBytes records;  // the node's membership, then records about the hubs; borrowed

  static void layout(auto& codec, auto& x) { codec.blob16(x.records); }
};

// A hub as displayed and persisted.
struct HubEntry {
  crypto::SessionPublic session;
  std::string name;                    // empty if unknown
  std::vector<std::string> endpoints;  // unresolved "host:port"
  friend bool operator==(const HubEntry&, const HubEntry&) = default;
};

}  // namespace ginnel::wire

// Frames that coordinate a port search (see proto/port_search/search.h).
//
//   PORT_SEARCH        0  id u64le    8  stage u8    9  allocation u8   10  step i8
//                     11  endpoint 18   29  proof u64le   37  flow u16le
//   ADDRESS_CHECK      0  peer id 17   17  address 16   33  nonce u64le
//   ADDRESS_CHALLENGE  0  requester id 17   17  nonce u64le
//   SEARCH_REQUEST     0  peer id 17   17  id u64le   25  finished u8
//   SEARCH_GRANT       0  peer id 17   17  id u64le
#pragma once
#include <ginnel/id.h>

#include "base/address.h"
#include "proto/wire/frame.h"

namespace ginnel::wire {

// How a NAT chooses the external port for a new destination.
struct PortPattern {
  enum class Allocation : std::uint8_t { kFixed, kSequential, kRandom };

  Allocation allocation = Allocation::kFixed;
  std::int8_t step = 0;  // nonzero exactly if sequential
  Endpoint latest;       // the most recent mapping

  static void layout(auto& codec, auto& x) {
    codec(x.allocation, x.step, x.latest);
    codec.require(x.allocation <= Allocation::kRandom);
    codec.require((x.allocation == Allocation::kSequential) == (x.step != 0));
  }
  friend bool operator==(const PortPattern&, const PortPattern&) = default;
};

// The whole state of one side. It is repeated, so it needs no acknowledgment.
struct PortSearch {
  static constexpr FrameType kType = FrameType::kPortSearch;
  enum class Stage : std::uint8_t { kOffer, kAnswer, kSent, kSelected, kBusy, kAbort };

  std::uint64_t id = 0;  // random
  Stage stage = Stage::kOffer;
  PortPattern pattern;
  std::uint64_t proof = 0;  // the nonce of the last AddressChallenge, or 0
  std::uint16_t flow = 0;   // with kSelected, the number in the probe that arrived

  static void layout(auto& codec, auto& x) {
    codec(x.id, x.stage, x.pattern, x.proof, x.flow);
    codec.require(x.stage <= Stage::kAbort);
  }
  friend bool operator==(const PortSearch&, const PortSearch&) = default;
};

// Asks a hub to send `nonce` to `peer`, provided that the hub reaches it at `address`.
struct AddressCheck {
  static constexpr FrameType kType = FrameType::kAddressCheck;

  Id peer;
  Address address;
  std::uint64_t nonce = 0;

  static void layout(auto& codec, auto& x) { codec(x.peer, x.address, x.nonce); }
};

struct AddressChallenge {
  static constexpr FrameType kType = FrameType::kAddressChallenge;

  Id requester;
  std::uint64_t nonce = 0;

  static void layout(auto& codec, auto& x) { codec(x.requester, x.nonce); }
};

// Asks a hub for permission to search with `peer`, or reports the end of that search.
struct SearchRequest {
  static constexpr FrameType kType = FrameType::kSearchRequest;

  Id peer;
  std::uint64_t id = 0;
  bool is_finished = false;

  static void layout(auto& codec, auto& x) { codec(x.peer, x.id, x.is_finished); }
};

struct SearchGrant {
  static constexpr FrameType kType = FrameType::kSearchGrant;

  Id peer;
  std::uint64_t id = 0;

  static void layout(auto& codec, auto& x) { codec(x.peer, x.id); }
};

}  // namespace ginnel::wire

// Distributed lock messages. A node repeats ACQUIRE while it waits for or holds a lock, and the
// Master responds to each, so the protocol tolerates message loss and failover.
//
//   LOCK_REQUEST   0  kind u8
//     ACQUIRE   request id u64le, timestamp u64le, flags u8, name text8, fence u64le;
//               if fence is nonzero: hub id 17, signature 64
//     RELEASE   request id u64le, name text8
//     LIST      request id u64le
//   LOCK_RESPONSE  0  kind u8, request id u64le
//     HELD      timestamp u64le, fence u64le, signature 64
//     QUEUED    timestamp u64le, holder id 17
//     REJECTED  code u8, holder id 17
//     ENTRIES   repeated: name text8, holder id 17, fence u64le, waiters u16le
#pragma once
#include <string>
#include <variant>
#include <vector>

#include "crypto/keys.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

inline constexpr std::size_t kLockNameBytesMax = 64;
// Limit per LIST response. Large enough for the Master's entire lock table.
inline constexpr std::size_t kLockEntriesMax = 2048;

// Accepts 1 to 64 printable, non-space ASCII characters, since names appear in command lines and
// environment variables.
bool is_lock_name(std::string_view text);

// The fields a hub signs when it grants a lock.
struct LockGrant {
  std::string_view name;
  Id holder;
  std::uint64_t fence = 0;
};
crypto::Signature sign_grant(const crypto::IdentitySecret& hub,
                             const crypto::NetworkPublic& network, const LockGrant& grant);
bool verify_grant(const crypto::IdentityPublic& hub, const crypto::NetworkPublic& network,
                  const LockGrant& grant, const crypto::Signature& signature);

struct LockProof {  // a signed grant from a previous Master
  std::uint64_t fence = 0;
  Id hub;
  crypto::Signature signature;
  friend bool operator==(const LockProof&, const LockProof&) = default;
};
struct LockAcquire {
  std::uint64_t request_id = 0;    // chosen by the sender
  std::uint64_t timestamp = 0;     // sender's clock, echoed in the response
  bool no_wait = false;            // fail if the lock is held
  bool allow_provisional = false;  // accept a provisional Master
  std::string name;
  std::optional<LockProof> proof;

  static void layout(auto& codec, auto& x) {
    codec(x.request_id, x.timestamp);
    codec.flags(x.no_wait, x.allow_provisional);
    std::uint64_t fence = x.proof ? x.proof->fence : 0;
    codec(x.name, fence);
    codec.require(is_lock_name(x.name));
    if (fence == 0) return;
    auto& proof = codec.present(x.proof, {.fence = fence});
    codec(proof.hub);
    codec.key(proof.signature);
  }
  friend bool operator==(const LockAcquire&, const LockAcquire&) = default;
};
struct LockRelease {
  std::uint64_t request_id = 0;
  std::string name;

  static void layout(auto& codec, auto& x) {
    codec(x.request_id, x.name);
    codec.require(is_lock_name(x.name));
  }
  friend bool operator==(const LockRelease&, const LockRelease&) = default;
};
struct LockList {
  std::uint64_t request_id = 0;

  static void layout(auto& codec, auto& x) { codec(x.request_id); }
  friend bool operator==(const LockList&, const LockList&) = default;
};

struct LockRequest {
  static constexpr ControlType kControlType = ControlType::kLockRequest;
  static constexpr std::size_t kBytesMax = 18 + 1 + kLockNameBytesMax + 8 + kIdBytes + 64;

  std::variant<LockAcquire, LockRelease, LockList> body;

  static void layout(auto& codec, auto& x) {
    auto kind = static_cast<std::uint8_t>(x.body.index());
    codec(kind);
    codec.alternative(kind, x.body);
  }
  friend bool operator==(const LockRequest&, const LockRequest&) = default;
};

struct LockHeld {
  std::uint64_t timestamp = 0;
  std::uint64_t fence = 0;
  crypto::Signature signature;

  static void layout(auto& codec, auto& x) {
    codec(x.timestamp, x.fence);
    codec.key(x.signature);
  }
  friend bool operator==(const LockHeld&, const LockHeld&) = default;
};
struct LockQueued {
  std::uint64_t timestamp = 0;
  Id holder;  // nil during a new Master's grace period

  static void layout(auto& codec, auto& x) { codec(x.timestamp, x.holder); }
  friend bool operator==(const LockQueued&, const LockQueued&) = default;
};
struct LockRejected {
  enum class Code : std::uint8_t {
    kBusy = 1,         // already held and no_wait was set
    kLost = 2,         // the requester no longer holds the lock
    kFull = 3,         // too many locks
    kProvisional = 4,  // the Master is provisional
    kDenied = 5,       // by the access rules
  };
  Code code = Code::kBusy;
  Id holder;  // nil if none

  static void layout(auto& codec, auto& x) {
    codec(x.code, x.holder);
    codec.require(x.code >= Code::kBusy && x.code <= Code::kDenied);
  }
  friend bool operator==(const LockRejected&, const LockRejected&) = default;
};
struct LockEntry {
  std::string name;
  Id holder;
  std::uint64_t fence = 0;
  std::uint16_t waiters = 0;

  static void layout(auto& codec, auto& x) {
    codec(x.name, x.holder, x.fence, x.waiters);
    codec.require(is_lock_name(x.name));
  }
  friend bool operator==(const LockEntry&, const LockEntry&) = default;
};
using LockEntries = std::vector<LockEntry>;

struct LockResponse {
  static constexpr ControlType kControlType = ControlType::kLockResponse;
  static constexpr std::size_t kEntryBytesMax = 1 + kLockNameBytesMax + kIdBytes + 8 + 2;
  static constexpr std::size_t kBytesMax = 9 + kLockEntriesMax * kEntryBytesMax;

  std::uint64_t request_id = 0;
  std::variant<LockHeld, LockQueued, LockRejected, LockEntries> body;

  static void layout(auto& codec, auto& x) {
    auto kind = static_cast<std::uint8_t>(x.body.index());
    codec(kind, x.request_id);
    codec.alternative(kind, x.body);
    const auto* entries = std::get_if<LockEntries>(&x.body);
    codec.require(!entries || entries->size() <= kLockEntriesMax, Drop::kTooMany);
  }
  friend bool operator==(const LockResponse&, const LockResponse&) = default;
};

}  // namespace ginnel::wire

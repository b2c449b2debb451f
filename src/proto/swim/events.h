// Events that Swim emits to its driver and the application.
#pragma once
#include <optional>
#include <string>
#include <variant>

#include "base/instant.h"
#include "base/strong_int.h"
#include "proto/swim/push_pull_wire.h"

namespace ginnel::swim {

using StreamId = StrongInt<struct StreamIdTag, std::uint32_t>;
using ApprovalId = StrongInt<struct ApprovalIdTag, std::uint32_t>;

// How a stream ended, if it was not closed locally.
enum class StreamEnd : std::uint8_t {
  kClosed,  // orderly close by the peer
  kFailed,  // connect failure or reset
};

enum class JoinError : std::uint8_t {
  kUnreachable,
  kTimeout,
  kRejected,  // no response, an error response, or an unreadable one
  kVersionMismatch,
  kVetoed,  // by the local application
  kBusy,    // local stream limit reached
};

enum class SuspicionSource : std::uint8_t { kNone, kLocalProbe, kGossip, kPushPull };

// A snapshot of one member.
struct MemberInfo {
  std::string name;
  Endpoint endpoint;
  State state = State::kAlive;
  Incarnation incarnation;
  ByteVector meta;
  Vsn vsn = kNoVsn;
  Instant since;                                    // time of the last state change
  std::vector<std::string> suspected_by;            // in order of accusation; retained when dead
  SuspicionSource reason = SuspicionSource::kNone;  // of the last suspicion

  static MemberInfo from(const Alive& alive, State state, Instant since);
  // Borrows from this object.
  Alive alive() const { return {incarnation, name, endpoint, meta, vsn}; }
};

// --- Application events: memberlist's EventDelegate, ConflictDelegate and Delegate.

// A member that was unknown, dead or had left is now alive. Never emitted for the local member.
struct Joined {
  MemberInfo member;
};
// A member's metadata or address has changed.
struct Updated {
  MemberInfo member;
};
struct Suspected {
  MemberInfo member;
  std::string by;
};
// A suspected member has refuted the suspicion.
struct SuspicionCleared {
  MemberInfo member;
};
struct Failed {
  MemberInfo member;
  std::string by;
};
// A member has left gracefully.
struct Left {
  MemberInfo member;
};
// A member was removed from the member table.
struct Reaped {
  MemberInfo member;
};
// The local member has refuted an accusation. `by` names the accuser and may be empty.
struct Refuted {
  Incarnation incarnation;
  std::string by;
};
// Two addresses claim the same name, which may be our own.
struct Conflict {
  MemberInfo existing;
  Endpoint other;
};
struct UserMessage {
  ByteVector bytes;
  bool reliable = false;
  Endpoint from;
};
// The user state that a peer sent in a push/pull exchange.
struct RemoteState {
  ByteVector bytes;
  bool join = false;
};
struct AckPayload {
  std::string name;
  Nanoseconds rtt{};
  ByteVector bytes;
};
// A stream's peer uses a different key or label. Emitted at most once per kKeyMismatchInterval.
// `remote_info` is unauthenticated and may be empty.
struct KeyMismatch {
  Endpoint peer;
  Drop reason;
  bool outbound = false;
  std::string remote_info;
};
// A probe succeeded only over a stream. Emitted at most once per kDatagramsLostInterval.
struct DatagramsLost {
  MemberInfo member;
};
struct LeaveDone {};  // our leave has propagated or timed out

// --- Operation results.
struct JoinDone {
  Endpoint via;
};
struct JoinFailed {
  Endpoint via;
  JoinError error;
  std::string reason;
};
// The join was aborted because a live member at another address has our name.
struct NameTaken {
  MemberInfo holder;
  Endpoint via;
};
// The result of send_reliable().
struct SendDone {
  StreamId stream;
  bool sent = false;
};
// The result of ping().
struct PingDone {
  std::string name;
  std::optional<Nanoseconds> rtt;
};
// See Config::adopt_versions.
struct VersionsAdopted {
  Vsn vsn;
};
// A peer's state was not merged, because of a version mismatch or an application veto.
struct MergeRejected {
  Endpoint from;
  std::string reason;
  JoinError error = JoinError::kVetoed;
};

// --- Approval requests, if enabled in Config. The operation waits until the application resolves
// it.

// The application must respond by calling Swim::resolve_alive().
struct AliveApprovalRequest {
  ApprovalId id;
  MemberInfo member;
};
// The application must respond by calling Swim::resolve_merge().
struct MergeApprovalRequest {
  ApprovalId id;
  std::vector<MemberInfo> members;
};

// A push/pull waits for Swim::provide_state(). See Swim::Delegate.
struct StateRequest {
  bool join = false;
};

// --- TCP commands for the driver. StreamClose must flush pending writes first.
struct StreamOpen {
  StreamId stream;
  Endpoint to;
};
struct StreamWrite {
  StreamId stream;
  ByteVector bytes;
};
struct StreamClose {
  StreamId stream;
};

using EventVariant =
    std::variant<Joined, Updated, Suspected, SuspicionCleared, Failed, Left, Reaped, Refuted,
                 Conflict, UserMessage, KeyMismatch, DatagramsLost, RemoteState, AckPayload,
                 LeaveDone, JoinDone, JoinFailed, NameTaken, VersionsAdopted, SendDone, PingDone,
                 MergeRejected, AliveApprovalRequest, MergeApprovalRequest, StateRequest,
                 StreamOpen, StreamWrite, StreamClose>;
// A distinct type, so that the variant's large special member functions are compiled only in
// events.cc.
struct Event : EventVariant {
  using EventVariant::EventVariant;
  Event(const Event& other);
  Event(Event&& other) noexcept;
  Event& operator=(const Event& other);
  Event& operator=(Event&& other) noexcept;
  ~Event();
};

}  // namespace ginnel::swim

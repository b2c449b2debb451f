// The documents of POST /v1/events and /v1/log, which respond with one line each.
#pragma once
#include "local_api/doc/cluster.h"
#include "local_api/doc/codec.h"

namespace ginnel::doc {

struct LinesRequest {
  bool follow = false;
  std::optional<std::size_t> last;
  bool known_only = false;  // following does not make the node watch all members
  GINNEL_FIELDS(follow, (last, omit_null), (known_only, omit_empty))
};

struct LogLine {
  std::string time;
  std::string level;
  std::string text;
  GINNEL_FIELDS(time, level, text)
};

struct NodeEvent {
  std::string time;
  std::string event;
  std::string severity;  // empty if the line is a ClusterEvent
  std::string code;
  std::string text;
  Object details;
  GINNEL_FIELDS(time, event, severity, (code, or_null), text, (details, flatten))
};

// Which members are set depends on `event`.
struct ClusterEvent {
  std::string time;
  std::string event;
  // Membership changes.
  std::optional<Member> member;
  std::optional<std::uint32_t> incarnation;
  std::optional<std::string> by;
  std::string other;
  // User messages, events and queries.
  std::optional<std::string> name;
  std::optional<std::string> data;  // base64
  std::optional<std::uint64_t> ltime;
  std::optional<std::string> from;
  std::string ticket;
  std::optional<Nanoseconds> remaining;
  std::optional<std::size_t> max_bytes;
  // Keyring changes.
  std::string op;
  std::string fingerprint;
  // Starting and joining.
  std::string bind;
  std::string advertise;
  std::string app;
  std::string via;
  std::optional<std::size_t> members;
  std::string address;
  std::string code;
  std::string text;
  GINNEL_FIELDS(time, event, (member, omit_null), (incarnation, omit_null), (by, omit_null),
                (other, omit_empty), (name, omit_null), (data, omit_null), (ltime, omit_null),
                (from, omit_null), (ticket, omit_empty), (remaining, omit_null),
                (max_bytes, omit_null), (op, omit_empty), (fingerprint, omit_empty),
                (bind, omit_empty), (advertise, omit_empty), (app, omit_empty), (via, omit_empty),
                (members, omit_null), (address, omit_empty), (code, omit_empty), (text, omit_empty))
};

}  // namespace ginnel::doc

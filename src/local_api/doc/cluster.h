// The documents of a gossip cluster. See docs/reference/local-api.md.
#pragma once
#include "local_api/doc/calls.h"
#include "local_api/doc/omitted.h"

namespace ginnel::doc {

struct Member {
  std::string name;
  std::string address;
  std::string state;
  std::uint64_t incarnation = 0;
  std::map<std::string, std::string> tags;
  std::string meta;  // base64
  std::vector<std::uint8_t> vsn;
  Wall since;
  std::vector<std::string> suspected_by;
  GINNEL_FIELDS(name, address, state, incarnation, tags, meta, vsn, since, suspected_by)
};

struct Members {
  std::string self;
  std::string app;
  std::vector<Member> members;
  std::optional<Omitted> omitted{};
  bool partial = false;  // no hub has sent the members that this node does not use
  GINNEL_FIELDS(self, app, members, (omitted, omit_null), (partial, omit_empty))
};

struct MemberTagsRequest {
  std::map<std::string, std::string> set;
  std::vector<std::string> del;
  GINNEL_FIELDS(set, del)
};

struct UserEventRequest {
  std::string name;
  Payload data;
  bool coalesce = true;
  GINNEL_FIELDS(name, (data, flatten), coalesce)
};

struct QueryRequest {
  std::string name;
  Payload data;
  bool ack = true;
  std::vector<std::string> nodes;
  std::map<std::string, std::string> tags;  // patterns
  Nanoseconds timeout = 0ns;                // 0 for serf's default
  GINNEL_FIELDS(name, (data, flatten), ack, nodes, tags, timeout)
};

struct QueryProgress {
  std::string event;  // "ack", "response" or "done"
  std::optional<std::string> from;
  std::optional<std::string> data;  // base64
  std::optional<std::size_t> acks;
  std::optional<std::size_t> responses;
  GINNEL_FIELDS(event, (from, omit_null), (data, omit_null), (acks, omit_null),
                (responses, omit_null))
};

struct ForceLeaveRequest {
  std::string name;
  GINNEL_FIELDS(name)
};

struct KeyringRequest {
  std::string key;  // base64
  GINNEL_FIELDS(key)
};

struct KeyringKey {
  std::string fingerprint;
  std::size_t members = 0;
  bool primary = false;
  GINNEL_FIELDS(fingerprint, members, primary)
};

struct Keyring {
  std::string scope;  // "cluster" or "member"
  std::size_t members = 0;
  std::size_t answered = 0;
  std::vector<Failed> failed;
  std::vector<KeyringKey> keys;
  GINNEL_FIELDS(scope, members, answered, failed, keys)
};

struct MetadataRequest {
  std::string key;
  std::string node;                    // the key's owner
  bool own = false;                    // the owner is this member
  bool prefix = false;                 // for a watch
  bool published = false;              // for a watch
  std::optional<Nanoseconds> timeout;  // for a sync
  Payload data;
  GINNEL_FIELDS(key, (node, omit_empty), (own, omit_empty), (prefix, omit_empty),
                (published, omit_empty), (timeout, omit_null), (data, flatten))
};

struct MetadataEntry {
  std::string event;  // in a watch, "put" or "del"
  std::string version;
  std::string writer;
  std::string time;
  std::string key;
  Payload data;
  std::string node;
  std::optional<std::size_t> bytes;  // in a listing
  GINNEL_FIELDS((event, omit_empty), version, writer, time, (key, omit_empty), (data, flatten),
                (node, omit_empty), (bytes, omit_null))
};

struct MetadataKeys {
  std::vector<MetadataEntry> keys;
  GINNEL_FIELDS(keys)
};

}  // namespace ginnel::doc

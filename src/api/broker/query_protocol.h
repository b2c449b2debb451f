// Gossip queries between a Client and the Broker (see protocol.h).
#pragma once
#include <ginnel/id.h>
#include <ginnel/query.h>

#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel::broker {

// The data of a Call::Kind::kQuery, whose result is a QueryResult.
struct OutgoingQuery {
  QueryOptions options;
  ByteVector data;
};

// The event of a Watch::Kind::kQueries.
struct IncomingQuery {
  std::uint64_t ticket = 0;
  Id from;
  std::string from_name;
  std::string name;
  ByteVector data;
  Instant deadline;
  std::uint32_t response_bytes_max = 0;
};
struct Respond {
  std::uint64_t ticket = 0;
  ByteVector data;
};

// `pattern` is a name, or a prefix followed by `*`.
inline bool matches_query(std::string_view pattern, std::string_view name) {
  return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1))
                                : name == pattern;
}

}  // namespace ginnel::broker

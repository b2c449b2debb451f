/// @file
/// Gossip queries, as in serf: one small question to many members, each of which may respond once.
///
/// @code
///   auto load = node.gossip().on_query("load", [](const auto& q) { (void)q.reply("0.4"); });
///   auto result = other.gossip().query("load", {}, {.tags = {{"zone", "^eu-"}}}).value();
///   for (const auto& response : result.responses) std::puts(response.text().c_str());
/// @endcode
///
/// Queries and responses are best effort. Each is limited to 1,024 bytes when encoded, which leaves
/// about 700 for a query and 900 for a response. Every member can read a query, and hubs can read
/// the responses. In a network, access rules apply as `query/NAME`; a denied member does not
/// respond.
///
/// A handler gets a Request whose channel() is the query's name. Only a member's first reply is
/// sent, and failing the Request sends nothing. Request::reply() fails with kTooLarge or kTimeout.
#pragma once
#include <ginnel/require_cxx20.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace ginnel {

/// A string of any kind. Unlike a `std::string_view` parameter, it leaves an argument of `{}` to
/// the overload for bytes.
template <class T>
concept TextValue = std::is_convertible_v<const T&, std::string_view>;

/// Selects the members that get a query, and when it ends.
struct QueryOptions {
  /// How long responses are collected. Must be positive, and is capped at one hour.
  std::chrono::nanoseconds timeout = std::chrono::seconds(5);
  std::vector<std::string> members = {};  ///< Exact names. Default: all, including the sender.
  std::map<std::string, std::string> tags = {};  ///< RE2 patterns that member tags must contain.
  std::uint32_t max_responses = 0;               ///< Ends the query after this many, unless 0.
};

/// One member's response to a query.
struct QueryResponse {
  std::string from;             ///< The member's name.
  std::vector<std::byte> data;  ///< The payload.

  /// Returns a copy of `data` as a string.
  std::string text() const { return {reinterpret_cast<const char*>(data.data()), data.size()}; }
};

/// What a query has collected, in the order of arrival. Both lists may be empty.
struct QueryResult {
  std::vector<std::string> acks;         ///< The members that got it, even without a handler.
  std::vector<QueryResponse> responses;  ///< At most one per member.
};

}  // namespace ginnel

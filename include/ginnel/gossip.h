/// @file
/// The network's member list, member tags and queries, all of which spread by gossip.
///
/// @code
///   node.gossip().change_tags({.set = {{"zone", "eu-west"}}}).value();
///   for (const auto& member : node.gossip().members().value()) std::puts(member.name.c_str());
/// @endcode
///
/// All calls can fail with kClosed and, on an attached node, with the errors of Node::attach().
#pragma once
#include <ginnel/export.h>
#include <ginnel/future.h>
#include <ginnel/message.h>
#include <ginnel/query.h>
#include <ginnel/subscription.h>
#include <ginnel/types.h>

#include <cstddef>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace ginnel {

namespace api {
class Backend;
}

/// A handle with the lifetime and thread safety of its Node.
class GINNEL_EXPORT Gossip {
 public:
  /// For internal use; call Node::gossip().
  explicit Gossip(api::Backend* backend) : backend_(backend) {}

  /// Returns the gossip member list, including this node, sorted by name. Above
  /// network.watch_limit nodes, it first waits up to 15 s for a hub to send the list.
  Future<Result<std::vector<MemberInfo>, Error>> members() const;
  /// Reports members that join, change, become suspect, fail or leave. Above network.watch_limit
  /// nodes, this makes the node receive all members, and first reports those it did not know.
  Subscription on_member(std::function<void(const MemberInfo&)> handler);
  /// Returns this node's member tags.
  Future<Result<std::map<std::string, std::string>, Error>> tags() const;
  /// Sets and removes member tags. Tags persist across restarts.
  /// Tags that do not fit in 512 bytes overflow into the metadata store, and are not visible to
  /// query filters.
  ///
  /// Errors: kUsage (reserved tag `role`, or that store's limits are exceeded), kClosed.
  Future<Result<void, Error>> change_tags(const TagChanges& changes);
  /// Sends a gossip query (see query.h) and collects the responses. `name` is 1 to 64 bytes.
  ///
  /// Errors: kUsage (invalid name, timeout or pattern), kTooLarge, kWouldBlock (256 pending; a
  /// canceled one counts until its timeout, since gossip still spreads it), kClosed.
  Future<Result<QueryResult, Error>> query(std::string_view name, std::span<const std::byte> data,
                                           const QueryOptions& options = {});
  /// Overload for text.
  Future<Result<QueryResult, Error>> query(std::string_view name, const TextValue auto& text,
                                           const QueryOptions& options = {}) {
    return query(name, std::as_bytes(std::span(std::string_view(text))), options);
  }
  /// Subscribes to gossip queries (see query.h) with this name, or with a prefix followed by `*`.
  Subscription on_query(std::string_view name, std::function<void(const Request&)> handler);

 private:
  api::Backend* backend_;  ///< Null if the Node was moved from.
};

}  // namespace ginnel

/// @file
/// What a node knows about its peers, its hubs, the paths to them and their subscriptions.
///
/// @code
///   for (const auto& peer : node.diagnostics().peers().value()) std::puts(peer.name.c_str());
/// @endcode
///
/// All calls can fail with kClosed and, on an attached node, with the errors of Node::attach().
#pragma once
#include <ginnel/export.h>
#include <ginnel/future.h>
#include <ginnel/id.h>
#include <ginnel/subscription.h>
#include <ginnel/types.h>

#include <chrono>
#include <functional>
#include <string_view>
#include <vector>

namespace ginnel {

namespace api {
class Backend;
}

/// Options for Diagnostics::endpoints().
struct EndpointsOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(10);  ///< How long to wait for the peer.
};

/// A handle with the lifetime and thread safety of its Node.
class GINNEL_EXPORT Diagnostics {
 public:
  /// For internal use; call Node::diagnostics().
  explicit Diagnostics(api::Backend* backend) : backend_(backend) {}

  /// Returns the status of all known peers. Above network.watch_limit nodes, those are only the
  /// ones in use.
  Future<Result<std::vector<PeerInfo>, Error>> peers() const;
  /// Returns the status of all known hubs.
  Future<Result<std::vector<HubInfo>, Error>> hubs() const;
  /// Returns the current path to a peer, or fails with kUnknownPeer. May wait up to 3 s for the
  /// hubs to look it up.
  Future<Result<PathInfo, Error>> path(const PeerRef& peer) const;
  /// Reports every change of the path to a peer.
  Subscription on_path(std::function<void(const PeerInfo&)> handler);
  /// Returns the attempts to reach a peer, as shown by `ginnel why`. Waits and fails like path().
  Future<Result<std::vector<Attempt>, Error>> why(const PeerRef& peer) const;
  /// Asks a node, which may be this one, for its public and LAN endpoints. Access rules treat this
  /// as a request on the channel `ginnel.endpoints`.
  ///
  /// Errors: those of Node::request().
  Future<Result<PeerEndpoints, Error>> endpoints(const PeerRef& peer,
                                                 const EndpointsOptions& options = {});
  /// Returns the live nodes, including this one, that consume or observe `channel`
  /// and that the access rules let this node reach. Changes spread within seconds.
  /// Waits for up to 10 s while the node cannot know them.
  ///
  /// Errors: kHubUnreachable, kUsage (invalid channel), kClosed.
  Future<Result<std::vector<Id>, Error>> subscribers(std::string_view channel) const;
  /// Like subscribers(), for Node::on_request() handlers.
  Future<Result<std::vector<Id>, Error>> responders(std::string_view channel) const;

 private:
  api::Backend* backend_;  ///< Null if the Node was moved from.
};

}  // namespace ginnel

// What belongs in a node's tunnel, in a form that needs no running node. The daemon keeps it in the
// state directory, so that the host can be protected before the daemon starts.
#pragma once
#include <filesystem>
#include <map>

#include "config/config.h"
#include "daemon/host_network/host_layout.h"
#include "io/linux/tun.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

struct SavedScope {
  // A router can cycle through any number of subnets. At this limit, withdrawn ones are forgotten.
  static constexpr std::size_t kOfferedMax = 1024;

  std::string device;  // empty unless it is persistent
  std::vector<Address> addresses;
  Prefix overlay_v4;
  std::vector<Prefix> client_routes;  // TunLinkOptions::routes
  bool uses_exit = false;
  Ranges subnets;  // all that are accepted, with or without a router, and also if they are local
  Ranges local;    // routes.local and the advertised subnets
  std::vector<AcceptRule> assigned;  // by the latest policy that was known
  // The subnets that no rule names, by the selector of the rule that has accepted them.
  std::map<Prefix, std::string> offered;
  // The LANs within the overlay, and the addresses in them that are members'.
  Ranges shared_lans, members;

  // Returns nullopt if the node has never had a TUN device. The file is untrusted, since a regular
  // user may own it while root reads it. Invalid lines are ignored.
  static std::optional<SavedScope> read(const std::filesystem::path& state_directory);
  static SavedScope parse(const std::string& text);
  std::string text() const;
  // Errors: kFile, kPermission.
  Result<void, Error> write(const std::filesystem::path& state_directory) const;

  // Brings `uses_exit`, `subnets`, `local`, `assigned` and `offered` up to date.
  void update_routes(const runtime::Engine& engine);

  friend bool operator==(const SavedScope&, const SavedScope&) = default;
};

// The scope without the accepted subnets, and without an exit node.
TunnelScope configured_scope(const config::Config& config, const io::TunSetup& setup);

}  // namespace ginnel::daemon

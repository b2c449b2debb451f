// The host's resolver service, which routes queries for the network's domain to our DNS server.
// Not thread-safe. Calls block until the service responds or times out.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <string>
#include <vector>

#include "base/address.h"

namespace ginnel::daemon {

struct LinkDnsConfig {
  std::uint32_t link = 0;  // interface index
  std::vector<Endpoint> servers;
  std::vector<std::string> domains;  // routing domains: matching queries go to `servers`
  std::string search_domain;         // likewise, and appended to single-label names
};

class SplitDns {
 public:
  /// Restores the link's previous settings.
  virtual ~SplitDns() = default;

  /// Errors: kPermission, kInternal. On error the link keeps its previous settings.
  virtual Result<void, Error> set_link(const LinkDnsConfig& names) = 0;
  /// Reapplies the last set_link().
  virtual Result<void, Error> reapply() = 0;

  /// Readable when take_changes() should be called.
  virtual int fd() const = 0;
  /// Returns true if the service has restarted or its settings have changed.
  virtual bool take_changes() = 0;
  /// Returns false if the service reports that our settings are gone.
  virtual bool is_set() = 0;
  virtual bool is_running() = 0;
};

/// Connects to the service that the given contents of resolv.conf and nsswitch.conf select.
/// Returns null if there is none, or if this build does not support it.
std::unique_ptr<SplitDns> connect_split_dns(std::string_view resolv_conf,
                                            std::string_view nsswitch_conf);

}  // namespace ginnel::daemon

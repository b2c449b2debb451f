// Configures split DNS in systemd-resolved over D-Bus (org.freedesktop.resolve1(5)), like
// `resolvectl dns` and `resolvectl domain`. The settings outlive this object.
//
// Not thread-safe. Each call blocks for up to two seconds.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/address.h"

struct sd_bus;

namespace ginnel::daemon {

struct LinkDnsConfig {
  std::uint32_t link = 0;  // interface index
  Endpoint server;
  std::vector<std::string> domains;  // routing domains: matching queries go to `server`
  std::string search_domain;         // likewise, and appended to single-label names
};

class Resolved {
 public:
  // Returns null unless the service runs, the given contents of resolv.conf or nsswitch.conf select
  // it, and this build supports it.
  static std::unique_ptr<Resolved> connect(std::string_view resolv_conf,
                                           std::string_view nsswitch_conf);
  // Takes ownership of an open bus. For tests.
  explicit Resolved(sd_bus* bus);
  ~Resolved();
  Resolved(const Resolved&) = delete;

  // Errors: kPermission, kInternal. On error the link is reverted.
  Result<void, Error> set_link(const LinkDnsConfig& config);
  // Readable when take_changes() should be called.
  int fd() const;
  // Returns true if the service has restarted or its settings have changed.
  bool take_changes();
  // Whether the link still has its domains. Returns nullopt if the service does not respond.
  std::optional<bool> is_set();
  bool is_running();
  // Removes the link's settings, whichever process has made them.
  void revert(std::uint32_t link);

 private:
  sd_bus* bus_;
  LinkDnsConfig config_;
  bool changed_ = false;
};

// Returns true if resolv.conf or nsswitch.conf actually directs lookups to systemd-resolved.
bool host_uses_resolved(std::string_view resolv_conf, std::string_view nsswitch_conf);

}  // namespace ginnel::daemon

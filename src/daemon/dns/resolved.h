// Configures split DNS in systemd-resolved over D-Bus (org.freedesktop.resolve1(5)), like
// `resolvectl dns` and `resolvectl domain`. The destructor reverts the link.
//
// Not thread-safe. Each call blocks for up to kCallTimeout.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/instant.h"
#include "daemon/dns/split_dns.h"

struct sd_bus;

namespace ginnel::daemon {

class Resolved final : public SplitDns {
 public:
  static constexpr Nanoseconds kCallTimeout = 2s;

  // Errors: kNotRunning (there is no system bus, or systemd-resolved is not on it).
  static Result<std::unique_ptr<Resolved>, Error> connect();
  // Takes ownership of an open bus. For tests.
  explicit Resolved(sd_bus* bus);
  ~Resolved() override;
  Resolved(const Resolved&) = delete;

  Result<void, Error> set_link(const LinkDnsConfig& names) override;
  Result<void, Error> reapply() override { return set_link(LinkDnsConfig(names_)); }
  int fd() const override;
  bool take_changes() override;
  bool is_set() override;
  bool is_running() override;

 private:
  Result<void, Error> set_servers(const LinkDnsConfig& names);
  Result<void, Error> set_domains(const LinkDnsConfig& names);
  Result<void, Error> set_default_route(std::uint32_t link);
  Result<void, Error> disable_tls(std::uint32_t link);
  void revert();

  sd_bus* bus_;
  LinkDnsConfig names_;
  bool needs_revert_ = false;
  bool changed_ = false;
};

// Returns true if resolv.conf or nsswitch.conf actually directs lookups to systemd-resolved.
bool host_uses_resolved(std::string_view resolv_conf, std::string_view nsswitch_conf);

}  // namespace ginnel::daemon

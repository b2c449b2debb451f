// Makes the network's names resolvable on this host while a TUN device is up (`dns.names`). Uses
// split DNS through systemd-resolved where possible, and /etc/hosts otherwise.
//
// Reverts its settings on destruction. Event loop thread only.
#pragma once
#include <functional>
#include <optional>

#include "daemon/dns/dns_server.h"
#include "daemon/dns/hosts_file.h"
#include "daemon/dns/resolved.h"
#include "daemon/dns/resolver_probe.h"
#include "daemon/dns/short_names.h"
#include "daemon/host_network/reconciler.h"
#include "io/linux/file_watch.h"

namespace ginnel::daemon {

inline constexpr const char* kNoSplitDnsInHosts =
    "split domains need systemd-resolved; with /etc/hosts, their queries go to this host's usual "
    "DNS servers";

struct NamePublisherOptions {
  std::uint32_t link = 0;          // TUN interface index
  std::vector<Address> addresses;  // this node's overlay addresses, IPv4 first
  std::string network;
  Id id;
  std::string name;  // of this node
  ResolverFilter may_forward;
  std::function<void(const std::string&)> on_no_response;  // see DnsServerOptions
  // If it returns false, the query for that name waits for NamePublisher::resume().
  std::function<bool(const NameTable&, const std::string&)> look_up;
  // Keep ShortNames::remembered() across restarts.
  ShortNames::Remembered remembered;
  std::function<void(const ShortNames::Remembered&)> remember;
};

class NamePublisher {
 public:
  // `request_repair` is called when another program may have changed the settings.
  NamePublisher(io::EventLoop& loop, const NamePublisherOptions& options,
                std::function<void()> request_repair);
  ~NamePublisher();
  NamePublisher(const NamePublisher&) = delete;

  // The Reconciler's step: chooses the backend, and restores its settings.
  Repair repair();
  void set(NameTable::Sources sources);
  void set_member(const std::string& name, std::optional<NameTable::Member> member);
  void resume() {
    if (server_) server_->resume();
  }
  bool uses_hosts_file() const { return hosts_.has_value(); }
  // Returns true once `name` resolves, also in its short form unless that is taken. If `name` is
  // empty, returns true once all short forms have been checked.
  bool is_published(std::string_view name);
  // Reports short names that are claimed by another network on this host.
  std::optional<Error> conflict_error() const;
  // Set while this node's own name, or one from the policy, does not resolve through the system
  // resolver.
  std::optional<Error> resolution_error() const;
  // Set while the host sends the queries for a split domain to another server than its resolvers.
  std::optional<Error> split_domain_error() const;
  // Null when using /etc/hosts.
  const DnsServer* server() const { return server_.get(); }

 private:
  bool choose_backend();
  Result<void, Error> open_resolved(std::unique_ptr<Resolved> resolved);
  void close_resolved();
  void open_hosts();
  void close_hosts();
  Result<void, Error> set_link(Resolved& resolved, const DnsServer& server) const;
  void publish();
  void schedule_publish();
  bool prepare(const std::string& name);
  ShortNames::NameSet select_short_names();
  void write_hosts(const std::set<std::string>& short_names);
  void suspect_drift();
  void handle_failed_lookup();
  // Returns nullopt if systemd-resolved does not respond.
  std::optional<bool> is_intact();

  io::EventLoop& loop_;
  NamePublisherOptions options_;
  std::function<void()> request_repair_;
  NameTable table_;
  ShortNames short_names_;
  ResolverProbe probe_;  // for this node's name
  ResolverProbe settings_probe_;
  decltype(wire::DnsSettings::split) split_domains_;
  std::unique_ptr<DnsServer> server_;   // set together with resolved_
  std::unique_ptr<Resolved> resolved_;  // null when using /etc/hosts
  Instant next_resolved_attempt_;
  std::optional<HostsFile> hosts_;
  std::unique_ptr<io::FileWatch> hosts_watch_;  // null if the file cannot be watched
  bool written_ = false;                        // at least one write succeeded
  std::optional<Error> write_error_;            // likewise, but the last one failed
  Instant next_check_;
  bool has_failed_lookup_ = false;  // since the last check
  io::Alarm publish_alarm_;
  Instant publish_bucket_;
};

}  // namespace ginnel::daemon

// Makes the network's names resolvable on this host while a TUN device is up (`dns.names`). Uses
// split DNS through systemd-resolved where possible, and /etc/hosts otherwise.
//
// Restores its settings if another program removes them, and reverts them on destruction. Event
// loop thread only.
#pragma once
#include <functional>
#include <optional>

#include "daemon/dns/dns_server.h"
#include "daemon/dns/hosts_file.h"
#include "daemon/dns/resolver_probe.h"
#include "daemon/dns/short_names.h"
#include "daemon/dns/split_dns.h"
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
  using Notify = std::function<void(const DriftNotice&)>;

  NamePublisher(io::EventLoop& loop, const NamePublisherOptions& options, Notify notify);
  ~NamePublisher();
  NamePublisher(const NamePublisher&) = delete;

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
  // Describes a persistent failure to publish names. Empty if healthy.
  const std::string& problem() const {
    return reconciler_.problem().empty() ? write_error_ : reconciler_.problem();
  }

 private:
  void open_resolved();
  void open_hosts();
  Result<void, Error> set_link(SplitDns& resolved, const DnsServer& server) const;
  void publish();
  void schedule_publish();
  bool prepare(const std::string& name);
  ShortNames::NameSet select_short_names();
  void write_hosts(const std::set<std::string>& short_names);
  void handle_write_result(const Result<void, Error>& done);
  void schedule_reconcile();
  void reconcile();
  bool is_intact();
  Result<void, Error> restore();

  io::EventLoop& loop_;
  NamePublisherOptions options_;
  Notify notify_;
  Reconciler reconciler_;
  NameTable table_;
  ShortNames short_names_;
  ResolverProbe probe_;  // for this node's name
  ResolverProbe settings_probe_;
  decltype(wire::DnsSettings::split) split_domains_;
  std::unique_ptr<DnsServer> server_;   // set together with resolved_
  std::unique_ptr<SplitDns> resolved_;  // null when using /etc/hosts
  bool resolved_was_down_ = false;      // at the last check
  std::optional<HostsFile> hosts_;
  std::unique_ptr<io::FileWatch> hosts_watch_;  // null if the file cannot be watched
  bool written_ = false;                        // at least one write succeeded
  std::string write_error_;
  io::Alarm alarm_;
  bool reconcile_pending_ = false;
  io::Alarm publish_alarm_;
  Instant publish_bucket_;
};

}  // namespace ginnel::daemon

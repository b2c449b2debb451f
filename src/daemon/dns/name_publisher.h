// Makes the network's names resolvable on this host while a TUN device is up (`dns.names`). They go
// into /etc/hosts, which also works while the daemon is stopped. If the host has systemd-resolved,
// a DNS server adds what that file cannot express.
//
// This class decides, and a NameApplier acts. Event loop thread only.
#pragma once
#include <functional>
#include <optional>

#include "daemon/dns/dns_server.h"
#include "daemon/dns/name_applier.h"
#include "daemon/dns/resolver_probe.h"
#include "daemon/host_network/reconciler.h"

namespace ginnel::daemon {

struct NamePublisherOptions {
  std::vector<Address> addresses;  // this node's overlay addresses, IPv4 first
  std::string network;
  std::string name;  // of this node
  ResolverFilter may_forward;
  std::function<void(const std::string&)> on_no_response;  // see DnsServerOptions
  // If it returns false, the query for that name waits for NamePublisher::resume().
  std::function<bool(const NameTable&, const std::string&)> look_up;
};

class NamePublisher {
 public:
  // `reconciler` must pass the result of plan() to a NameApplier, and its report to
  // handle_report().
  NamePublisher(io::EventLoop& loop, const NamePublisherOptions& options,
                NameTable::Sources sources, Reconciler& reconciler);
  ~NamePublisher();
  NamePublisher(const NamePublisher&) = delete;

  NameApplier::Desired plan();
  void handle_report(NameApplier::Report report);
  // Publishes what is scheduled, and has the host's settings checked.
  void request_check();
  void set(NameTable::Sources sources);
  void set_own_name(const std::string& name);
  void set_member(const std::string& name, std::optional<NameTable::Member> member);
  void resume() {
    if (server_) server_->resume();
  }
  // Whether the host has only that file.
  bool uses_hosts_file() const { return report_.backend == NameApplier::Backend::kHosts; }
  // Returns true once `name` resolves, also in its short form unless that is taken. If `name` is
  // empty, returns true once all names do.
  bool is_published(std::string_view name);
  // Reports short names that are claimed by another network on this host.
  std::optional<Error> conflict_error() const;
  // Set while this node's own name, or one from the policy, does not resolve through the system
  // resolver.
  std::optional<Error> resolution_error() const;
  // Null without systemd-resolved.
  const DnsServer* server() const { return server_.get(); }

 private:
  Result<Endpoint, Error> open_server();
  bool update_entries();
  void publish();
  void schedule_publish();
  bool prepare(const std::string& name);
  bool has_short_name(const std::string& name, std::string_view host) const;
  void handle_failed_lookup();

  io::EventLoop& loop_;
  NamePublisherOptions options_;
  Reconciler& reconciler_;
  NameTable table_;
  ResolverProbe probe_;  // for this node's name
  ResolverProbe settings_probe_;
  std::unique_ptr<DnsServer> server_;
  NameApplier::Desired desired_;
  NameApplier::Report report_;  // the latest
  bool has_planned_ = false;
  io::Alarm publish_alarm_;
  Instant publish_bucket_;
};

}  // namespace ginnel::daemon

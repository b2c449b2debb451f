// Applies a node's firewall tables, forwarding settings and routes to the kernel, in an order that
// leaks nothing. They outlive this object, and the next one takes them over. Not thread-safe.
#pragma once
#include "daemon/host_network/host_router.h"
#include "daemon/host_network/host_routes.h"
#include "daemon/host_network/nftables.h"

namespace ginnel::daemon {

class HostConfigurator {
 public:
  struct Outcome {
    std::optional<Error> firewall, forwarding, routes;
    std::string drift;  // describes what had to be restored, if anything
  };

  HostConfigurator(const std::filesystem::path& state_directory, const std::string& device);

  // Idempotent, and cheap if nothing has changed. Fills in `guarded` and `tcp_servers`.
  Outcome apply(Firewall& firewall, std::span<const io::Interface> interfaces,
                HostRoutes::Options options);
  const NftTable& main_table() const { return main_; }
  // Copies of the tables that drop packets, with which another thread can read their counters.
  std::vector<NftTable> filter_tables() const { return {main_, forwarding_}; }
  // The interfaces whose strict rp_filter is currently overridden.
  const std::set<std::string>& loosened_interfaces() const { return loosened_; }

 private:
  Result<void, Error> load_tables(const Firewall& firewall,
                                  std::span<const io::Interface> interfaces);
  void use_marks_for_reverse_paths(const Firewall& firewall);
  void loosen_reverse_paths(const HostLayout& host);

  HostJournal journal_;
  HostRouter router_{journal_};
  HostRoutes routes_{journal_.routing_table()};
  NftTable main_, forwarding_, bridge_;
  std::vector<NftTable> leftovers_;  // the device's other tables, which the first load deletes
  std::optional<std::set<std::uint16_t>> tcp_servers_;  // set while an exit node is accepted
  bool has_applied_ = false;
  std::set<std::string> loosened_;
};

}  // namespace ginnel::daemon

// A write-ahead journal of a node's host changes: sysctls, nftables tables and routing rules. They
// outlive the daemon, so the next one continues the journal, and a later command can revert them.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <optional>
#include <vector>

#include "daemon/host_network/nftables.h"
#include "io/linux/process_identity.h"

namespace ginnel::daemon {

// `key` is relative to /proc/sys/net. Returns nullopt if it does not exist.
std::optional<int> read_net_sysctl(const std::string& key);
bool write_net_sysctl(const std::string& key, int value);

inline constexpr const char* kIpv6Forwarding = "ipv6/conf/all/forwarding";
// The kernel treats any value but 0 alike. Other programs write 1, which shows that they need it.
inline constexpr int kOwnIpv6Forwarding = 2;

// The first of a node's two routing tables. The number also identifies the node's nftables tables.
// It is derived from the directory until it is stored in the journal, where it survives a reboot, a
// change of identity and a restore of the directory, so that a node recognizes saved tables.
std::uint32_t routing_table_of(const std::filesystem::path& state_directory);
void store_routing_table(const std::filesystem::path& state_directory, std::uint32_t table);

class HostJournal {
 public:
  explicit HostJournal(const std::filesystem::path& state_directory);
  HostJournal(const HostJournal&) = delete;

  // Reverts all changes, except for routes that back a kill switch. Returns false if there were
  // none.
  bool revert();
  // Whether the process that made the changes still runs.
  bool has_running_writer() const { return io::is_process_running(writer_); }

  std::uint32_t routing_table() const { return routing_table_; }
  NftTable forwarding_table() const;
  // Call before creating a rule or a persistent table.
  void begin();
  // Saves a sysctl's current value, unless one is already saved.
  void record(const std::string& key);
  bool has_recorded(const std::string& key) const;
  std::vector<std::string> recorded_keys() const;
  // Errors: kPermission.
  Result<void, Error> set(const std::string& key, int value);
  // Restores a sysctl, if its value was saved.
  void undo(const std::string& key);
  void undo_sysctls();

 private:
  void save();

  std::filesystem::path directory_;
  std::uint32_t routing_table_;
  bool has_begun_ = false;
  std::string writer_;  // empty if there are no changes
  std::vector<std::pair<std::string, int>> original_values_;
};

}  // namespace ginnel::daemon

// A write-ahead journal of host changes that would survive a crash: sysctls, nftables tables and
// routing rules. The next `up`, `down` or `doctor --fix` uses it to revert them.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <optional>
#include <vector>

#include "daemon/host_network/nftables.h"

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

inline NftTable main_table_of(const std::string& device) { return NftTable(device + "_main"); }
inline NftTable guard_table_of(const std::string& device) { return NftTable(device + "_guard"); }
inline NftTable bridge_table_of(const std::string& device) {
  return NftTable(device + "_bridge", "bridge");
}

class HostJournal {
 public:
  explicit HostJournal(const std::filesystem::path& state_directory);
  // Reverts all changes, except for routes that back a kill switch.
  ~HostJournal();
  HostJournal(const HostJournal&) = delete;

  // Reverts the changes of a killed node, and deletes stale tables, such as those from a saved
  // ruleset. Returns false if the journal had no changes.
  static bool undo_leftovers(const std::filesystem::path& state_directory);

  std::uint32_t routing_table() const { return routing_table_; }
  NftTable forwarding_table() const;
  // Call before creating a rule or a persistent table.
  void begin();
  // Saves a sysctl's current value, unless one is already saved.
  void record(const std::string& key);
  bool has_recorded(const std::string& key) const;
  // Errors: kPermission.
  Result<void, Error> set(const std::string& key, int value);
  // Restores a sysctl, if its value was saved.
  void undo(const std::string& key);
  void undo_sysctls();

 private:
  void save();

  std::filesystem::path directory_;
  std::uint32_t routing_table_;
  bool is_active_ = false;
  std::vector<std::pair<std::string, int>> original_values_;
};

}  // namespace ginnel::daemon

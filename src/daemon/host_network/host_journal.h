// A write-ahead journal of host changes that would survive a crash: sysctls, nftables tables and
// routing rules. The next `up`, `down` or `doctor --fix` uses it to revert them.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <optional>
#include <vector>

#include "io/linux/process_identity.h"

namespace ginnel::daemon {

// `key` is relative to /proc/sys/net. Returns nullopt if it does not exist.
std::optional<int> read_net_sysctl(const std::string& key);
bool write_net_sysctl(const std::string& key, int value);

inline constexpr const char* kIpv6Forwarding = "ipv6/conf/all/forwarding";
// The kernel treats any value but 0 alike. Other programs write 1, which shows that they need it.
inline constexpr int kOwnIpv6Forwarding = 2;

enum class KillSwitch : std::uint8_t { kKeep, kLift };

// Table names survive a reboot and a change of identity, so that a node recognizes saved copies.
inline std::string main_table_name(const std::string& device) { return device + "_main"; }
inline std::string guard_table_name(const std::string& device) { return device + "_guard"; }
std::string forwarding_table_name(const std::filesystem::path& state_directory);
std::string kill_switch_table_name(const std::filesystem::path& state_directory);
// The kill switch as input for `nft -f`. It exists until the kill switch is lifted.
inline constexpr const char* kKillSwitchFile = "kill-switch.nft";

class HostJournal {
 public:
  HostJournal(const std::filesystem::path& state_directory, std::uint32_t routing_table);
  // Reverts all changes, except for the table and routes of a kill switch.
  ~HostJournal();
  HostJournal(const HostJournal&) = delete;

  // Reverts the changes of a killed node, and deletes stale tables, such as those from a saved
  // ruleset. Returns false if the journal had no changes, or if a kill switch remains.
  static bool undo_leftovers(const std::filesystem::path& state_directory, KillSwitch action);
  // Returns true if the kill switch of a stopped node is blocking traffic.
  static bool is_blocking(const std::filesystem::path& state_directory);

  std::uint32_t routing_table() const { return routing_table_; }
  void set_kill_switch(bool is_on);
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
  void restore_sysctls();
  void save(const std::string& process = io::current_process_identity());

  std::filesystem::path file_;
  std::uint32_t routing_table_;
  bool has_kill_switch_ = false;
  bool is_active_ = false;
  std::vector<std::pair<std::string, int>> original_values_;
};

}  // namespace ginnel::daemon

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

class HostJournal {
 public:
  HostJournal(const std::filesystem::path& state_directory, std::uint32_t routing_table);
  // Reverts all changes, except for the table and routes of a kill switch.
  ~HostJournal();
  HostJournal(const HostJournal&) = delete;

  // Reverts the changes of a killed node. Returns false if there were none, or if a kill switch
  // remains.
  static bool undo_leftovers(const std::filesystem::path& state_directory, KillSwitch action);
  // Returns true if the kill switch of a stopped node is blocking traffic.
  static bool is_blocking(const std::filesystem::path& state_directory);
  // Returns true if a kill switch was never lifted, even though a reboot may have removed it.
  static bool had_kill_switch(const std::filesystem::path& state_directory);
  // Deletes a journal from an earlier boot. The node must not be running.
  static void discard_if_obsolete(const std::filesystem::path& state_directory);

  std::uint32_t routing_table() const { return routing_table_; }
  std::string main_table() const { return "ginnel_" + std::to_string(routing_table_); }
  std::string forwarding_table() const { return main_table() + "_forwarding"; }
  std::string kill_switch_table() const { return main_table() + "_kill_switch"; }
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

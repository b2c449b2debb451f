#include "daemon/host_network/host_journal.h"

#include <sys/stat.h>

#include <algorithm>
#include <fstream>

#include "daemon/host_network/host_routes.h"
#include "daemon/host_network/nftables.h"
#include "io/file.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kJournalName = "host-changes";  // must match store::kHostJournalFile
constexpr const char* kNoProcess = "-";
constexpr const char* kNetSysctlDirectory = "/proc/sys/net/";

// Identifies the current boot and network namespace. A journal written in another is ignored.
std::string boot_and_netns_id() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  std::error_code ignored;
  return boot + "/" + std::filesystem::read_symlink("/proc/self/ns/net", ignored).string();
}

// Restricts which sysctls the journal may restore. The journal is untrusted: a regular user may own
// the directory while root replays it.
bool is_forwarding_setting(const std::string& key) {
  return key.find("..") == key.npos &&
         (key.ends_with("/forwarding") || key.ends_with("/accept_ra") ||
          key.ends_with("/src_valid_mark") || key.ends_with("/rp_filter"));
}

struct Leftovers {
  std::string host, process;
  std::uint32_t routing_table = 0;
  bool has_kill_switch = false;
  std::vector<std::pair<std::string, int>> sysctls;
};

std::optional<Leftovers> read_leftovers(const std::filesystem::path& state_directory) {
  std::ifstream file(state_directory / kJournalName);
  Leftovers out;
  file >> out.host >> out.process >> out.routing_table >> out.has_kill_switch;
  if (!file || !io::is_overlay_table(out.routing_table)) return std::nullopt;
  if (out.host != boot_and_netns_id()) return std::nullopt;
  if (out.process != kNoProcess && io::is_process_running(out.process)) return std::nullopt;
  std::string key;
  for (int value = 0; file >> key >> value;) {
    if (is_forwarding_setting(key)) out.sysctls.emplace_back(key, value);
  }
  return out;
}

// Containers that share the host's network may use the same path for different directories.
std::string table_prefix(const std::filesystem::path& state_directory) {
  struct stat status{};
  (void)::stat(state_directory.c_str(), &status);
  return "ginnel_" + std::to_string(status.st_ino);
}

// A main table needs a daemon on its device, and a guard table needs the device.
void remove_orphaned_tables() {
  const std::vector<std::string> tables = nft_table_names();
  const auto netlink = io::Netlink::open();
  if (!netlink) return;
  const auto links = (*netlink)->interfaces();
  if (!links) return;
  for (const std::string& table : tables) {
    const std::string device = table.substr(0, table.find('_'));
    if (!device.starts_with("ginnel")) continue;
    const auto link = std::ranges::find(*links, device, &io::Interface::name);
    const bool exists = link != links->end();
    if ((table == main_table_name(device) && !(exists && link->lower_up)) ||
        (table == guard_table_name(device) && !exists))
      (void)NftTable(table).load("");
  }
}

bool remove_kill_switch_rules(const std::filesystem::path& state_directory) {
  std::error_code ignored;
  std::filesystem::remove(state_directory / kKillSwitchFile, ignored);
  return NftTable(kill_switch_table_name(state_directory)).load("").has_value();
}

}  // namespace

std::string forwarding_table_name(const std::filesystem::path& state_directory) {
  return table_prefix(state_directory) + "_forwarding";
}

std::string kill_switch_table_name(const std::filesystem::path& state_directory) {
  return table_prefix(state_directory) + "_kill_switch";
}

std::optional<int> read_net_sysctl(const std::string& key) {
  int value = 0;
  return std::ifstream(kNetSysctlDirectory + key) >> value ? std::optional(value) : std::nullopt;
}

bool write_net_sysctl(const std::string& key, int value) {
  std::ofstream file(kNetSysctlDirectory + key);
  return static_cast<bool>(file << value << std::flush);
}

HostJournal::HostJournal(const std::filesystem::path& state_directory, std::uint32_t routing_table)
    : file_(state_directory / kJournalName), routing_table_(routing_table) {
  // Take over an active kill switch, whose table differs if the node's identity has changed.
  const auto leftovers = read_leftovers(state_directory);
  if (leftovers && leftovers->has_kill_switch) routing_table_ = leftovers->routing_table;
}

HostJournal::~HostJournal() {
  if (!is_active_) return;
  restore_sysctls();
  (void)NftTable(forwarding_table_name(file_.parent_path())).load("");
  if (has_kill_switch_) {
    save(kNoProcess);
    return;
  }
  // An empty plan removes all routes and rules. On failure, the journal stays for another attempt.
  if (!remove_kill_switch_rules(file_.parent_path()) || !HostRoutes(routing_table_).apply()) return;
  std::error_code ignored;
  std::filesystem::remove(file_, ignored);
}

bool HostJournal::undo_leftovers(const std::filesystem::path& state_directory, KillSwitch action) {
  remove_orphaned_tables();
  const auto leftovers = read_leftovers(state_directory);
  if (!leftovers) {
    (void)NftTable(forwarding_table_name(state_directory)).load("");
    if (action == KillSwitch::kLift) remove_kill_switch_rules(state_directory);
    return false;
  }
  HostJournal stale(state_directory, leftovers->routing_table);
  stale.is_active_ = true;
  stale.has_kill_switch_ = leftovers->has_kill_switch && action == KillSwitch::kKeep;
  stale.original_values_ = leftovers->sysctls;
  return !stale.has_kill_switch_;
}

bool HostJournal::is_blocking(const std::filesystem::path& state_directory) {
  const auto leftovers = read_leftovers(state_directory);
  return (leftovers && leftovers->has_kill_switch) ||
         NftTable(kill_switch_table_name(state_directory)).has_rules();
}

void HostJournal::set_kill_switch(bool is_on) {
  if (std::exchange(has_kill_switch_, is_on) != is_on) save();
}

void HostJournal::begin() {
  if (!std::exchange(is_active_, true)) save();
}

bool HostJournal::has_recorded(const std::string& key) const {
  return std::ranges::any_of(original_values_,
                             [&](const auto& entry) { return entry.first == key; });
}

void HostJournal::record(const std::string& key) {
  const auto value = read_net_sysctl(key);
  if (!value || has_recorded(key)) return;
  std::erase_if(original_values_, [](const auto& entry) { return !read_net_sysctl(entry.first); });
  original_values_.emplace_back(key, *value);
  save();
}

Result<void, Error> HostJournal::set(const std::string& key, int value) {
  if (read_net_sysctl(key).value_or(value) == value) return {};
  record(key);
  if (write_net_sysctl(key, value)) return {};
  return Fail(Error{Errc::kPermission, "cannot write " + (kNetSysctlDirectory + key),
                    "routing requires root; in a container, enable forwarding from the host"});
}

void HostJournal::undo(const std::string& key) {
  const auto saved =
      std::ranges::find_if(original_values_, [&](const auto& entry) { return entry.first == key; });
  if (saved == original_values_.end()) return;
  write_net_sysctl(key, saved->second);
  original_values_.erase(saved);
  save();
}

void HostJournal::undo_sysctls() {
  restore_sysctls();
  save();
}

void HostJournal::restore_sysctls() {
  // We never set ip_forward, so if it is on, another program now depends on forwarding.
  const bool others_forward = read_net_sysctl("ipv4/ip_forward") == 1;
  const bool others_forward_ipv6 = read_net_sysctl(kIpv6Forwarding) == 1;
  for (; !original_values_.empty(); original_values_.pop_back()) {
    const auto& [key, value] = original_values_.back();
    const bool is_needed = key.starts_with("ipv6/")
                               ? others_forward_ipv6
                               : others_forward && key.ends_with("/forwarding");
    if (!is_needed) write_net_sysctl(key, value);
  }
}

// Best effort: on a full disk, changes leak only if the node also crashes.
void HostJournal::save(const std::string& process) {
  std::string text = boot_and_netns_id() + " " + process + " " + std::to_string(routing_table_) +
                     (has_kill_switch_ ? " 1\n" : " 0\n");
  for (const auto& [key, value] : original_values_)
    text += key + " " + std::to_string(value) + "\n";
  (void)io::make_directory(file_.parent_path(), 0700);  // an ephemeral node may have none
  (void)io::write_file(file_, bytes_of(text), {.mode = 0600});
}

}  // namespace ginnel::daemon

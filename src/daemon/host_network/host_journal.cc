#include "daemon/host_network/host_journal.h"

#include <sys/stat.h>

#include <algorithm>
#include <fstream>
#include <ranges>
#include <sstream>

#include "daemon/host_network/host_routes.h"
#include "io/file.h"

namespace ginnel::daemon {
namespace {

constexpr const char* kJournalName = "host-changes";  // must match store::kHostJournalFile
// Replaces the host and the process in a journal that has no changes.
constexpr const char* kNoChanges = "- -";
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

struct JournalFile {
  std::string host, process;
  std::uint32_t routing_table = 0;
  std::vector<std::pair<std::string, int>> sysctls;
};

std::optional<JournalFile> read_journal(const std::filesystem::path& state_directory) {
  const auto bytes = io::read_file(state_directory / kJournalName);
  if (!bytes) return std::nullopt;
  std::istringstream file{std::string(as_string_view(*bytes))};
  JournalFile out;
  std::filesystem::path origin;
  file >> out.host >> out.process >> out.routing_table >> origin;
  if (!file || !io::is_overlay_table(out.routing_table)) return std::nullopt;
  // A copy next to the original belongs to another node.
  std::error_code ignored;
  if (exists(origin / kJournalName, ignored) && !equivalent(origin, state_directory, ignored))
    return std::nullopt;
  std::string key;
  for (int value = 0; file >> key >> value;) {
    if (is_forwarding_setting(key)) out.sysctls.emplace_back(key, value);
  }
  return out;
}

// Best effort: on a full disk, a later command cannot revert the sysctls.
void write_journal(const std::filesystem::path& state_directory, const std::string& writer,
                   std::uint32_t routing_table, const std::string& sysctls = "") {
  std::error_code ignored;
  std::ostringstream text;
  text << writer << " " << routing_table << " " << absolute(state_directory, ignored) << "\n"
       << sysctls;
  (void)io::make_directory(state_directory, 0700);  // an ephemeral node may have none
  (void)io::write_file(state_directory / kJournalName, bytes_of(text.str()), {.mode = 0600});
}

}  // namespace

// Containers that share the host's network may use the same path for different directories. If
// the directory does not exist yet, their root directories tell them apart.
std::uint32_t routing_table_of(const std::filesystem::path& state_directory) {
  if (const auto journal = read_journal(state_directory)) return journal->routing_table;
  struct stat status{};
  if (::stat(state_directory.c_str(), &status) != 0) (void)::stat("/", &status);
  std::error_code ignored;
  const std::size_t hash =
      std::hash<std::string>()(std::to_string(status.st_dev) + ":" + std::to_string(status.st_ino) +
                               weakly_canonical(state_directory, ignored).string());
  return io::kFirstOverlayTable + static_cast<std::uint32_t>(hash % (io::kOverlayTables / 2) * 2);
}

void store_routing_table(const std::filesystem::path& state_directory, std::uint32_t table) {
  if (!read_journal(state_directory)) write_journal(state_directory, kNoChanges, table);
}

std::optional<int> read_net_sysctl(const std::string& key) {
  int value = 0;
  return std::ifstream(kNetSysctlDirectory + key) >> value ? std::optional(value) : std::nullopt;
}

bool write_net_sysctl(const std::string& key, int value) {
  std::ofstream file(kNetSysctlDirectory + key);
  return static_cast<bool>(file << value << std::flush);
}

HostJournal::HostJournal(const std::filesystem::path& state_directory)
    : directory_(state_directory), routing_table_(routing_table_of(state_directory)) {
  const auto journal = read_journal(state_directory);
  if (!journal || journal->host != boot_and_netns_id()) return;
  writer_ = journal->process;
  original_values_ = journal->sysctls;
}

bool HostJournal::revert() {
  undo_sysctls();
  (void)forwarding_table().load("");
  // An empty plan removes all routes and rules. On failure, the journal stays for another attempt.
  HostRoutes routes(routing_table_);
  const bool is_done = routes.blocking_table() || routes.apply();
  if (std::exchange(writer_, "").empty()) return false;
  if (is_done) write_journal(directory_, kNoChanges, routing_table_);
  return true;
}

NftTable HostJournal::forwarding_table() const {
  return NftTable("ginnel_" + std::to_string(routing_table_) + "_forwarding");
}

void HostJournal::begin() {
  if (!std::exchange(has_begun_, true)) save();
}

std::vector<std::string> HostJournal::recorded_keys() const {
  return original_values_ | std::views::keys | std::ranges::to<std::vector>();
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
  if (original_values_.empty()) return;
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
  save();
}

void HostJournal::save() {
  std::string sysctls;
  for (const auto& [key, value] : original_values_)
    sysctls += key + " " + std::to_string(value) + "\n";
  writer_ = io::current_process_identity();
  write_journal(directory_, boot_and_netns_id() + " " + writer_, routing_table_, sysctls);
}

}  // namespace ginnel::daemon

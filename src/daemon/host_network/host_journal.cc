#include "daemon/host_network/host_journal.h"

#include <algorithm>
#include <fstream>

#include "daemon/host_network/host_routes.h"
#include "daemon/host_network/nftables.h"
#include "io/file.h"
#include "io/process_mark.h"

namespace ginnel::runtime {
namespace {

constexpr const char* kJournalName = "host-changes";
constexpr const char* kSettingsFolder = "/proc/sys/net/";

// A journal of another boot or another network namespace says nothing about this one.
std::string this_host() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  std::error_code ignored;
  return boot + "/" + std::filesystem::read_symlink("/proc/self/ns/net", ignored).string();
}

bool write_setting(const std::string& key, int value) {
  std::ofstream file(kSettingsFolder + key);
  return static_cast<bool>(file << value << std::flush);
}

// The folder may belong to a user, while root reads the journal.
bool is_forwarding_setting(const std::string& key) {
  return key.find("..") == key.npos &&
         (key.ends_with("/forwarding") || key.ends_with("/accept_ra"));
}

}  // namespace

std::optional<int> read_setting(const std::string& key) {
  int value = 0;
  return std::ifstream(kSettingsFolder + key) >> value ? std::optional(value) : std::nullopt;
}

HostJournal::HostJournal(const std::filesystem::path& state_folder, io::InterfaceIndex device)
    : file_(state_folder / kJournalName), device_(device) {}

HostJournal::~HostJournal() {
  if (!has_begun_) return;
  undo_forwarding();
  (void)HostRoutes(device_).put_back();  // it wants no rules, so this removes them
  std::error_code ignored;
  std::filesystem::remove(file_, ignored);
}

bool HostJournal::undo_leftovers(const std::filesystem::path& state_folder) {
  std::ifstream file(state_folder / kJournalName);
  std::string host, process, key;
  std::uint32_t device = 0;
  file >> host >> process >> device;
  if (!file || host != this_host() || io::is_process_running(process)) return false;
  HostJournal left(state_folder, io::InterfaceIndex(device));
  left.has_begun_ = true;
  for (int value = 0; file >> key >> value;) {
    if (is_forwarding_setting(key)) left.before_.emplace_back(key, value);
  }
  return true;
}

void HostJournal::begin() {
  if (!std::exchange(has_begun_, true)) save();
}

bool HostJournal::remembers(const std::string& key) const {
  return std::ranges::any_of(before_, [&](const auto& entry) { return entry.first == key; });
}

void HostJournal::remember(const std::string& key) {
  const auto value = read_setting(key);
  if (!value || remembers(key)) return;
  std::erase_if(before_, [](const auto& entry) { return !read_setting(entry.first); });
  before_.emplace_back(key, *value);
  save();
}

Result<void, Error> HostJournal::set(const std::string& key, int value) {
  if (read_setting(key).value_or(value) == value) return {};
  remember(key);
  if (write_setting(key, value)) return {};
  return Fail(Error{Errc::kPermission, "cannot write " + (kSettingsFolder + key),
                    "a router needs root; in a container, switch forwarding on from outside"});
}

void HostJournal::undo_forwarding() {
  // We never set ip_forward. If it is on, another program needs forwarding by now.
  const bool others_forward = read_setting("ipv4/ip_forward") == 1;
  for (; !before_.empty(); before_.pop_back()) {
    const auto& [key, value] = before_.back();
    if (!(others_forward && key.starts_with("ipv4/"))) write_setting(key, value);
  }
  if (!lacks_table(table())) (void)run_nft(table_removal(table()));
  save();
}

// A full disk does not stop a router. Then only a crash leaves the changes behind.
void HostJournal::save() {
  std::string text =
      this_host() + " " + io::own_process_mark() + " " + std::to_string(device_.value()) + "\n";
  for (const auto& [key, value] : before_) text += key + " " + std::to_string(value) + "\n";
  (void)io::write_file(file_, bytes_of(text), {.mode = 0600});
}

}  // namespace ginnel::runtime

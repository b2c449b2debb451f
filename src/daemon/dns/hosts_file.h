// Maintains a marked block of peer names in /etc/hosts. The block outlives this object, for as long
// as the node's TUN device exists.
//
// The file is edited in place, because it may be a bind mount, and under a lock, because other
// nodes on the host have their own blocks. Each write also removes stale blocks.
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>

#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace ginnel::daemon {

// Larger files are never rewritten.
inline constexpr std::size_t kHostsBytesMax = std::size_t{4} << 20;
inline constexpr const char* kHostsPath = "/etc/hosts";

// Returns an empty string if the file cannot be read, or exceeds kHostsBytesMax.
std::string read_system_file(const std::filesystem::path& path);

class HostsFile {
 public:
  HostsFile(std::filesystem::path path, const Id& id, std::string device);
  HostsFile(const HostsFile&) = delete;

  // Writes `lines` if they changed, omitting short names already claimed by another network. Leaves
  // the file unchanged on failure. Errors: kFile, kPermission.
  Result<void, Error> write(const std::string& lines);
  // Restores the lines from the last write().
  Result<void, Error> rewrite() { return replace(desired_.value_or("")); }
  // Short names omitted because another network claimed them.
  const std::set<std::string>& conflicting_names() const { return conflicts_; }
  // Returns true if the file still contains the block as written.
  bool is_intact() const;
  // A replaced file lacks the service user's ACL entry. If it is not writable, asks
  // ginnel-hosts.socket to restore that entry, without waiting. Does nothing without that unit.
  void request_access() const;

 private:
  Result<void, Error> replace(const std::string& lines);
  std::string foreign_text(const std::string& text) const;

  std::filesystem::path path_;
  std::string id_, process_, device_;
  std::optional<std::string> desired_;  // passed to the last write()
  std::set<std::string> conflicts_;
  std::string written_;      // actually written; empty if no block
  bool has_failed_ = false;  // the last write
};

// Returns true if the file has a stale block.
bool has_stale_names(const std::filesystem::path& path);
// Removes such blocks, and that of this process if its device is gone. Errors: as
// HostsFile::write().
Result<void, Error> remove_stale_names(const std::filesystem::path& path);

}  // namespace ginnel::daemon

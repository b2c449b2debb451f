// A node's state directory. Keys and the enrollment are files, so that the identity survives the
// loss of the database, which holds everything else.
//
// The directory has mode 0700 and the files 0600. Calls block on disk I/O.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "io/file.h"
#include "store/database.h"

namespace ginnel::store {

inline constexpr std::string_view kDatabaseFile = "state.db";
// The daemon's files that describe and protect the host. They survive a change of identity.
inline constexpr std::string_view kHostJournalFile = "host-changes";
inline constexpr std::string_view kKillSwitchFile = "kill-switch.nft";
inline constexpr std::string_view kSavedScopeFile = "tunnel-scope";
inline constexpr std::string_view kAssignedExitFile = "assigned-exit";

// Accepts 1 to 64 characters from a-z, 0-9, ".", "_" and "-", starting with a letter.
bool is_state_name(std::string_view name);

class StateStore {
 public:
  // Creates the directory if necessary. Errors: kPermission, kFile.
  static Result<StateStore, Error> open(const std::filesystem::path& directory);
  // For an ephemeral node: holds nothing and discards all writes. `directory` need not exist.
  static StateStore discarding(std::filesystem::path directory);
  bool is_discarding() const { return is_discarding_; }

  // Requires !is_discarding().
  Database database() const { return Database(directory_ / kDatabaseFile); }
  // Reads one row, or nullopt if there is none. Errors: kFile (corrupt) and those of Database.
  Result<std::optional<ByteVector>, Error> get(std::string_view name) const;
  // Commits one row.
  Result<void, Error> put(std::string_view name, ConstBytes bytes) const;

  // Returns nullopt if the file does not exist. Requires is_state_name(name). Errors: kKeyFileMode
  // (readable by others), kFile, kPermission; for "*.key" the last two become kKeyUnreadable.
  Result<std::optional<ByteVector>, Error> read_file(std::string_view name) const;
  // On error (kFile, kPermission) the old content is preserved.
  Result<void, Error> write_file(std::string_view name, ConstBytes bytes) const;
  // Zeroes and removes the file, if it exists. Errors: kFile, kPermission.
  Result<void, Error> erase(std::string_view name) const;
  // Erases all files and removes the directory.
  Result<void, Error> erase_all() const;
  // Also preserves the files that describe the host.
  Result<void, Error> erase_except(std::initializer_list<std::string_view> preserved) const;

  const std::filesystem::path& directory() const { return directory_; }

 private:
  explicit StateStore(std::filesystem::path directory) : directory_(std::move(directory)) {}
  std::filesystem::path directory_;
  bool is_discarding_ = false;
};

}  // namespace ginnel::store

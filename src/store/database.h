// A node's state as named, checksummed rows in a SQLite database.
//
// Each call opens its own connection and runs one transaction, so a Database may be used from any
// thread or process. Calls block on disk I/O.
#pragma once
#include <ginnel/error.h>

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace ginnel::store {

using Records = std::map<std::string, ByteVector>;

// The contents of the database at one instant.
struct Snapshot {
  Records records{};                   // those with a valid checksum
  std::vector<std::string> corrupt{};  // the names of the others
  bool is_malformed = false;           // the file's structure is corrupt, so nothing was read
};

class Database {
 public:
  // Stored as `PRAGMA user_version`. Increment it when a table or a row's encoding changes.
  static constexpr int kSchemaVersion = 4;
  // State from 0.5 and earlier: this version has the same table and rows. A commit replaces it.
  static constexpr int kSchemaVersionMin = 3;
  // How long to wait for another process's transaction, such as the read of a backup.
  static constexpr int kBusyTimeoutMs = 5000;

  explicit Database(std::filesystem::path file) : path_(std::move(file)) {}

  // Reads and verifies everything. A missing file is an empty database. Errors: kVersion (another
  // schema), kFile, kPermission.
  Result<Snapshot, Error> snapshot() const;
  // Reads and verifies one row. Errors: as above, and kFile if it is corrupt.
  Result<std::optional<ByteVector>, Error> get(std::string_view name) const;
  // Durably writes all of these rows or none, creating the file if necessary. An empty value
  // deletes its row. Errors: as above.
  Result<void, Error> commit(const Records& records, int busy_timeout_ms = kBusyTimeoutMs) const;
  // Atomically replaces the file, even if it is malformed. Nothing else may be writing to it.
  // Errors: kFile, kPermission.
  Result<void, Error> replace(const Records& records) const;

  const std::filesystem::path& path() const { return path_; }

 private:
  bool exists() const;

  std::filesystem::path path_;
};

}  // namespace ginnel::store

// The default backend of the key-value store: one SQLite file for each generation.
//
// All calls up to a sync() form one transaction, so a batch of writes costs one fsync, and a backup
// in another process sees one state.
#pragma once
#include <filesystem>

#include "proto/kv/storage.h"
#include "store/sqlite_connection.h"

namespace ginnel::kv {

inline constexpr std::string_view kReplacedDirectory = "replaced";

// The files of all generations in a state directory.
std::vector<std::filesystem::path> list_store_files(const std::filesystem::path& directory);
// Moves them below kReplacedDirectory, so that a new identity neither serves nor destroys them.
// Errors: kFile.
Result<void, Error> set_store_files_aside(const std::filesystem::path& directory);

class SqliteStorage final : public Storage {
 public:
  // Of the file's pages in use. It keeps a backup small enough for a hub's memory.
  static constexpr std::size_t kQuotaBytes = std::size_t{128} << 20;

  // Only the first commit creates the file.
  SqliteStorage(const std::filesystem::path& directory, const StoreAddress& store,
                std::size_t quota_bytes = kQuotaBytes)
      : path_(directory / (storage_name(store) + ".db")), quota_bytes_(quota_bytes) {}

  // For another process than the hub. It never checkpoints, which can corrupt a file that the hub
  // is writing with SQLite before 3.51.3.
  void set_read_only() { is_read_only_ = true; }

  Result<View, Response> read(const Query& query) override;
  Result<std::uint64_t, Response> commit(const Transaction& transaction) override;
  Result<void, Response> sync() override;

 private:
  Result<bool, Response> begin();
  void checkpoint();
  Result<void, Error> create() const;
  std::optional<Entry> read_row() const;
  std::uint64_t query_number(std::string_view sql);
  bool is_over_quota();
  Response error(Status status) const;

  const std::filesystem::path path_;
  const std::size_t quota_bytes_;
  bool is_read_only_ = false;
  std::optional<store::SqliteConnection> db_;
  bool is_configured_ = false;
  bool in_transaction_ = false;
  bool is_dirty_ = false;
  std::optional<bool> is_over_quota_;  // checked once per transaction
  std::uint64_t sequence_ = 0;
};

}  // namespace ginnel::kv

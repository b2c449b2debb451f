// An outbox in a SQLite file, which one instance at a time can open.
//
// Not thread-safe. Calls block on disk I/O.
#pragma once
#include "api/outbox/scheduler/storage.h"
#include "io/file.h"
#include "io/fork_guard.h"
#include "store/sqlite_connection.h"

namespace ginnel::outbox {

class SqliteStorage final : public Storage {
 public:
  // Creates the file or verifies all of it. Errors: kAlreadyRunning, kFile, kPermission, kVersion.
  static Result<std::unique_ptr<SqliteStorage>, Error> open(const std::filesystem::path& path);

  Result<void, Error> commit(std::span<const Entry> added, const Costs& removed,
                             const ClockReading& clock) override;
  Result<void, Error> record_failures(const FailedDeliveries& failed) override;
  Result<std::vector<Entry>, Error> release_dead_letters(std::string_view id,
                                                         DeadLetterAction action) override;
  void scan(const Destination& to, Sequence after, Age age, const Visitor& visit) override;
  void scan_by_expiry(ExpiryKey after, const Visitor& visit) override;
  void scan_dead_letters(const Visitor& visit) override;

  const Recovered& recovered() const override { return recovered_; }
  const Usage& usage() const override { return usage_; }
  const std::optional<Error>& failure() const override { return failure_; }

 private:
  SqliteStorage(std::filesystem::path path, io::LockFile lock);
  Result<void, Error> recover();
  Result<void, Error> reserve_journal();
  Result<void, Error> finish_transaction(Usage usage);
  void add_header_columns();
  void find_oldest(Usage& usage);
  void visit_rows(const Visitor& visit);
  Error corrupt_error() const;
  Error database_error(const std::string& operation) const;

  const std::filesystem::path path_;
  const io::LockFile lock_;
  const io::ForkGuard fork_guard_;  // keeps a child from holding the lock
  store::SqliteConnection db_;
  bool has_reserve_ = false;
  Age committed_at_{};
  Recovered recovered_;
  Usage usage_;
  std::optional<Error> failure_;
};

}  // namespace ginnel::outbox

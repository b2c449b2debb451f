// Saves a replica of the metadata store in the background, one row per entry.
//
// It has a database of its own, so that a large commit never delays a vote or an enrollment. While
// the disk fails, the newest value of each row waits in memory. Event loop thread only.
#pragma once
#include <atomic>
#include <thread>

#include "io/event_loop.h"
#include "store/database.h"

namespace ginnel::store {

inline constexpr std::string_view kMetadataFile = "metadata.db";

class MetadataFile {
 public:
  // Changes within this time share a transaction.
  static constexpr Nanoseconds kBatchDelay = 100ms;
  // How often the worker is checked while a flush() waits for it.
  static constexpr Nanoseconds kFlushPollInterval = 1ms;
  static constexpr Nanoseconds kRetryInterval = 5s;

  enum class Mode { kThread, kInline };
  // Receives damage found by load(), and the first of consecutive failures to save.
  using ErrorHandler = std::function<void(const std::string&)>;
  using Done = std::function<void(const Result<void, Error>&)>;

  // `loop` must outlive this object.
  MetadataFile(const std::filesystem::path& directory, io::EventLoop& loop, Mode mode,
               ErrorHandler on_error);
  // Waits for a last attempt to save everything.
  ~MetadataFile();
  MetadataFile(const MetadataFile&) = delete;
  MetadataFile& operator=(const MetadataFile&) = delete;

  // Returns the intact rows, since other replicas can supply the rest. Errors: those of
  // Database::snapshot().
  Result<Records, Error> load();
  // An empty value deletes the row.
  void stage(const std::string& name, ByteVector value);
  // Calls `done` once the staged rows are on disk, or with kFile. Concurrent calls share a commit.
  void flush(Done done);
  // Blocks until every flush() has completed, for a caller that keeps the loop from running.
  void wait();
  // Set from a failed commit until one succeeds.
  const std::optional<Error>& last_error() const { return last_error_; }

 private:
  void schedule(Nanoseconds delay);
  bool has_waiters() const { return !waiters_.empty() || !batch_waiters_.empty(); }
  void handle_alarm();
  void start_commit();
  void finish_commit();

  Database database_;
  io::EventLoop& loop_;
  Mode mode_;
  ErrorHandler on_error_;
  io::Alarm alarm_;
  bool is_scheduled_ = false;
  Records pending_;
  std::vector<Done> waiters_;  // for `pending_`
  std::vector<Done> batch_waiters_;
  std::optional<Error> last_error_;

  // While `is_committing_`, only the worker uses `batch_` and `result_`.
  std::thread worker_;
  std::atomic<bool> is_committing_ = false;
  Records batch_;
  Result<void, Error> result_;
};

}  // namespace ginnel::store

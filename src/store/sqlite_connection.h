// A connection to an existing SQLite database. It prepares each statement once and keeps it, so
// values belong in parameters. Not thread-safe. Calls block on disk I/O.
#pragma once
#include <sqlite3.h>

#include <filesystem>
#include <map>
#include <memory>
#include <variant>

#include "base/bytes.h"
#include "io/blocking.h"
#include "io/system_error.h"

namespace ginnel::store {

// Like Reader and Writer, a connection keeps its first error and ignores later calls. Destroying it
// rolls back an open transaction.
class SqliteConnection {
 public:
  using Parameter = std::variant<ConstBytes, std::int64_t>;

  explicit SqliteConnection(const std::filesystem::path& file, int busy_timeout_ms = 0,
                            int mode = SQLITE_OPEN_READWRITE) {
    io::assert_may_block("opening a database");
    // SQLite would wait indefinitely for a writer if one of its files were a FIFO.
    for (const char* suffix : {"", "-journal", "-wal", "-shm"}) {
      if (std::error_code ignored; std::filesystem::is_fifo(file.string() + suffix, ignored))
        status_ = SQLITE_CANTOPEN;
    }
    if (ok()) check(sqlite3_open_v2(file.string().c_str(), &db_, mode, nullptr));
    if (ok()) check(sqlite3_busy_timeout(db_, busy_timeout_ms));
  }
  SqliteConnection(const SqliteConnection&) = delete;
  SqliteConnection& operator=(const SqliteConnection&) = delete;
  ~SqliteConnection() {
    for (const auto& [sql, statement] : statements_) sqlite3_finalize(statement);
    sqlite3_close(db_);
  }

  // Starts a statement and ends the previous one. `parameters` must stay valid until its last row.
  void query(std::string_view sql, std::initializer_list<Parameter> parameters = {}) {
    io::assert_may_block("a database query");
    sqlite3_reset(statement_);
    statement_ = ok() ? prepare(sql) : nullptr;
    int index = 0;
    for (const Parameter& parameter : parameters) {
      if (ok()) check(bind(++index, parameter));
    }
  }
  bool next_row() { return ok() && check(sqlite3_step(statement_)) == SQLITE_ROW; }
  // Valid until the next row.
  ConstBytes column(int index) const {
    const auto* data = static_cast<const std::byte*>(sqlite3_column_blob(statement_, index));
    return {data, static_cast<std::size_t>(sqlite3_column_bytes(statement_, index))};
  }
  std::int64_t integer(int index) const { return sqlite3_column_int64(statement_, index); }
  // Runs a statement and returns its first value, if any, as text.
  std::string execute(std::string_view sql, std::initializer_list<Parameter> parameters = {}) {
    query(sql, parameters);
    return next_row() ? std::string(as_string_view(column(0))) : std::string();
  }
  bool has_changed_rows() const { return db_ && sqlite3_changes(db_) > 0; }
  // Clears the error and undoes the open transaction, if any.
  void roll_back() {
    if (!db_) return;
    sqlite3_reset(statement_);
    status_ = SQLITE_OK;
    errno_ = 0;
    if (sqlite3_get_autocommit(db_) == 0) execute("ROLLBACK");
  }
  // Returns true if the file was renamed or deleted after it was opened. Windows prevents that.
  bool has_moved() const {
    int moved = 0;
    if (db_) sqlite3_file_control(db_, "main", SQLITE_FCNTL_HAS_MOVED, &moved);
    return moved != 0;
  }
  // Returns the bytes of a file that holds this database.
  ByteVector serialize() {
    sqlite3_int64 size = 0;
    const std::unique_ptr<unsigned char, void (*)(void*)> image(
        ok() ? sqlite3_serialize(db_, "main", &size, 0) : nullptr, sqlite3_free);
    if (image)
      return to_vector(std::as_bytes(std::span(image.get(), static_cast<std::size_t>(size))));
    check(SQLITE_NOMEM);
    return {};
  }

  bool ok() const { return status_ == SQLITE_OK; }
  bool is_disk_full() const { return status_ == SQLITE_FULL || io::is_quota_error(errno_); }
  // Our statements are fixed, so SQLITE_ERROR means that the stored schema is damaged.
  bool is_malformed() const {
    return status_ == SQLITE_CORRUPT || status_ == SQLITE_NOTADB || status_ == SQLITE_ERROR;
  }
  Error error(const std::string& operation) const {
    if (errno_ != 0) return io::system_error(errno_, Errc::kFile, operation);
    return {Errc::kFile, operation + ": " + sqlite3_errstr(status_), ""};
  }

 private:
  sqlite3_stmt* prepare(std::string_view sql) {
    if (const auto it = statements_.find(sql); it != statements_.end()) return it->second;
    sqlite3_stmt* statement = nullptr;
    check(sqlite3_prepare_v2(db_, sql.data(), static_cast<int>(sql.size()), &statement, nullptr));
    if (ok()) statements_.emplace(sql, statement);
    return statement;
  }
  int bind(int index, const Parameter& parameter) {
    if (const auto* number = std::get_if<std::int64_t>(&parameter))
      return sqlite3_bind_int64(statement_, index, *number);
    const auto bytes = std::get<ConstBytes>(parameter);
    return bytes.empty()
               ? sqlite3_bind_zeroblob(statement_, index, 0)
               : sqlite3_bind_blob64(statement_, index, bytes.data(), bytes.size(), nullptr);
  }
  int check(int status) {
    if (!ok() || status == SQLITE_ROW || status == SQLITE_DONE) return status;
    if (status == SQLITE_IOERR || status == SQLITE_CANTOPEN)
      errno_ = io::errno_from_native(sqlite3_system_errno(db_));
    return status_ = status;
  }

  sqlite3* db_ = nullptr;
  std::map<std::string, sqlite3_stmt*, std::less<>> statements_;
  sqlite3_stmt* statement_ = nullptr;
  int status_ = SQLITE_OK;
  int errno_ = 0;
};

}  // namespace ginnel::store

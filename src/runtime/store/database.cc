#include "runtime/store/database.h"

#include <sqlite3.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "crypto/hash.h"
#include "io/file.h"
#include "io/system_error.h"

namespace ginnel::store {
namespace {

// The primary key's index holds a second copy of each name, which lets `PRAGMA integrity_check`
// detect a row that has vanished or changed its name.
constexpr const char* kCreateTables =
    "CREATE TABLE records (name TEXT PRIMARY KEY, value BLOB NOT NULL, checksum BLOB NOT NULL)";

// Like Reader and Writer, a connection keeps its first error and ignores later calls. Destroying it
// rolls back an open transaction.
class SqliteConnection {
 public:
  explicit SqliteConnection(const char* file, int busy_timeout_ms = Database::kBusyTimeoutMs) {
    check(sqlite3_open_v2(file, &db_, SQLITE_OPEN_READWRITE, nullptr));
    if (ok()) check(sqlite3_busy_timeout(db_, busy_timeout_ms));
  }
  SqliteConnection(const SqliteConnection&) = delete;
  SqliteConnection& operator=(const SqliteConnection&) = delete;
  ~SqliteConnection() {
    sqlite3_finalize(statement_);
    sqlite3_close(db_);
  }

  // Starts a statement and ends the previous one. `parameters` must stay valid until its last row.
  void query(const std::string& sql, std::initializer_list<ConstBytes> parameters = {}) {
    sqlite3_finalize(statement_);
    statement_ = nullptr;
    if (ok()) check(sqlite3_prepare_v2(db_, sql.c_str(), -1, &statement_, nullptr));
    int index = 0;
    for (const ConstBytes bytes : parameters) {
      if (!ok()) return;
      ++index;
      check(bytes.empty()
                ? sqlite3_bind_zeroblob(statement_, index, 0)
                : sqlite3_bind_blob64(statement_, index, bytes.data(), bytes.size(), nullptr));
    }
  }
  bool next_row() { return ok() && check(sqlite3_step(statement_)) == SQLITE_ROW; }
  // Valid until the next row.
  ConstBytes column(int index) const {
    const auto* data = static_cast<const std::byte*>(sqlite3_column_blob(statement_, index));
    return {data, static_cast<std::size_t>(sqlite3_column_bytes(statement_, index))};
  }
  // Runs a statement and returns its first value, if any, as text.
  std::string execute(const std::string& sql, std::initializer_list<ConstBytes> parameters = {}) {
    query(sql, parameters);
    return next_row() ? std::string(as_string_view(column(0))) : std::string();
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
  // Our statements are fixed, so SQLITE_ERROR means that the stored schema is damaged.
  bool is_malformed() const {
    return status_ == SQLITE_CORRUPT || status_ == SQLITE_NOTADB || status_ == SQLITE_ERROR;
  }
  Error error(const std::string& operation) const {
    if (errno_ != 0) return io::system_error(errno_, Errc::kFile, operation);
    return {Errc::kFile, operation + ": " + sqlite3_errstr(status_), ""};
  }

 private:
  int check(int status) {
    if (!ok() || status == SQLITE_ROW || status == SQLITE_DONE) return status;
    if (status == SQLITE_IOERR || status == SQLITE_CANTOPEN) errno_ = sqlite3_system_errno(db_);
    return status_ = status;
  }

  sqlite3* db_ = nullptr;
  sqlite3_stmt* statement_ = nullptr;
  int status_ = SQLITE_OK;
  int errno_ = 0;
};

// SQLite verifies the structure of its file, but not the values in it.
crypto::Digest record_checksum(std::string_view name, ConstBytes value) {
  return crypto::blake2s_256({bytes_of(name), bytes_of("="), value});
}

void insert_records(SqliteConnection& db, const Records& records) {
  for (const auto& [name, value] : records) {
    db.execute("REPLACE INTO records VALUES (CAST(? AS TEXT), ?, ?)",
               {bytes_of(name), value, record_checksum(name, value)});
  }
}

// An empty file has version 0. It fails later as malformed, since it lacks the table.
Result<void, Error> check_schema(SqliteConnection& db, const std::filesystem::path& file) {
  const std::string found = db.execute("PRAGMA user_version");
  const std::string expected = std::to_string(Database::kSchemaVersion);
  if (!db.ok() || found == expected || found == "0") return {};
  return Fail(Error{Errc::kVersion,
                    file.string() + " has schema version " + found + ", not " + expected,
                    "run the version of ginnel that wrote it, or restore a backup"});
}

}  // namespace

bool Database::exists() const { return ::access(path_.c_str(), F_OK) == 0 || errno != ENOENT; }

Result<Snapshot, Error> Database::snapshot() const {
  Snapshot out;
  if (!exists()) return out;
  SqliteConnection db(path_.c_str());
  db.execute("BEGIN");
  if (auto checked = check_schema(db, path_); !checked) return Fail(checked.error());
  const bool is_consistent = db.execute("PRAGMA integrity_check(1)") == "ok";
  db.query("SELECT name, value, checksum FROM records");
  while (is_consistent && db.next_row()) {
    std::string name(as_string_view(db.column(0)));
    if (equal(db.column(2), record_checksum(name, db.column(1)))) {
      out.records.emplace(std::move(name), to_vector(db.column(1)));
    } else {
      out.corrupt.push_back(std::move(name));
    }
  }
  if (db.ok() && is_consistent) return out;
  if (db.ok() || db.is_malformed()) return Snapshot{.is_malformed = true};
  return Fail(db.error("read " + path_.string()));
}

Result<std::optional<ByteVector>, Error> Database::get(std::string_view name) const {
  std::optional<ByteVector> out;
  if (!exists()) return out;
  SqliteConnection db(path_.c_str());
  if (auto checked = check_schema(db, path_); !checked) return Fail(checked.error());
  db.query("SELECT value, checksum FROM records WHERE name = CAST(? AS TEXT)", {bytes_of(name)});
  if (db.next_row()) out = to_vector(db.column(0));
  if (db.is_malformed() || (out && !equal(db.column(1), record_checksum(name, *out))))
    return Fail(Error{Errc::kFile, path_.string() + " is corrupt", ""});
  if (!db.ok()) return Fail(db.error("read " + path_.string()));
  return out;
}

// Uses the default rollback journal. A write-ahead log needs an index on disk even for reading,
// which would keep a node from starting on a full disk.
Result<void, Error> Database::commit(const Records& records, int busy_timeout_ms) const {
  if (!exists()) return replace(records);
  SqliteConnection db(path_.c_str(), busy_timeout_ms);
  db.execute("PRAGMA synchronous = EXTRA");  // with FULL, a power loss can undo the last commit
  db.execute("BEGIN IMMEDIATE");
  if (auto checked = check_schema(db, path_); !checked) return checked;
  insert_records(db, records);
  db.execute("COMMIT");
  if (!db.ok()) return Fail(db.error("write " + path_.string()));
  return {};
}

Result<void, Error> Database::replace(const Records& records) const {
  SqliteConnection db(":memory:");
  db.execute("PRAGMA user_version = " + std::to_string(kSchemaVersion));
  db.execute(kCreateTables);
  insert_records(db, records);
  const ByteVector image = db.serialize();
  if (!db.ok()) return Fail(db.error("write " + path_.string()));
  // SQLite would apply the old file's journal to the new one.
  const std::string journal = path_.string() + "-journal";
  if (::unlink(journal.c_str()) != 0 && errno != ENOENT)
    return Fail(io::system_error(errno, Errc::kFile, "write " + path_.string()));
  return io::write_file(path_, image, {.mode = 0600});
}

}  // namespace ginnel::store

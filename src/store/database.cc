#include "store/database.h"

#include "crypto/hash.h"
#include "io/file.h"
#include "io/system_error.h"
#include "store/sqlite_connection.h"

namespace ginnel::store {
namespace {

// The primary key's index holds a second copy of each name, which lets `PRAGMA integrity_check`
// detect a row that has vanished or changed its name.
constexpr const char* kCreateTables =
    "CREATE TABLE records (name TEXT PRIMARY KEY, value BLOB NOT NULL, checksum BLOB NOT NULL)";

// SQLite verifies the structure of its file, but not the values in it.
crypto::Digest record_checksum(std::string_view name, ConstBytes value) {
  return crypto::blake2s_256({bytes_of(name), bytes_of("="), value});
}

void insert_records(SqliteConnection& db, const Records& records) {
  for (const auto& [name, value] : records) {
    if (value.empty()) {
      db.execute("DELETE FROM records WHERE name = CAST(? AS TEXT)", {bytes_of(name)});
      continue;
    }
    db.execute("REPLACE INTO records VALUES (CAST(? AS TEXT), ?, ?)",
               {bytes_of(name), value, record_checksum(name, value)});
  }
}

// An empty file has version 0. It fails later as malformed, since it lacks the table.
Result<void, Error> check_schema(SqliteConnection& db, const std::filesystem::path& file) {
  const std::string found = db.execute("PRAGMA user_version");
  const std::string expected = std::to_string(Database::kSchemaVersion);
  if (found == std::to_string(Database::kSchemaVersionMin)) return {};
  if (!db.ok() || found == expected || found == "0") return {};
  return Fail(Error{Errc::kVersion,
                    file.string() + " has schema version " + found + ", not " + expected,
                    "run the version of ginnel that wrote it, or restore a backup"});
}

}  // namespace

bool Database::exists() const { return !io::is_missing(path_); }

Result<Snapshot, Error> Database::snapshot() const {
  Snapshot out;
  if (!exists()) return out;
  SqliteConnection db(path_, kBusyTimeoutMs);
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
  SqliteConnection db(path_, kBusyTimeoutMs);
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
  SqliteConnection db(path_, busy_timeout_ms);
  db.execute("PRAGMA synchronous = EXTRA");  // with FULL, a power loss can undo the last commit
  db.execute("BEGIN IMMEDIATE");
  if (auto checked = check_schema(db, path_); !checked) return checked;
  // Release 0.3 takes a record that it cannot read for corruption, but refuses a later version.
  if (db.execute("PRAGMA user_version") == std::to_string(kSchemaVersionMin))
    db.execute("PRAGMA user_version = " + std::to_string(kSchemaVersion));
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
  if (const int error_number = io::remove_file(journal))
    return Fail(io::system_error(error_number, Errc::kFile, "write " + path_.string()));
  return io::write_file(path_, image, {.mode = 0600});
}

}  // namespace ginnel::store

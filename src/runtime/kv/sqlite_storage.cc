#include "runtime/kv/sqlite_storage.h"

#include "base/writer.h"
#include "crypto/hash.h"
#include "io/file.h"

namespace ginnel::kv {
namespace {

// Another process holds a lock only while it opens or closes the file.
constexpr int kKvBusyTimeoutMs = 2000;
// Stored as `PRAGMA user_version`. The files of 0.3 have the same tables and version 0.
constexpr std::uint64_t kKvFileVersion = 1;

// SQLite verifies the structure of its file, but not the values in it.
ByteVector row_checksum(const Entry& row, std::uint64_t revision) {
  std::array<std::byte, 8> number;
  Writer(number).u64le(revision);
  const auto digest = crypto::blake2s_256({bytes_of(row.key), number, row.value});
  return to_vector(ConstBytes(digest).first(8));
}

}  // namespace

std::vector<std::filesystem::path> list_store_files(const std::filesystem::path& directory) {
  std::vector<std::filesystem::path> out;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(directory, ignored)) {
    if (entry.path().filename().string().starts_with("kv-")) out.push_back(entry.path());
  }
  return out;
}

Result<void, Error> set_store_files_aside(const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::path aside = directory / kReplacedDirectory / "1";
  for (int n = 2; std::filesystem::exists(aside, error); ++n)
    aside.replace_filename(std::to_string(n));
  for (const std::filesystem::path& file : list_store_files(directory)) {
    if (auto made = io::make_directory(aside, 0700); !made) return made;
    if (const int error_number = io::rename_file(file, aside / file.filename()))
      return Fail(io::system_error(error_number, Errc::kFile, "move " + file.string()));
  }
  return {};
}

// The file appears atomically, so an existing one without the tables is corrupt.
Result<void, Error> SqliteStorage::create() const {
  store::SqliteConnection db(":memory:");
  db.execute("PRAGMA user_version = " + std::to_string(kKvFileVersion));
  db.execute("CREATE TABLE kv (key BLOB PRIMARY KEY, revision INTEGER, checksum BLOB, value BLOB)");
  db.execute("CREATE TABLE counter AS SELECT 0 AS sequence");
  const ByteVector image = db.serialize();
  if (!db.ok()) return Fail(db.error("create " + path_.string()));
  for (const char* suffix : {"-wal", "-shm"}) io::remove_file(path_.string() + suffix);
  return io::write_file(path_, image, {.mode = 0600});
}

// Returns false if the file does not exist. Fails if it has a later format.
Result<bool, Response> SqliteStorage::begin() {
  if (in_transaction_) return true;
  if (db_ && db_->has_moved()) db_.reset();
  if (!db_) {
    if (std::error_code error; !std::filesystem::exists(path_, error) && !error) return false;
    db_.emplace(path_, kKvBusyTimeoutMs,
                is_read_only_ ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE);
    if (query_number("PRAGMA user_version") > kKvFileVersion) {
      db_.reset();
      return Fail(
          failure(Status::kUnavailable,
                  path_.string() + " was written by a newer release of ginnel; upgrade the hub"));
    }
    if (!is_read_only_) db_->execute("PRAGMA journal_mode = WAL");
    db_->execute("PRAGMA synchronous = FULL");
    is_configured_ = db_->ok();
    // A process that was killed may have left a commit that is visible, but not yet on disk.
    if (is_configured_) checkpoint();
  }
  in_transaction_ = true;
  db_->execute("BEGIN");
  sequence_ = query_number("SELECT sequence FROM counter");
  return true;
}

// Syncs the log. It stays valid if the disk is too full to copy it into the file.
void SqliteStorage::checkpoint() {
  if (is_read_only_) return;
  db_->execute("PRAGMA wal_checkpoint");
  db_->roll_back();
}

std::uint64_t SqliteStorage::query_number(std::string_view sql) {
  db_->query(sql);
  return db_->next_row() ? static_cast<std::uint64_t>(db_->integer(0)) : 0;
}

std::optional<Entry> SqliteStorage::read_row() const {
  Entry row{std::string(as_string_view(db_->column(0))), to_vector(db_->column(3)),
            static_cast<std::uint64_t>(db_->integer(1))};
  if (!equal(db_->column(2), row_checksum(row, row.revision))) return std::nullopt;
  return row;
}

Response SqliteStorage::error(Status status) const {
  if (db_->ok()) return failure(status, path_.string() + " is corrupt");
  return failure(db_->is_disk_full() ? Status::kFull : status, db_->error(path_.string()).text);
}

Result<Storage::View, Response> SqliteStorage::read(const Query& query) {
  View out;
  for (const std::string& key : query.keys) out.found.push_back({key});
  const auto exists = begin();
  if (!exists) return Fail(exists.error());
  if (!*exists) return out;
  out.sequence = sequence_;
  for (Entry& wanted : out.found) {
    db_->query("SELECT * FROM kv WHERE key = ?", {bytes_of(wanted.key)});
    if (!db_->next_row()) continue;
    auto row = read_row();
    if (!row || row->key != wanted.key) return Fail(error(Status::kUnavailable));
    wanted = *std::move(row);
  }
  if (query.range)
    db_->query("SELECT * FROM kv WHERE key >= ? AND key < ? ORDER BY key",
               {bytes_of(query.range->begin), bytes_of(query.range->end)});
  while (query.range && db_->next_row()) {
    auto row = read_row();
    if (!row) return Fail(error(Status::kUnavailable));
    if (!out.append(*std::move(row), query.limit)) break;
  }
  if (!db_->ok()) return Fail(error(Status::kUnavailable));
  return out;
}

bool SqliteStorage::is_over_quota() {
  if (!is_over_quota_) {
    const std::uint64_t pages =
        query_number("PRAGMA page_count") - query_number("PRAGMA freelist_count");
    is_over_quota_ = pages * query_number("PRAGMA page_size") >= quota_bytes_;
  }
  return *is_over_quota_;
}

// The conditions always hold, because they were read in the same SQLite transaction.
Result<std::uint64_t, Response> SqliteStorage::commit(const Transaction& transaction) {
  const auto exists = begin();
  if (!exists) return Fail(exists.error());
  if (!*exists) {
    if (const auto created = create(); !created)
      return Fail(failure(Status::kUnavailable, created.error().text));
    if (!begin().value_or(false)) return Fail(failure(Status::kMissing));
  }
  if (transaction.needs_quota && is_over_quota())
    return Fail(
        failure(Status::kFull, "it is limited to " + std::to_string(quota_bytes_ >> 20) + " MiB"));
  is_dirty_ = true;
  ++sequence_;
  for (const Range& range : transaction.erasures)
    db_->execute("DELETE FROM kv WHERE key >= ? AND key < ?",
                 {bytes_of(range.begin), bytes_of(range.end)});
  for (const Entry& row : transaction.puts)
    db_->execute(
        "INSERT INTO kv VALUES (?1, ?2, ?3, ?4) "
        "ON CONFLICT (key) DO UPDATE SET revision = ?2, checksum = ?3, value = ?4",
        {bytes_of(row.key), static_cast<std::int64_t>(sequence_), row_checksum(row, sequence_),
         row.value});
  if (!db_->ok()) return Fail(error(Status::kUnavailable));
  return sequence_;
}

Result<void, Response> SqliteStorage::sync() {
  if (!std::exchange(in_transaction_, false)) return {};
  is_over_quota_.reset();
  if (is_dirty_)
    db_->execute("UPDATE counter SET sequence = ?", {static_cast<std::int64_t>(sequence_)});
  const bool may_commit = std::exchange(is_dirty_, false) && db_->ok();
  db_->execute("COMMIT");
  if (db_->ok()) return {};
  // If only the fsync has failed, the transaction can reappear after a crash.
  Response out = error(may_commit ? Status::kUnknown : Status::kUnavailable);
  if (is_configured_) {
    db_->roll_back();
    checkpoint();  // lets the log start over, in space that it already has
  } else {
    db_.reset();
  }
  return Fail(std::move(out));
}

}  // namespace ginnel::kv

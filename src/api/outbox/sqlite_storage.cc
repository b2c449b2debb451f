#include "api/outbox/sqlite_storage.h"

#include "crypto/siphash.h"
#include "io/path.h"

namespace ginnel::outbox {
namespace {

constexpr const char* kSchemaVersion = "3";
// State from 0.5 and earlier: a file that has never stored headers lacks their columns.
constexpr const char* kSchemaVersionWithoutHeaders = "2";
constexpr const char* kApplicationId = "1196314434";  // "GNOB"
// The journal keeps this much disk space, so that messages can be removed when the disk is full.
constexpr std::size_t kJournalReserveBytes = std::size_t{1} << 20;

// A query must repeat the condition to use the partial index.
std::string where_expiring() { return " WHERE expires < " + std::to_string(kNever.count()); }

std::string journal_path(const std::filesystem::path& path) { return path.string() + "-journal"; }

// SQLite verifies the structure of its file, but not the values in it.
std::int64_t checksum(std::initializer_list<std::int64_t> numbers,
                      std::initializer_list<ConstBytes> strings = {}) {
  constexpr std::uint64_t kMultiplier = 0x9e3779b97f4a7c15;  // odd, so that no change cancels out
  std::uint64_t sum = 1;
  for (const std::int64_t number : numbers)
    sum = sum * kMultiplier + static_cast<std::uint64_t>(number);
  for (const ConstBytes bytes : strings) sum = sum * kMultiplier + crypto::siphash({}, bytes);
  return static_cast<std::int64_t>(sum);
}

std::int64_t checksum(const Entry& entry) {
  const std::int64_t sum = checksum(
      {entry.sequence, entry.expires.count()},
      {bytes_of(entry.to.peer), bytes_of(entry.to.channel), bytes_of(entry.id), entry.data});
  return entry.headers.empty() ? sum : checksum({sum}, {bytes_of(entry.headers)});
}

// The file appears atomically, so an empty one is evidence of damage.
Result<void, Error> create_if_missing(const std::filesystem::path& path) {
  if (!io::is_missing(path)) return {};
  store::SqliteConnection db(":memory:");
  db.execute(std::string("PRAGMA application_id = ") + kApplicationId);
  db.execute(std::string("PRAGMA user_version = ") + kSchemaVersion);
  db.execute("CREATE TABLE clock (age INTEGER, wall INTEGER, checksum INTEGER)");
  for (const std::string table : {"messages", "dead_letters"}) {
    db.execute("CREATE TABLE " + table +
               " (sequence INTEGER PRIMARY KEY, peer BLOB, channel BLOB, id BLOB, expires INTEGER, "
               "checksum INTEGER, deliveries INTEGER, reason BLOB, data BLOB, headers BLOB)");
  }
  db.execute("CREATE INDEX by_id ON dead_letters (id)");
  db.execute("CREATE INDEX by_destination ON messages (peer, channel)");
  db.execute("CREATE INDEX by_expiry ON messages (expires)" + where_expiring());
  const ByteVector image = db.serialize();
  if (!db.ok()) return Fail(db.error("create " + path.string()));
  // SQLite would apply a deleted file's journal to the new one.
  if (const int error = io::remove_file(journal_path(path)))
    return Fail(io::system_error(error, Errc::kFile, "create " + path.string()));
  return io::write_file(path, image, {.mode = 0600});
}

}  // namespace

Result<std::unique_ptr<SqliteStorage>, Error> SqliteStorage::open(
    const std::filesystem::path& path) {
  const auto canonical = io::canonical_path(path);
  if (!canonical) return Fail(canonical.error());
  const std::filesystem::path& file = *canonical;
  // A process loses SQLite's own lock if it closes any descriptor of the file, as a backup does.
  auto lock = io::LockFile::acquire(file.string() + "-lock");
  if (!lock && lock.error().code == Errc::kAlreadyRunning) {
    return Fail(Error{Errc::kAlreadyRunning, "the outbox " + file.string() + " is already open",
                      "give each outbox its own path"});
  }
  if (!lock) return Fail(lock.error());
  if (const auto created = create_if_missing(file); !created) return Fail(created.error());
  std::unique_ptr<SqliteStorage> out(new SqliteStorage(file, *std::move(lock)));
  if (const auto recovered = out->recover(); !recovered) return Fail(recovered.error());
  (void)out->reserve_journal();  // only new messages depend on it
  return out;
}

SqliteStorage::SqliteStorage(std::filesystem::path path, io::LockFile lock)
    : path_(std::move(path)),
      lock_(std::move(lock)),
      fork_guard_([fd = lock_.fd()] { io::close_descriptor(fd); }),
      db_(path_) {}

Result<void, Error> SqliteStorage::recover() {
  db_.execute("PRAGMA locking_mode = EXCLUSIVE");
  const std::string application = db_.execute("PRAGMA application_id");
  const std::string version = db_.execute("PRAGMA user_version");
  if (!db_.ok()) return Fail(database_error("open"));
  if (application != kApplicationId) return Fail(corrupt_error());
  if (version != kSchemaVersion && version != kSchemaVersionWithoutHeaders) {
    return Fail(Error{Errc::kVersion,
                      path_.string() + " has schema version " + version + ", not " +
                          kSchemaVersionWithoutHeaders + " or " + kSchemaVersion,
                      "drain it with the version of ginnel that wrote it"});
  }
  db_.execute("PRAGMA journal_mode = PERSIST");
  db_.execute("PRAGMA synchronous = FULL");
  db_.execute("PRAGMA secure_delete = FAST");  // ON would copy whole payloads to the journal
  if (db_.execute("PRAGMA integrity_check(1)") != "ok" && db_.ok()) return Fail(corrupt_error());
  if (version == kSchemaVersionWithoutHeaders) add_header_columns();

  db_.query("SELECT age, wall, checksum FROM clock WHERE rowid = 1");
  if (db_.next_row()) {
    if (db_.integer(2) != checksum({db_.integer(0), db_.integer(1)})) return Fail(corrupt_error());
    recovered_.clock = {Age(db_.integer(0)), Age(db_.integer(1))};
    committed_at_ = recovered_.clock->age;
  }
  find_oldest(usage_);
  db_.query("SELECT * FROM messages ORDER BY sequence");
  visit_rows([this](const Entry& entry) {
    ++usage_.messages;
    usage_.bytes += entry.cost();
    recovered_.destinations.insert(entry.to);
    recovered_.newest = entry.sequence;
    return true;
  });
  scan_dead_letters([this](const Entry& entry) {
    ++usage_.dead_letters;
    usage_.bytes += entry.cost();
    recovered_.newest = std::max(recovered_.newest, entry.sequence);
    return true;
  });
  if (failure_) return Fail(*failure_);
  return {};
}

// This rewrites only the page with the schema, and the journal has a reserve, so it also works on
// a full disk.
void SqliteStorage::add_header_columns() {
  db_.execute("BEGIN IMMEDIATE");
  db_.execute("ALTER TABLE messages ADD COLUMN headers BLOB");
  db_.execute("ALTER TABLE dead_letters ADD COLUMN headers BLOB");
  db_.execute(std::string("PRAGMA user_version = ") + kSchemaVersion);
  db_.execute("COMMIT");
}

// SQLite ignores a journal that starts with zeros, and in PERSIST mode never shrinks it.
Result<void, Error> SqliteStorage::reserve_journal() {
  if (has_reserve_) return {};
  const int error = io::reserve_file(journal_path(path_), kJournalReserveBytes);
  has_reserve_ = error == 0 || error == EOPNOTSUPP;
  if (has_reserve_) return {};
  return Fail(io::system_error(error, Errc::kFile, "write " + journal_path(path_)));
}

Result<void, Error> SqliteStorage::commit(std::span<const Entry> added, const Costs& removed,
                                          const ClockReading& clock) {
  if (failure_) return Fail(*failure_);
  if (!added.empty()) {
    if (db_.has_moved()) {
      return Fail(Error{Errc::kFile, path_.string() + " was moved or deleted while it was open",
                        "flush the outbox, then open it again"});
    }
    if (auto reserved = reserve_journal(); !reserved) return reserved;
  }
  Usage usage = usage_;
  committed_at_ = clock.age;
  db_.execute("BEGIN IMMEDIATE");
  for (const auto& [sequence, cost] : removed) {
    db_.execute("DELETE FROM messages WHERE sequence = ?", {sequence});
    if (!db_.ok() || !db_.has_changed_rows()) continue;
    --usage.messages;
    usage.bytes -= cost;
  }
  for (const Entry& entry : added) {
    db_.execute("INSERT INTO messages VALUES (?, ?, ?, ?, ?, ?, 0, ?, ?, ?)",
                {entry.sequence, bytes_of(entry.to.peer), bytes_of(entry.to.channel),
                 bytes_of(entry.id), entry.expires.count(), checksum(entry), clock.age.count(),
                 entry.data, bytes_of(entry.headers)});
    ++usage.messages;
    usage.bytes += entry.cost();
  }
  db_.execute(
      "REPLACE INTO clock (rowid, age, wall, checksum) VALUES (1, ?, ?, ?)",
      {clock.age.count(), clock.wall.count(), checksum({clock.age.count(), clock.wall.count()})});
  return finish_transaction(usage);
}

Result<void, Error> SqliteStorage::record_failures(const FailedDeliveries& failed) {
  if (failure_) return Fail(*failure_);
  Usage usage = usage_;
  db_.execute("BEGIN IMMEDIATE");
  for (const auto& [sequence, state] : failed) {
    const std::int64_t deliveries = state.deliveries;
    if (state.reason.empty()) {
      db_.execute("UPDATE messages SET deliveries = ? WHERE sequence = ?", {deliveries, sequence});
      continue;
    }
    db_.execute(
        "INSERT INTO dead_letters SELECT sequence, peer, channel, id, expires, checksum, ?, ?, "
        "data, headers FROM messages WHERE sequence = ?",
        {deliveries, bytes_of(state.reason), sequence});
    db_.execute("DELETE FROM messages WHERE sequence = ?", {sequence});
    if (!db_.ok() || !db_.has_changed_rows()) continue;
    --usage.messages;
    ++usage.dead_letters;
  }
  return finish_transaction(usage);
}

Result<std::vector<Entry>, Error> SqliteStorage::release_dead_letters(std::string_view id,
                                                                      DeadLetterAction action) {
  std::vector<Entry> released;
  std::map<Sequence, std::int64_t> retried;  // with their new checksums
  Usage usage = usage_;
  db_.query("SELECT * FROM dead_letters WHERE id = ?", {bytes_of(id)});
  visit_rows([&](Entry entry) {
    --usage.dead_letters;
    entry.expires = kNever;  // or a late retry would discard it unsent
    if (action == DeadLetterAction::kRetry) retried.emplace(entry.sequence, checksum(entry));
    if (action == DeadLetterAction::kRemove) usage.bytes -= entry.cost();
    released.push_back({entry.sequence, entry.to, {}});
    return true;
  });
  if (failure_) return Fail(*failure_);
  db_.execute("BEGIN IMMEDIATE");
  for (const auto& [sequence, sum] : retried) {
    db_.execute(
        "INSERT INTO messages SELECT sequence, peer, channel, id, ?, ?, 0, ?, data, "
        "headers FROM dead_letters WHERE sequence = ?",
        {kNever.count(), sum, committed_at_.count(), sequence});
    ++usage.messages;
  }
  db_.execute("DELETE FROM dead_letters WHERE id = ?", {bytes_of(id)});
  if (const auto finished = finish_transaction(usage); !finished) return Fail(finished.error());
  return released;
}

// Only a dead letter has a reason, so in `messages` that column has the Age at which the message
// was stored. State from 0.5 and earlier: it is empty, and the last commit stands in for it.
void SqliteStorage::find_oldest(Usage& usage) {
  db_.query("SELECT sequence, iif(reason = x'', ?, reason) FROM messages ORDER BY sequence LIMIT 1",
            {recovered_.clock.value_or(ClockReading()).age.count()});
  usage.oldest = db_.next_row() ? std::optional(db_.integer(0)) : std::nullopt;
  if (usage.oldest) usage.oldest_stored_at = Age(db_.integer(1));
}

Result<void, Error> SqliteStorage::finish_transaction(Usage usage) {
  find_oldest(usage);
  db_.execute("COMMIT");
  if (db_.ok()) {
    usage_ = usage;
    return {};
  }
  // After any other error, such as a failed fsync, the contents of the file are unknown.
  const Error error = database_error("write");
  if (!db_.is_disk_full()) failure_ = error;
  db_.roll_back();
  return Fail(error);
}

void SqliteStorage::scan(const Destination& to, Sequence after, Age age, const Visitor& visit) {
  db_.query(
      "SELECT * FROM messages WHERE peer = ? AND channel = ? AND sequence > ? AND expires > ? "
      "ORDER BY sequence",
      {bytes_of(to.peer), bytes_of(to.channel), after, age.count()});
  visit_rows(visit);
}

void SqliteStorage::scan_by_expiry(ExpiryKey after, const Visitor& visit) {
  db_.query("SELECT * FROM messages" + where_expiring() +
                " AND (expires, sequence) > (?, ?) ORDER BY expires, sequence",
            {after.first.count(), after.second});
  visit_rows(visit);
}

void SqliteStorage::scan_dead_letters(const Visitor& visit) {
  db_.query("SELECT * FROM dead_letters ORDER BY sequence");
  visit_rows(visit);
}

void SqliteStorage::visit_rows(const Visitor& visit) {
  const auto text = [this](int index) { return std::string(as_string_view(db_.column(index))); };
  while (!failure_ && db_.next_row()) {
    Entry entry{.sequence = db_.integer(0),
                .to = {text(1), text(2)},
                .data = to_vector(db_.column(8)),
                .id = text(3),
                .expires = Age(db_.integer(4)),
                .deliveries = static_cast<std::uint32_t>(db_.integer(6)),
                .reason = text(7),
                .headers = text(9)};
    if (db_.integer(5) != checksum(entry)) failure_ = corrupt_error();
    if (failure_ || !visit(std::move(entry))) return;
  }
  if (!failure_ && !db_.ok()) failure_ = database_error("read");
}

Error SqliteStorage::corrupt_error() const {
  return {Errc::kFile, path_.string() + " is corrupt or is not an outbox",
          "move it away to start an empty outbox; `sqlite3 FILE .recover` prints what is left"};
}

Error SqliteStorage::database_error(const std::string& operation) const {
  return db_.is_malformed() ? corrupt_error() : db_.error(operation + " " + path_.string());
}

}  // namespace ginnel::outbox

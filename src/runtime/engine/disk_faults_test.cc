// Injects a fault into each step of writing a hub's state, and corrupts what was written.
#include <sqlite3.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>

#include "io/testing/temporary_directory.h"
#include "node/admin/administration.h"
#include "node/testing/network.h"
#include "runtime/engine/state_loader.h"
#include "runtime/engine/state_writer.h"
#include "store/sqlite_connection.h"
#include "store/state_store.h"

namespace ginnel::runtime {
namespace {

enum class Fault {
  kNone,
  kCreateFails,  // ENOSPC
  kDiskFull,     // ENOSPC
  kShortWrite,   // partial write, then ENOSPC
  kWriteFails,   // EIO
  kSyncFails,    // EIO; the data may be incomplete
  kRenameFails,  // EIO
};
constexpr Fault kFaults[] = {Fault::kCreateFails, Fault::kDiskFull,  Fault::kShortWrite,
                             Fault::kWriteFails,  Fault::kSyncFails, Fault::kRenameFails};

// Fails writes to one file.
class FailingDisk final : public io::FileSyscalls {
 public:
  int make_temporary(char* name) const override {
    const std::string file = std::filesystem::path(name).stem().string();
    fault_ = file == failing_file ? fault : Fault::kNone;
    return fault_ == Fault::kCreateFails ? fail(ENOSPC) : FileSyscalls::make_temporary(name);
  }
  std::ptrdiff_t write(int fd, ConstBytes bytes) const override {
    if (fault_ == Fault::kDiskFull) return fail(ENOSPC);
    if (fault_ == Fault::kWriteFails) return fail(EIO);
    if (fault_ != Fault::kShortWrite) return FileSyscalls::write(fd, bytes);
    fault_ = Fault::kDiskFull;
    return FileSyscalls::write(fd, bytes.first(bytes.size() / 2));
  }
  int sync(int fd) const override {
    return fault_ == Fault::kSyncFails ? fail(EIO) : FileSyscalls::sync(fd);
  }
  int rename(const char* from, const char* to) const override {
    return fault_ == Fault::kRenameFails ? fail(EIO) : FileSyscalls::rename(from, to);
  }

  std::string failing_file;
  Fault fault = Fault::kNone;

 private:
  static int fail(int error_number) {
    errno = error_number;
    return -1;
  }
  mutable Fault fault_ = Fault::kNone;  // for the file being written
};

// While it exists, SQLite's default VFS, with a disk that stops working after `steps_left` calls of
// one kind. The rollback then fails too, which leaves the files as a crash would.
class FailingVfs {
 public:
  FailingVfs() {
    instance_ = this;
    vfs_.zName = "failing";
    vfs_.xOpen = open;
    sqlite3_vfs_register(&vfs_, 1);
  }
  ~FailingVfs() {
    sqlite3_vfs_unregister(&vfs_);
    sqlite3_vfs_register(real_, 1);
  }

  Fault fault = Fault::kNone;
  int steps_left = 0;

 private:
  static bool fails(Fault kind) { return instance_->fault == kind && instance_->steps_left-- <= 0; }
  static int open(sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out_flags) {
    file->pMethods = nullptr;
    if (fails(Fault::kCreateFails)) return SQLITE_CANTOPEN;
    const int status = instance_->real_->xOpen(instance_->real_, name, file, flags, out_flags);
    if (status != SQLITE_OK) return status;
    instance_->real_methods_ = file->pMethods;
    sqlite3_io_methods& methods = instance_->methods_[file->pMethods] = *file->pMethods;
    methods.xWrite = write;
    methods.xSync = sync;
    file->pMethods = &methods;
    return status;
  }
  static int write(sqlite3_file* file, const void* data, int size, sqlite3_int64 offset) {
    if (fails(Fault::kDiskFull)) return SQLITE_FULL;
    if (fails(Fault::kWriteFails)) return SQLITE_IOERR_WRITE;
    const bool is_short = fails(Fault::kShortWrite);
    const int status =
        instance_->real_methods_->xWrite(file, data, is_short ? size / 2 : size, offset);
    return is_short ? SQLITE_FULL : status;
  }
  static int sync(sqlite3_file*, int) {
    return fails(Fault::kSyncFails) ? SQLITE_IOERR_FSYNC : SQLITE_OK;
  }

  static inline FailingVfs* instance_ = nullptr;
  sqlite3_vfs* real_ = sqlite3_vfs_find(nullptr);
  sqlite3_vfs vfs_ = *real_;
  const sqlite3_io_methods* real_methods_ = nullptr;
  std::map<const sqlite3_io_methods*, sqlite3_io_methods> methods_;
};
// A transaction renames nothing.
constexpr auto kDatabaseFaults = std::span(kFaults).first<5>();

class DiskFaults : public node::NodeTest {
 protected:
  void SetUp() override {
    store_.emplace(store::StateStore::open(directory_).value());
    ASSERT_TRUE(
        store_->put(node::kPolicyLossRecord, node::write_policy_loss(node::PolicyLoss::kNone)));
    NodeTest::SetUp();
    connect_state_writer();
    node::LocalIdentity first = node::make_identity(Role::kPeer, identity_.network, rng_);
    ASSERT_TRUE(join(hub_->node->admin().invite(wire_.now(), {}).value(), first, "first"));
    wire_.run(11s, [] { return false; });  // some rows are written only every 10 s
    ASSERT_GE(records().size(), 8u);
  }

  // Persists the hub's state as the engine does.
  void connect_state_writer() {
    writer_.emplace();
    hub_->store = [this](const node::StoreRequest& request) { writer_->stage(request); };
    hub_->host->pump = [this, drain_hub = hub_->host->pump](Instant now) {
      for (;; commit()) {
        const auto next = drain_hub(now);
        if (!writer_->is_due()) return next;
      }
    };
  }
  void commit() {
    writer_->retry();
    if (!writer_->is_due()) return;
    const auto outcome = writer_->finish_commit(database().commit(writer_->start_commit()));
    for (const std::uint64_t ticket : outcome.durable) hub_->node->handle_stored(ticket);
    for (const std::uint64_t ticket : outcome.failed) hub_->node->handle_store_failed(ticket);
  }
  store::Database database() const { return store_->database(); }
  store::Records records() const { return database().snapshot().value().records; }
  Result<LoadedRecords, Error> load(Role role = Role::kHub) const {
    return load_records(database(), role);
  }
  // Simulates a crash and a restart from disk.
  void restart_hub() {
    hub_->host->down = true;
    const LoadedRecords loaded = load().value();
    EXPECT_EQ(loaded.problem, "");
    hub_ = start_hub(identity_, ++epoch_, loaded.state);
    connect_state_writer();
    wire_.run(1s, [] { return false; });
  }
  void sql(const std::string& statement) const {
    sqlite3* db = nullptr;
    ASSERT_EQ(sqlite3_open(database().path().string().c_str(), &db), SQLITE_OK);
    EXPECT_EQ(sqlite3_exec(db, statement.c_str(), nullptr, nullptr, nullptr), SQLITE_OK);
    sqlite3_close(db);
  }
  void corrupt(const std::string& name) const {
    sql("REPLACE INTO records VALUES ('" + name + "', x'01', x'02')");
  }

  const io::TemporaryDirectory temporary_;
  const std::filesystem::path directory_ = temporary_.path();
  FailingVfs disk_;
  std::optional<store::StateStore> store_;
  std::optional<StateWriter> writer_;
  std::uint64_t epoch_ = 1;
};

TEST_F(DiskFaults, FailedWriteNamesFileAndPreservesOldContent) {
  const auto path = directory_ / "session.key";
  ASSERT_TRUE(store_->write_file("session.key", bytes_of("old")));
  FailingDisk disk;
  disk.failing_file = "session.key";
  for (const Fault fault : kFaults) {
    disk.fault = fault;
    const auto put = io::write_file(path, bytes_of("something else"), {.calls = disk});
    ASSERT_FALSE(put) << static_cast<int>(fault);
    EXPECT_NE(put.error().text.find(path.string()), std::string::npos) << put.error().text;
    EXPECT_EQ(as_string_view(io::read_file(path).value()), "old") << static_cast<int>(fault);
  }
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(directory_), {}), 2)
      << "temporary files must be removed";
}

TEST_F(DiskFaults, TransactionIsAtomicWhicheverStepFails) {
  for (const Fault fault : kDatabaseFaults) {
    const store::Records before = records();
    store::Records after = before;
    for (auto& [name, value] : after) value.resize(value.size() + 1000, std::byte{7});
    int step = 0;
    for (;; ++step) {
      disk_.fault = fault;
      disk_.steps_left = step;
      const auto committed = database().commit(after);
      disk_.fault = Fault::kNone;
      ASSERT_EQ(records(), committed ? after : before) << static_cast<int>(fault) << " " << step;
      if (committed) break;
      EXPECT_NE(committed.error().text.find(database().path().string()), std::string::npos);
    }
    EXPECT_GE(step, 2);
  }
}

TEST_F(DiskFaults, HubConfirmsEnrollmentOnlyOnceDurable) {
  std::vector<std::string> names;
  for (const Fault fault : kDatabaseFaults) {
    for (int step = 0, confirmed = 0; confirmed == 0; ++step) {
      const std::string name = names.emplace_back("n" + std::to_string(names.size()));
      const std::string token = hub_->node->admin().invite(wire_.now(), {}).value();
      wire_.run(1s, [] { return false; });
      node::LocalIdentity identity = node::make_identity(Role::kPeer, identity_.network, rng_);
      disk_.fault = fault;
      disk_.steps_left = step * step;
      const auto joined = join(token, identity, name);
      disk_.fault = Fault::kNone;
      records::Authority stored(identity_.network, identity_.id());
      stored.load(node::PersistentState::from_records(records()).records);
      EXPECT_EQ(records::Registry(stored, {}).find(identity.id()).has_value(), joined.has_value());
      if (joined) {
        ++confirmed;
        EXPECT_GT(step, 0);
      } else {
        ASSERT_NE(joined.error().text.find("disk"), std::string::npos) << joined.error().text;
      }
      commit();
      EXPECT_TRUE(join(token, identity, name)) << "must succeed once the disk recovers";
    }
  }
  restart_hub();
  for (const std::string& name : names)
    EXPECT_EQ(hub_->node->registry().find_name(name).size(), 1u) << name;
}

TEST_F(DiskFaults, MasterStepsDownIfVoteCannotBePersisted) {
  ASSERT_TRUE(hub_->node->election_manager().is_master(wire_.now()));
  disk_.fault = Fault::kShortWrite;
  ASSERT_TRUE(hub_->node->election_manager().start_new_term(wire_.now()));
  wire_.run(1s, [] { return false; });
  EXPECT_FALSE(hub_->node->election_manager().is_master(wire_.now()));
  disk_.fault = Fault::kNone;
  EXPECT_TRUE(
      wire_.run(10s, [&] { return hub_->node->election_manager().is_master(wire_.now()); }));
}

// Truncation results from a power loss on a disk that ignores fsync.
TEST_F(DiskFaults, TruncatedDatabaseStopsHubAndClosesPeer) {
  const store::Records intact = records();
  for (const std::uintmax_t size : {0u, 50u, 4096u, 8192u}) {
    ASSERT_TRUE(database().replace(intact));
    std::filesystem::resize_file(database().path(), size);
    ASSERT_FALSE(load()) << size;
    EXPECT_EQ(std::filesystem::file_size(database().path()), size);
    EXPECT_NE(load(Role::kPeer)->problem.find("is corrupt"), std::string::npos);
    EXPECT_EQ(std::filesystem::file_size(directory_ / "state.db.damaged"), size);
    EXPECT_EQ(node::read_policy_loss(load(Role::kPeer)->state.policy_loss),
              node::PolicyLoss::kUnknown)
        << "still closed at the next start";
  }
}

TEST_F(DiskFaults, NoFlippedBitChangesOrHidesRecordUnnoticed) {
  const store::Records intact{{"rules", ByteVector(40, std::byte{1})}, {"pins", ByteVector(1)}};
  ASSERT_TRUE(database().replace(intact));
  const ByteVector image = io::read_file(database().path()).value();
  std::fstream file(database().path(), std::ios::in | std::ios::out | std::ios::binary);
  const auto set = [&](std::size_t at, std::byte value) {
    file.seekp(static_cast<std::streamoff>(at)).put(static_cast<char>(value)).flush();
  };
  int checksum_errors = 0;
  for (std::size_t bit = 0; bit < 8 * image.size(); ++bit) {
    const std::size_t at = bit / 8;
    if (at % 4096 >= 120 && at % 4096 < 3900) continue;  // the unused middle of a page
    set(at, image[at] ^ (std::byte{1} << (bit % 8)));
    const auto snapshot = database().snapshot();
    set(at, image[at]);
    if (!snapshot || snapshot->is_malformed) continue;
    store::Records expected = intact;
    for (const std::string& name : snapshot->corrupt)
      checksum_errors += static_cast<int>(expected.erase(name));
    ASSERT_EQ(snapshot->records, expected) << "bit " << bit;
  }
  EXPECT_GE(checksum_errors, 8 * 40);
}

TEST_F(DiskFaults, CorruptRecordIsReportedAndWithheld) {
  const ByteVector election = records()["election"];
  corrupt("election");
  ASSERT_TRUE(store_->put("record/policy/00", bytes_of("valid checksum, invalid content")));
  const LoadedRecords loaded = load().value();
  EXPECT_NE(loaded.problem.find("election, record/policy/00"), std::string::npos) << loaded.problem;
  EXPECT_TRUE(loaded.state.election.empty());
  EXPECT_FALSE(loaded.state.records.empty());
  ASSERT_TRUE(database().commit(loaded.repairs));
  EXPECT_EQ(load()->state.election_status, node::RecordStatus::kCorrupt);
  writer_->stage({"election", election, 0});
  writer_->finish_commit(database().commit(writer_->start_commit()));
  EXPECT_EQ(load()->state.election_status, node::RecordStatus::kIntact);
  EXPECT_EQ(node::read_policy_loss(load()->state.policy_loss), node::PolicyLoss::kRules);
}

TEST_F(DiskFaults, LostRevocationsStopHubAndClosePeer) {
  const store::Records intact = records();
  for (const char* name : {"record/revocation/00", "record/lease/00", "record/tagging/00",
                           "record/client/00", "policy-loss"}) {
    ASSERT_TRUE(database().replace(intact));
    corrupt(name);
    EXPECT_FALSE(load()) << name;
    EXPECT_EQ(node::read_policy_loss(load(Role::kPeer)->state.policy_loss),
              node::PolicyLoss::kUnknown);
  }
}

TEST_F(DiskFaults, UnparsableRecordWithValidChecksumStopsHub) {
  const store::Records intact = records();
  for (const char* name : {"record/tagging/00", "record/client/00"}) {
    ASSERT_TRUE(database().replace(intact));
    ASSERT_TRUE(load());
    ASSERT_TRUE(store_->put(name, bytes_of("unparsable")));
    EXPECT_FALSE(load()) << name;
  }
}

TEST_F(DiskFaults, EmptyValueDeletesItsRow) {
  ASSERT_TRUE(store_->put("record/lease/00", bytes_of("x")));
  ASSERT_TRUE(store_->put("record/lease/00", {}));
  EXPECT_FALSE(records().contains("record/lease/00"));
}

TEST_F(DiskFaults, GetVerifiesItsRecord) {
  corrupt("port");
  EXPECT_FALSE(store_->get("port"));
  EXPECT_EQ(store_->get("absent").value(), std::nullopt);
}

TEST_F(DiskFaults, OtherSchemaVersionIsNeitherReadNorWritten) {
  sql("PRAGMA user_version = 1");
  EXPECT_EQ(load(Role::kPeer).error().code, Errc::kVersion);
  EXPECT_EQ(store_->put("pins", {}).error().code, Errc::kVersion);
}

TEST_F(DiskFaults, EarlierSchemaVersionIsReadAndReplacedByACommit) {
  const auto version = [&] {
    return store::SqliteConnection(database().path()).execute("PRAGMA user_version");
  };
  ASSERT_TRUE(store_->put("old", bytes_of("row")));
  EXPECT_EQ(version(), "4");
  const store::Records before = records();
  sql("PRAGMA user_version = 3");
  EXPECT_EQ(records(), before);
  EXPECT_EQ(version(), "3");
  ASSERT_TRUE(store_->put("new", bytes_of("row")));
  EXPECT_EQ(version(), "4");
  EXPECT_EQ(records().size(), before.size() + 1);
}

TEST(DatabaseSnapshot, IsConsistentDuringCommits) {
  const io::TemporaryDirectory temporary;
  const store::Database database(temporary.path() / "state.db");
  std::atomic<bool> is_done = false;
  std::jthread writer([&] {
    for (std::size_t i = 0; i < 30; ++i) {
      const ByteVector value(20'000 + i);
      EXPECT_TRUE(database.commit({{"issued", value}, {"tokens", value}}));
      std::this_thread::sleep_for(2ms);  // SQLite's locks are not fair
    }
    is_done = true;
  });
  while (!is_done) {
    store::Snapshot snapshot = database.snapshot().value();
    ASSERT_TRUE(!snapshot.is_malformed && snapshot.corrupt.empty());
    ASSERT_EQ(snapshot.records["issued"].size(), snapshot.records["tokens"].size());
  }
}

}  // namespace
}  // namespace ginnel::runtime

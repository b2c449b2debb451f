// Injects a fault into each step of writing each of a hub's state files.
#include <sys/stat.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "node/testing/network.h"
#include "runtime/engine/state_writer.h"
#include "runtime/store/state_store.h"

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
    const std::string file = std::filesystem::path(name).stem();
    fault_ = file == failing_file ? fault : Fault::kNone;
    return fault_ == Fault::kCreateFails ? fail(ENOSPC) : FileSyscalls::make_temporary(name);
  }
  ssize_t write(int fd, ConstBytes bytes) const override {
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

class DiskFaults : public node::NodeTest {
 protected:
  void SetUp() override {
    std::string name = (std::filesystem::temp_directory_path() / "ginnel-disk-XXXXXX").string();
    ASSERT_NE(::mkdtemp(name.data()), nullptr);
    directory_ = name;
    store_.emplace(store::StateStore::open(directory_, disk_).value());
    NodeTest::SetUp();
    connect_state_writer();
    node::LocalIdentity first = node::make_identity(Role::kPeer, identity_.network, rng_);
    ASSERT_TRUE(join(hub_->node->hub().invite(wire_.now(), {}).value(), first, "first"));
    wire_.run(11s, [] { return false; });  // some files are written only every 10 s
    ASSERT_GE(files().size(), 8u);
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  // Persists the hub's state as the daemon does.
  void connect_state_writer() {
    writer_.emplace(
        [this](std::string_view name, ConstBytes bytes) { return store_->put(name, bytes); });
    hub_->store = [this](const node::StoreRequest& request) {
      const auto durable = writer_->write(request);
      if (!durable) return hub_->node->handle_store_failed(request.ticket);
      for (const std::uint64_t ticket : *durable) hub_->node->handle_stored(ticket);
    };
  }
  ByteVector read(std::string_view name) const {
    return store_->get(name).value().value_or(ByteVector());
  }
  // Simulates a crash and a restart from disk.
  void restart_hub() {
    hub_->host->down = true;
    node::PersistentState stored;
    const std::pair<const char*, ByteVector*> all[] = {{"pins", &stored.pins},
                                                       {"revocations", &stored.revocations},
                                                       {"tokens", &stored.tokens},
                                                       {"issued", &stored.registry},
                                                       {"invitations", &stored.invitations},
                                                       {"members", &stored.members},
                                                       {"election", &stored.election},
                                                       {"master", &stored.master},
                                                       {"key-holders", &stored.holders}};
    for (const auto& [name, bytes] : all) *bytes = read(name);
    EXPECT_TRUE(node::find_corrupt_files(stored, identity_.network).empty());
    hub_ = start_hub(identity_, ++epoch_, stored);
    connect_state_writer();
    wire_.run(node::kResyncDuration + 1s, [] { return false; });
  }
  std::vector<std::string> files() const {
    std::vector<std::string> out;
    for (const auto& entry : std::filesystem::directory_iterator(directory_)) {
      out.push_back(entry.path().filename());
    }
    return out;
  }

  std::filesystem::path directory_;
  FailingDisk disk_;
  std::optional<store::StateStore> store_;
  std::optional<StateWriter> writer_;
  std::uint64_t epoch_ = 1;
};

TEST_F(DiskFaults, FailedWriteNamesFileAndPreservesOldContent) {
  const std::size_t count = files().size();
  for (const std::string& name : files()) {
    const ByteVector before = read(name);
    disk_.failing_file = name;
    for (const Fault fault : kFaults) {
      disk_.fault = fault;
      const auto put = store_->put(name, bytes_of("something else"));
      ASSERT_FALSE(put) << name << " " << static_cast<int>(fault);
      EXPECT_NE(put.error().text.find((directory_ / name).string()), std::string::npos)
          << put.error().text;
      EXPECT_EQ(read(name), before) << name << " " << static_cast<int>(fault);
    }
  }
  EXPECT_EQ(files().size(), count) << "temporary files must be removed";
}

TEST_F(DiskFaults, HubConfirmsEnrollmentOnlyOnceDurable) {
  std::vector<std::string> names;
  for (const std::string& name : files()) {
    for (const Fault fault : kFaults) {
      disk_.failing_file = name;
      disk_.fault = fault;
      const std::string node_name = "n" + std::to_string(names.size());
      names.push_back(node_name);
      const std::string token = hub_->node->hub().invite(wire_.now(), {}).value();
      node::LocalIdentity identity = node::make_identity(Role::kPeer, identity_.network, rng_);
      const auto joined = join(token, identity, node_name);
      const node::MemberRegistry issued = node::MemberRegistry::parse(read("issued")).value();
      const auto tokens = node::TokenStore::parse(read("tokens")).value();
      const auto secret = wire::parse_token(token)->secret.clone();
      const bool is_redeemed =
          tokens.redeemed(secret, crypto::derive_public_key(identity.identity)) != nullptr;
      if (joined) {
        EXPECT_TRUE(issued.find_name(node_name) && is_redeemed)
            << name << " " << static_cast<int>(fault);
      } else {
        EXPECT_NE(joined.error().text.find("disk"), std::string::npos) << joined.error().text;
      }
      disk_.fault = Fault::kNone;
      for (const std::uint64_t ticket : writer_->retry()) hub_->node->handle_stored(ticket);
      EXPECT_TRUE(join(token, identity, node_name)) << "must succeed once the disk recovers";
    }
  }
  restart_hub();
  for (const std::string& node_name : names) {
    EXPECT_TRUE(hub_->node->hub().members().find_name(node_name)) << node_name;
  }
}

TEST_F(DiskFaults, MasterStepsDownIfVoteCannotBePersisted) {
  ASSERT_TRUE(hub_->node->election_manager().is_master(wire_.now()));
  disk_.failing_file = "election";
  disk_.fault = Fault::kShortWrite;
  ASSERT_TRUE(hub_->node->election_manager().start_new_term(wire_.now()));
  wire_.run(1s, [] { return false; });
  EXPECT_FALSE(hub_->node->election_manager().is_master(wire_.now()));
  disk_.fault = Fault::kNone;
  EXPECT_TRUE(
      wire_.run(10s, [&] { return hub_->node->election_manager().is_master(wire_.now()); }));
}

// Truncation results from a power loss on a disk that ignores fsync.
TEST_F(DiskFaults, DetectsTruncatedFiles) {
  const auto corrupt_files = [&](const std::string& failing_file) {
    node::PersistentState stored;
    const std::pair<const char*, ByteVector*> all[] = {
        {"pins", &stored.pins},       {"tokens", &stored.tokens},
        {"issued", &stored.registry}, {"election", &stored.election},
        {"master", &stored.master},   {"key-holders", &stored.holders}};
    for (const auto& [name, bytes] : all) {
      *bytes = read(name);
      EXPECT_GT(bytes->size(), 1u) << name;
      if (name == failing_file) bytes->resize(bytes->size() / 2);
    }
    return node::find_corrupt_files(stored, identity_.network);
  };
  EXPECT_TRUE(corrupt_files("").empty());
  for (const std::string name : {"pins", "tokens", "issued", "election", "master", "key-holders"}) {
    EXPECT_EQ(corrupt_files(name), std::vector<std::string_view>{name});
  }
}

}  // namespace
}  // namespace ginnel::runtime

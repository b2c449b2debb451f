#include "setup/keys.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>

#include "base/problem_ids.h"
#include "config/config_file.h"
#include "crypto/dh.h"
#include "io/testing/permissions.h"
#include "io/testing/temporary_directory.h"
#include "node/core/persistent_state.h"
#include "runtime/engine/startup_state.h"
#include "store/enrollment.h"
#include "store/signing_key_file.h"

namespace ginnel::setup {
namespace {

const char* empty_environment(const char*) { return nullptr; }

class Keys : public testing::Test {
 protected:
  store::StatePaths paths(const std::string& name) const {
    return store::resolve_state_paths({(root_ / name).string(), false, empty_environment});
  }
  void write(const std::string& name, std::string_view text, io::FileMode mode = 0600) const {
    std::filesystem::create_directories((root_ / name).parent_path());
    std::ofstream(root_ / name, std::ios::binary) << text;
    io::set_mode(root_ / name, mode);
  }
  std::string read(const std::string& name) const {
    std::ifstream in(root_ / name);
    return {std::istreambuf_iterator(in), {}};
  }
  store::StateStore state(const std::string& directory) const {
    return store::StateStore::open(paths(directory).state).value();
  }
  std::string record(const std::string& directory, const std::string& name) const {
    return std::string(as_string_view(state(directory).get(name).value().value()));
  }
  // Creates a directory whose ginnel.toml references `secret`.
  void make_node_dir(const std::string& name, std::string_view secret,
                     io::FileMode mode = 0600) const {
    write(name + "/net.secret", secret, mode);
    write(name + "/ginnel.toml", "[network]\nsecret_file = \"net.secret\" # ours\n");
  }
  Result<NodeSummary, Error> init(const std::string& directory, bool hub = false) const {
    return init_node({paths(directory), hub, "", directory, {}, {}, {}});
  }

  const io::TemporaryDirectory temporary_;
  const std::filesystem::path root_ = temporary_.path();
};

constexpr std::string_view kSecret = "uPqB3ZgqJc8mF1yB0QXb6m8y2n1F7z4o5T9wYk3LxHs=\n";

TEST_F(Keys, GeneratesStrongUniqueSecrets) {
  const std::string secret = new_shared_secret().value();
  EXPECT_EQ(secret.size(), 44u);
  EXPECT_EQ(wire::check_secret_strength(secret), wire::SecretWeakness::kNone);
  EXPECT_NE(secret, new_shared_secret().value());
}

TEST_F(Keys, PrivateFileIs0600AndNeverOverwritten) {
  ASSERT_TRUE(write_private_file(root_ / "s", "one\n"));
  EXPECT_TRUE(io::is_owner_only(root_ / "s"));
  EXPECT_EQ(write_private_file(root_ / "s", "two\n").error().code, Errc::kExists);
  EXPECT_EQ(read("s"), "one\n");
}

TEST_F(Keys, SameSecretYieldsSameNetwork) {
  make_node_dir("hub", kSecret);
  make_node_dir("alice", kSecret);
  ASSERT_TRUE(init("hub", true));
  const NodeSummary alice = init("alice").value();
  EXPECT_FALSE(alice.id.is_hub());
  EXPECT_EQ(init("alice").value().id, alice.id);
  const auto a = runtime::load_startup_state(paths("alice"), empty_environment);
  const auto h = runtime::load_startup_state(paths("hub"), empty_environment);
  ASSERT_TRUE(a && h);
  EXPECT_EQ(a->identity.enrollment.network, h->identity.enrollment.network);
  ASSERT_TRUE(a->secret_network && h->secret_network);
  EXPECT_EQ(a->secret_network->preshared, h->secret_network->preshared);
  EXPECT_EQ(read("alice/ginnel.toml").find("[hub]"), std::string::npos);
  EXPECT_NE(read("alice/ginnel.toml").find("secret_file = \"net.secret\" # ours"),
            std::string::npos);
  EXPECT_EQ(held_keys(paths("hub")).text(), "");
}

TEST_F(Keys, RejectsWeakOrWorldReadableSecret) {
  for (const char* secret :
       {"", "\n", "hunter2", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "electroencephalography\n"}) {
    make_node_dir("weak", secret);
    const auto created = init("weak");
    ASSERT_FALSE(created) << secret;
    EXPECT_EQ(created.error().code, Errc::kSecretWeak) << secret;
    EXPECT_EQ(exit_code(created.error().code), 7);
    EXPECT_EQ(created.error().text.find("hunter2"), std::string::npos);
    EXPECT_EQ(created.error().remedy, hints::kGenerateSecret);
  }
  make_node_dir("open", kSecret, 0644);
  EXPECT_EQ(init("open").error().code, Errc::kKeyFileMode);
  EXPECT_FALSE(std::filesystem::exists(root_ / "open/state"));
}

TEST_F(Keys, RejectsChangedSecret) {
  make_node_dir("alice", kSecret);
  ASSERT_TRUE(init("alice"));
  write("alice/net.secret", new_shared_secret().value());
  EXPECT_EQ(runtime::load_startup_state(paths("alice"), empty_environment).error().code,
            Errc::kWrongNetwork);
  write("alice/ginnel.toml", "");
  EXPECT_EQ(runtime::load_startup_state(paths("alice"), empty_environment).error().code,
            Errc::kConfigValue);
}

TEST_F(Keys, JoinFailsInSharedSecretNetwork) {
  make_node_dir("alice", kSecret);
  ASSERT_TRUE(init_node({paths("hub"), true, "", "hub", {}, {}, {}}));
  JoinOptions options;
  options.paths = paths("alice");
  options.token = std::string("ginnel1-AAAA");
  EXPECT_FALSE(join_node(options));
}

TEST_F(Keys, InterruptedRotationLeavesMatchingKeyAndCertificate) {
  make_node_dir("alice", kSecret);
  ASSERT_TRUE(init("alice"));
  const auto store = store::StateStore::open(paths("alice").state).value();
  auto own = std::move(*store::load_identity(store).value());
  const auto before = crypto::derive_public_key(own.session);
  Rng rng = Rng::from_seed(1);
  own.session = crypto::SessionSecret::generate(rng);
  auto certificate = own.enrollment.certificate();
  certificate.session = crypto::derive_public_key(own.session);
  own.enrollment.chain = records::sign_certificate(certificate, own.identity);
  const std::string old_certificate = read("alice/state/enrollment.json");
  const std::string old_key = read("alice/state/session.key");
  ASSERT_TRUE(store::save_rotation(store, own));
  EXPECT_EQ(crypto::derive_public_key(store::load_identity(store).value()->session),
            crypto::derive_public_key(own.session));
  // The write was interrupted before the certificate was stored, or after it.
  const std::string new_key = read("alice/state/session.key");
  const std::string new_certificate = read("alice/state/enrollment.json");
  write("alice/state/session.key", old_key);
  write("alice/state/session-next.key", new_key);
  EXPECT_EQ(crypto::derive_public_key(store::load_identity(store).value()->session),
            crypto::derive_public_key(own.session));
  ASSERT_TRUE(restore_node(paths("moved"), export_node(paths("alice")).value()));
  EXPECT_EQ(read("moved/state/session-next.key"), new_key);
  write("alice/state/enrollment.json", old_certificate);
  EXPECT_EQ(crypto::derive_public_key(store::load_identity(store).value()->session), before);
}

TEST_F(Keys, ExportRestoresSameNodeWithoutOverwriting) {
  make_node_dir("alice", kSecret);
  const Id id = init("alice").value().id;
  const std::string text = export_node(paths("alice")).value();
  EXPECT_EQ(restore_node(paths("alice"), text).error().code, Errc::kExists);
  const auto moved = restore_node(paths("moved"), text);
  ASSERT_TRUE(moved) << moved.error().text;
  EXPECT_EQ(moved->id, id);
  EXPECT_EQ(read("moved/ginnel.toml"), read("alice/ginnel.toml"));
  write("moved/net.secret", kSecret);
  EXPECT_TRUE(runtime::load_startup_state(paths("moved"), empty_environment));
  for (const char* invalid : {"", "{}", "[1]", "{\"kind\":\"ginnel node\",\"v\":3}"})
    EXPECT_EQ(restore_node(paths("other"), invalid).error().code, Errc::kKeyUnreadable) << invalid;
}

// Without "peers", a relocated hub would wait for nodes that still use its old address.
TEST_F(Keys, ExportIncludesPeerAndHubAddresses) {
  ASSERT_TRUE(init_node({paths("hub"), true, "", "hub", {}, {}, {}}));
  const std::vector<std::string> known = {"peers", "handshakes", "hubs", "tags", "port"};
  for (const std::string& name : known) ASSERT_TRUE(state("hub").put(name, bytes_of("of " + name)));
  ASSERT_TRUE(restore_node(paths("moved"), export_node(paths("hub")).value()));
  for (const std::string& name : known) EXPECT_EQ(record("moved", name), "of " + name);
}

TEST_F(Keys, ExportIncludesRecords) {
  ASSERT_TRUE(init_node({paths("hub"), true, "", "hub", {}, {}, {}}));
  ASSERT_TRUE(state("hub").put("record/routes/00", bytes_of("route table")));
  ASSERT_TRUE(restore_node(paths("moved"), export_node(paths("hub")).value()));
  EXPECT_EQ(record("moved", "record/routes/00"), "route table");
}

TEST_F(Keys, RestoreMarksElectionState) {
  ASSERT_TRUE(init_node({paths("hub"), true, "", "hub", {}, {}, {}}));
  ASSERT_TRUE(state("hub").put("election", bytes_of("vote")));
  ASSERT_TRUE(restore_node(paths("moved"), export_node(paths("hub")).value()));
  const auto records = state("moved").database().snapshot().value().records;
  EXPECT_EQ(node::PersistentState::from_records(records).election_status,
            node::RecordStatus::kRestored);
}

TEST_F(Keys, ReplacingDifferentNodeRequiresForce) {
  const Id id = init_node({paths("hub"), true, "", "hub", {}, {}, {}})->id;
  const std::string text = export_node(paths("hub")).value();
  write("hub/state/state.db", "half");
  EXPECT_EQ(export_node(paths("hub")).error().code, Errc::kFile);
  EXPECT_EQ(replace_node(paths("hub"), text, false)->id, id);

  const Id other = init_node({paths("other"), true, "", "other", {}, {}, {}})->id;
  EXPECT_EQ(replace_node(paths("other"), text, false).error().code, Errc::kExists);
  {
    const auto running = runtime::load_startup_state(paths("other"), empty_environment);
    ASSERT_TRUE(running) << running.error().text;
    EXPECT_EQ(running->identity.id(), other);
    EXPECT_EQ(replace_node(paths("other"), text, true).error().code, Errc::kAlreadyRunning);
  }
  EXPECT_EQ(replace_node(paths("other"), text, true)->id, id);
  EXPECT_EQ(read("other/ginnel.toml"), read("hub/ginnel.toml"));
  EXPECT_TRUE(runtime::load_startup_state(paths("other"), empty_environment));
}

TEST_F(Keys, RejectsCorruptBackup) {
  ASSERT_TRUE(init_node({paths("hub"), true, "", "hub", {}, {}, {}}));
  std::string text = export_node(paths("hub")).value();
  ASSERT_TRUE(write_backup(root_ / "backup", text));
  EXPECT_TRUE(write_backup(root_ / "backup", text)) << "a later backup replaces it";
  write("letter", "dear");
  EXPECT_EQ(write_backup(root_ / "letter", text).error().code, Errc::kExists);
  text[text.find("identity.key") + 20] ^= 1;
  EXPECT_EQ(restore_node(paths("moved"), text).error().code, Errc::kKeyUnreadable);
}

TEST_F(Keys, MovingRootKeyNeverLosesIt) {
  ASSERT_TRUE(init("hub", true));
  const std::string key = read("hub/state/root.key");
  write("taken", "other");
  for (const char* target : {"taken", "missing/root.key", "hub/state/other.key"})
    EXPECT_FALSE(move_root_key(paths("hub"), root_ / target)) << target;
  EXPECT_EQ(held_keys(paths("hub")).text(), "the root key and an admin key");
  ASSERT_TRUE(move_root_key(paths("hub"), root_ / "root.key"));
  EXPECT_EQ(read("root.key"), key);
  EXPECT_EQ(held_keys(paths("hub")).text(), "an admin key");
  EXPECT_EQ(move_root_key(paths("hub"), root_ / "again").error().code, Errc::kDenied);
}

TEST_F(Keys, EncryptedKeyNeedsItsPassphrase) {
  Rng rng = Rng::from_seed(1);
  const auto key = records::SigningKey::generate(rng);
  ASSERT_TRUE(store::SigningKeyFile::write(root_ / "key", key, "open sesame", "# mine\n"));
  const auto file = store::SigningKeyFile::read(root_ / "key").value();
  EXPECT_EQ(file.comment(), "# mine\n");
  EXPECT_TRUE(store::is_passphrase_required(file.unlock("").error()));
  EXPECT_FALSE(store::is_passphrase_required(file.unlock("wrong").error()));
  EXPECT_EQ(file.unlock("open sesame").value(), key);
}

TEST_F(Keys, BackupHasBothKeysButDoesNotReplaceNewerAdminKey) {
  ASSERT_TRUE(init("hub", true));
  const std::string backup = export_node(paths("hub")).value();
  ASSERT_TRUE(restore_node(paths("moved"), backup));
  EXPECT_EQ(held_keys(paths("moved")).text(), "the root key and an admin key");
  write("hub/state/admin.key", kSecret);
  ASSERT_TRUE(replace_node(paths("hub"), backup, false));
  EXPECT_EQ(read("hub/state/admin.key"), kSecret);
}

TEST_F(Keys, OldStateAndBackupsAreVersionErrors) {
  ASSERT_TRUE(init("hub", true));
  write("old/ginnel.toml", "");
  write("old/state/enrollment.json", R"({"v":1})");
  EXPECT_EQ(init("old", true).error().code, Errc::kVersion);
  EXPECT_EQ(join_node({.paths = paths("old"), .new_identity = true}).error().code, Errc::kVersion);
  EXPECT_EQ(runtime::load_startup_state(paths("old"), empty_environment).error().code,
            Errc::kVersion);
  EXPECT_EQ(replace_node(paths("old"), export_node(paths("hub")).value(), true).error().code,
            Errc::kVersion);
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(paths("old").state), {}), 1);
  EXPECT_EQ(restore_node(paths("new"), R"({"kind":"ginnel node","v":1})").error().code,
            Errc::kVersion);
}

TEST_F(Keys, MalformedCertificateStopsStartup) {
  ASSERT_TRUE(init("hub", true));
  store::Enrollment enrollment = store::load_identity(state("hub")).value()->enrollment;
  enrollment.chain.pop_back();
  ASSERT_TRUE(store::save_enrollment(state("hub"), enrollment));
  EXPECT_EQ(runtime::load_startup_state(paths("hub"), empty_environment).error().code,
            Errc::kKeyUnreadable);
}

TEST_F(Keys, KeyInfoContainsOnlyFingerprints) {
  make_node_dir("alice", kSecret);
  const NodeSummary created = init("alice").value();
  const KeyInfo info = key_info(paths("alice")).value();
  EXPECT_EQ(info.id, created.id);
  EXPECT_TRUE(info.uses_shared_secret);
  EXPECT_EQ(info.issuer, info.identity);
  EXPECT_EQ(info.identity.size(), 16u);
  EXPECT_NE(info.identity, info.session);
  EXPECT_EQ(key_info(paths("nobody")).error().code, Errc::kNotJoined);
}

}  // namespace
}  // namespace ginnel::setup

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <map>

#include "io/testing/permissions.h"
#include "io/testing/temporary_directory.h"
#include "store/key_file.h"
#include "store/state_paths.h"
#include "store/state_store.h"

namespace ginnel::store {
namespace {

class StoreTest : public testing::Test {
 protected:
  const io::TemporaryDirectory temporary_;
  const std::filesystem::path dir_ = temporary_.path();
};

TEST_F(StoreTest, FilesRoundTrip) {
  const auto store = StateStore::open(dir_ / "state").value();
  EXPECT_EQ(store.read_file("enrollment.json").value(), std::nullopt);
  ASSERT_TRUE(store.write_file("enrollment.json", bytes_of("one")));
  ASSERT_TRUE(store.write_file("enrollment.json", bytes_of("two")));
  const auto reloaded =
      StateStore::open(dir_ / "state").value().read_file("enrollment.json").value();
  ASSERT_TRUE(reloaded);
  EXPECT_EQ(as_string_view(*reloaded), "two");
}

TEST_F(StoreTest, DistinguishesEmptyFromMissing) {
  const auto store = StateStore::open(dir_ / "state").value();
  ASSERT_TRUE(store.write_file("enrollment.json", {}));
  EXPECT_EQ(store.read_file("enrollment.json").value(), ByteVector{});
}

TEST_F(StoreTest, SetsPrivatePermissions) {
  const auto store = StateStore::open(dir_ / "state").value();
  ASSERT_TRUE(store.write_file("identity.key", bytes_of("x")));
  EXPECT_TRUE(io::is_owner_only(dir_ / "state"));
  EXPECT_TRUE(io::is_owner_only(dir_ / "state/identity.key"));
}

TEST_F(StoreTest, RejectsGroupReadableFile) {
  const auto store = StateStore::open(dir_ / "state").value();
  ASSERT_TRUE(store.write_file("identity.key", bytes_of("x")));
  io::set_mode(dir_ / "state/identity.key", 0640);
  EXPECT_EQ(store.read_file("identity.key").error().code, Errc::kKeyFileMode);
}

TEST_F(StoreTest, ReportsUnreadableKey) {
  const auto store = StateStore::open(dir_ / "state").value();
  std::filesystem::create_directory(dir_ / "state/identity.key");
  io::set_mode(dir_ / "state/identity.key", 0700);
  EXPECT_EQ(store.read_file("identity.key").error().code, Errc::kKeyUnreadable);
}

TEST_F(StoreTest, OpenFailsIfDirectoryCannotBeCreated) {
  ASSERT_TRUE(io::write_file(dir_ / "file", {}));
  EXPECT_FALSE(StateStore::open(dir_ / "file/state"));
}

TEST_F(StoreTest, EraseRemovesFiles) {
  const auto store = StateStore::open(dir_ / "state").value();
  ASSERT_TRUE(store.write_file("enrollment.json", bytes_of("x")));
  EXPECT_TRUE(store.erase("enrollment.json"));
  EXPECT_TRUE(store.erase("enrollment.json"));
  EXPECT_EQ(store.read_file("enrollment.json").value(), std::nullopt);
  ASSERT_TRUE(store.write_file("a", bytes_of("x")));
  ASSERT_TRUE(store.write_file("b", bytes_of("x")));
  EXPECT_TRUE(store.erase_all());
  EXPECT_FALSE(std::filesystem::exists(dir_ / "state"));
}

TEST(StateName, RejectsPathTraversal) {
  for (const char* name : {"enrollment.json", "identity.key", "table-a_1"})
    EXPECT_TRUE(is_state_name(name));
  for (const char* name : {"", ".", "..", "../x", "a/b", ".hidden", "A", "a b"})
    EXPECT_FALSE(is_state_name(name)) << name;
}

TEST_F(StoreTest, KeysRoundTrip) {
  const auto store = StateStore::open(dir_ / "state").value();
  Rng rng = Rng::from_seed(1);
  const auto key = crypto::SessionSecret::generate(rng);
  ASSERT_TRUE(save_key(store, "session.key", key));
  EXPECT_EQ(load_key<crypto::SessionSecret>(store, "session.key").value().value(), key);
  EXPECT_FALSE(load_key<crypto::SessionSecret>(store, "other.key").value());
}

TEST_F(StoreTest, CorruptKeyErrorDoesNotLeakContent) {
  const auto store = StateStore::open(dir_ / "state").value();
  ASSERT_TRUE(store.write_file("session.key", bytes_of("hunter2\n")));
  const auto key = load_key<crypto::SessionSecret>(store, "session.key");
  ASSERT_FALSE(key);
  EXPECT_EQ(key.error().code, Errc::kKeyUnreadable);
  EXPECT_EQ(key.error().text.find("hunter2"), std::string::npos);
}

StatePaths paths(std::string dir, bool root, std::map<std::string, std::string> environment) {
  return resolve_state_paths({std::move(dir), root, [&](const char* name) {
                                const auto found = environment.find(name);
                                return found == environment.end() ? nullptr : found->second.c_str();
                              }});
}

TEST(StatePaths, ExplicitDirHoldsEverything) {
  const StatePaths p = paths("/x", true, {});
  EXPECT_EQ(p.config_file, "/x/ginnel.toml");
  EXPECT_EQ(p.state, "/x/state");
  EXPECT_EQ(p.socket, "/x/ginnel.sock");
}
TEST(StatePaths, RootUsesSystemDirectories) {
  const StatePaths p = paths("", true, {{"XDG_CONFIG_HOME", "/ignored"}});
  EXPECT_EQ(p.config_file, "/etc/ginnel/ginnel.toml");
  EXPECT_EQ(p.socket, "/run/ginnel/ginnel.sock");
}
TEST(StatePaths, OtherUsersUseXdg) {
  const StatePaths p = paths("", false, {{"HOME", "/home/a"}, {"XDG_RUNTIME_DIR", "/run/user/7"}});
  EXPECT_EQ(p.config_file, "/home/a/.config/ginnel/ginnel.toml");
  EXPECT_EQ(p.state, "/home/a/.local/state/ginnel/state");
  EXPECT_EQ(p.socket, "/run/user/7/ginnel/ginnel.sock");
  EXPECT_EQ(paths("", false, {{"HOME", "/home/a"}}).socket,
            "/home/a/.local/state/ginnel/ginnel.sock");
  EXPECT_EQ(paths("", false, {{"HOME", "/h"}, {"XDG_STATE_HOME", "rel"}}).state,
            "/h/.local/state/ginnel/state");
}

TEST(StatePaths, PrefersUsersOwnDaemon) {
  const io::TemporaryDirectory temporary;
  const std::string home = temporary.path().string();
  const std::string config = home + "/.config/ginnel";
  std::filesystem::create_directories(config);
  std::ofstream(config + "/ginnel.toml") << "";
  const auto environment = [&](const char* name) {
    return std::string_view(name) == "HOME" ? home.c_str() : nullptr;
  };
  EXPECT_EQ(daemon_socket({"", false, environment}), home + "/.local/state/ginnel/ginnel.sock");
  EXPECT_EQ(daemon_socket({"/x", false, environment}), "/x/ginnel.sock");
}

}  // namespace
}  // namespace ginnel::store

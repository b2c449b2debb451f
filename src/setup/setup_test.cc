#include "setup/setup.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "config/config_file.h"
#include "io/testing/permissions.h"
#include "io/testing/temporary_directory.h"
#include "node/core/identity/trust_store.h"
#include "proto/wire/token.h"
#include "runtime/engine/startup_state.h"
#include "store/enrollment.h"

namespace ginnel::setup {
namespace {

using testing::HasSubstr;

const char* no_environment(const char*) { return nullptr; }

wire::Token unreachable_token() {
  wire::Token out;
  out.hubs = {{crypto::SessionPublic(), {"127.0.0.1:9"}}};
  out.records = records::encode_records(std::array{
      records::sign_record(out.secret, out.network, {1, 1}, records::Invitation{.expiry = 1})});
  return out;
}

class Setup : public testing::Test {
 protected:
  Setup() { paths_ = store::resolve_state_paths({(root_ / "n").string(), false, no_environment}); }

  Result<NodeSummary, Error> init(std::string name = "hub-a") {
    InitOptions options{paths_, true, "", std::move(name), {}, {}, {}};
    return init_node(options);
  }
  std::string toml() const {
    std::ifstream in(paths_.config_file);
    return {std::istreambuf_iterator(in), {}};
  }
  void write_toml(std::string_view text) const {
    std::filesystem::create_directories(paths_.config_file.parent_path());
    std::ofstream(paths_.config_file, std::ios::binary) << text;
  }

  const io::TemporaryDirectory temporary_;
  const std::filesystem::path root_ = temporary_.path();
  store::StatePaths paths_;
};

TEST_F(Setup, InitCreatesHubWithValidCertificate) {
  const NodeSummary created = init().value();
  EXPECT_TRUE(created.id.is_hub());
  EXPECT_EQ(created.name, "hub-a");
  // GoogleTest has no character sets on Windows.
  EXPECT_THAT(created.network, testing::MatchesRegex("\\w+-\\w+"));
  EXPECT_EQ(created.network.find_first_not_of("abcdefghijklmnopqrstuvwxyz-"), std::string::npos);
  ASSERT_EQ(created.addresses.size(), 2u);
  EXPECT_THAT(created.addresses[0], testing::StartsWith("10."));
  const auto state = runtime::load_startup_state(paths_, no_environment);
  ASSERT_TRUE(state);
  const auto& enrollment = state->identity.enrollment;
  const auto verified = node::TrustStore(enrollment.network)
                            .inspect(enrollment.chain, enrollment.certificate().not_before() + 1s);
  ASSERT_TRUE(verified);
  EXPECT_EQ(verified->id, created.id);
  EXPECT_EQ(verified->addresses.back().text(), created.addresses[1]);
  EXPECT_TRUE(state->config.loaded.config.hub);
  EXPECT_EQ(state->config.loaded.config.node.name, "hub-a");
}

TEST_F(Setup, InitIsIdempotent) {
  const Id first = init().value().id;
  const std::string before = toml();
  EXPECT_EQ(init("other").value().id, first);
  EXPECT_EQ(toml(), before);
}

TEST_F(Setup, InitSetsPrivatePermissions) {
  ASSERT_TRUE(init());
  EXPECT_TRUE(io::is_owner_only(root_ / "n"));
  EXPECT_TRUE(io::is_owner_only(paths_.state));
  for (const char* name :
       {"identity.key", "session.key", "root.key", "admin.key", "enrollment.json"})
    EXPECT_TRUE(io::is_owner_only(paths_.state / name));
}

TEST_F(Setup, InitPreservesExistingConfig) {
  write_toml("# mine\n[node]\nname = \"x\" # this one\n[network]\ncidr = \"10.70.0.0/16\"\n");
  const NodeSummary created = init("").value();
  EXPECT_EQ(created.name, "x");
  EXPECT_THAT(created.addresses[0], testing::StartsWith("10.70."));
  EXPECT_THAT(toml(), HasSubstr("# mine\n[node]\nname = \"x\" # this one\n"));
  EXPECT_THAT(toml(), HasSubstr("[hub]"));
}

TEST_F(Setup, InitWritesFlagsToConfig) {
  InitOptions options{paths_,
                      true,
                      "net",
                      "h",
                      Endpoint::parse("127.0.0.1:7701"),
                      "203.0.113.9:7700",
                      Prefix::parse("10.80.0.0/24")};
  EXPECT_EQ(init_node(options).value().network, "net");
  EXPECT_THAT(toml(), HasSubstr("listen = [\"udp://127.0.0.1:7701\"]"));
  EXPECT_THAT(toml(), HasSubstr("public = \"203.0.113.9:7700\""));
  EXPECT_THAT(toml(), HasSubstr("cidr = \"10.80.0.0/24\""));
  EXPECT_TRUE(runtime::load_startup_state(paths_, no_environment));
}

TEST_F(Setup, InitWithoutHubFlagFailsCleanly) {
  InitOptions options{paths_, false, "", "a", {}, {}, {}};
  EXPECT_EQ(init_node(options).error().code, Errc::kUsage);
  EXPECT_FALSE(std::filesystem::exists(root_ / "n"));
}

TEST_F(Setup, InitRejectsInvalidConfig) {
  write_toml("[node]\nnmae = \"x\"\n");
  const Error error = init().error();
  EXPECT_EQ(error.code, Errc::kConfigKey);
  EXPECT_THAT(error.text, HasSubstr(":2:1: unknown key \"nmae\""));
  EXPECT_FALSE(std::filesystem::exists(paths_.state));
}

TEST_F(Setup, JoinRejectsMalformedTokens) {
  for (const std::string token : {"", "hello", "ginnel1-", "ginnel1-AAAA"}) {
    const auto joined = join_node({paths_, token, "a", false, 1s, false, {}, {}});
    EXPECT_EQ(joined.error().code, Errc::kTokenMalformed) << token;
  }
  EXPECT_FALSE(std::filesystem::exists(root_ / "n"));
}

TEST_F(Setup, InitReportsRequiredPortForwarding) {
  InitOptions options{paths_, true, "", "h", Endpoint{{}, 7710}, "1.2.3.4:9000", {}};
  EXPECT_THAT(init_node(options).value().setup_hint.value().text, HasSubstr("UDP port 9000"));
  EXPECT_TRUE(init().value().setup_hint) << "the hint must be repeated";
}

TEST_F(Setup, JoinReportsProgressImmediately) {
  wire::Token token = unreachable_token();
  std::vector<std::string> progress;
  JoinOptions options{.paths = paths_, .token = wire::encode_token(token), .name = "a"};
  options.timeout = 1ms;
  options.on_progress = [&](const std::string& text) { progress.push_back(text); };
  EXPECT_EQ(join_node(options).error().code, Errc::kHubUnreachable);
  EXPECT_THAT(progress, testing::Contains("contacting the hub at 127.0.0.1:9"));
}

// Regression test: the token used to be spent before the write failed.
TEST_F(Setup, JoinChecksWritabilityBeforeContactingHub) {
  wire::Token token = unreachable_token();
  store::StatePaths without_state = paths_, without_config = paths_;
  ASSERT_TRUE(io::write_file(root_ / "file", {}));
  without_state.state = root_ / "file/state";
  without_config.config_file = root_ / "file/ginnel.toml";
  for (const auto& paths : {without_state, without_config}) {
    std::vector<std::string> progress;
    JoinOptions options{.paths = paths, .token = wire::encode_token(token), .name = "a"};
    options.timeout = 1ms;
    options.on_progress = [&](const std::string& text) { progress.push_back(text); };
    EXPECT_NE(join_node(options).error().code, Errc::kHubUnreachable);
    EXPECT_THAT(progress, testing::IsEmpty());
    EXPECT_FALSE(std::filesystem::exists(root_ / "n"));
  }
}

TEST_F(Setup, JoinPersistsKeysFirstAndReusesThem) {
  wire::Token token = unreachable_token();
  const auto key = [&] {
    std::ifstream in(paths_.state / "identity.key");
    return std::string(std::istreambuf_iterator(in), {});
  };
  std::vector<std::string> keys;
  JoinOptions options{.paths = paths_, .token = wire::encode_token(token), .name = "a"};
  options.timeout = 1ms;
  options.on_progress = [&](const std::string&) { keys.push_back(key()); };
  for (int i = 0; i < 2; ++i) EXPECT_EQ(join_node(options).error().code, Errc::kHubUnreachable);
  keys.push_back(key());
  EXPECT_THAT(keys, testing::Each(testing::AllOf(keys[0], testing::Not(testing::IsEmpty()))));
  EXPECT_FALSE(std::filesystem::exists(paths_.config_file));
}

// Regression test: the new keys used to overwrite the old ones, invalidating the old certificate.
TEST_F(Setup, FailedJoinPreservesOldIdentity) {
  ASSERT_TRUE(init());
  wire::Token token = unreachable_token();
  token.role = Role::kHub;
  JoinOptions options{.paths = paths_, .token = wire::encode_token(token), .name = "a"};
  options.hub = options.new_identity = true;
  options.timeout = 1ms;
  const auto before =
      runtime::load_startup_state(paths_, no_environment).value().identity.identity.clone();
  EXPECT_THAT(join_node(options).error().text, HasSubstr("root key"));
  std::filesystem::remove(paths_.state / "root.key");
  EXPECT_EQ(join_node(options).error().code, Errc::kHubUnreachable);
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).value().identity.identity, before);
}

// A start script runs `join` and `up` at each boot, and its token file is removed after the first.
TEST_F(Setup, EnrolledNodeNeedsNoToken) {
  const Id id = init().value().id;
  std::string progress;
  JoinOptions options{.paths = paths_, .hub = true};
  options.on_progress = [&](const std::string& text) { progress += text + "\n"; };
  EXPECT_EQ(join_node(options).value().id, id);
  EXPECT_THAT(progress, HasSubstr("is already enrolled; no changes made: malformed token"));
  options.token = Fail(Error{Errc::kFile, "join: no such file", ""});
  EXPECT_EQ(join_node(options).value().id, id);
  EXPECT_THAT(progress, HasSubstr("no changes made: no such file"));
  options.new_identity = true;
  EXPECT_EQ(join_node(options).error().code, Errc::kFile);
}

TEST_F(Setup, MissingIdentityIsNotJoined) {
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kNotJoined);
  write_toml("[node]\n");
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kNotJoined);
}

TEST_F(Setup, StateDirectoryIsExclusive) {
  ASSERT_TRUE(init());
  const auto first = runtime::load_startup_state(paths_, no_environment);
  ASSERT_TRUE(first);
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code,
            Errc::kAlreadyRunning);
}

TEST_F(Setup, RejectsCorruptOrMissingKey) {
  ASSERT_TRUE(init());
  const auto key = paths_.state / "session.key";
  std::ofstream(key) << "nonsense\n";
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kKeyUnreadable);
  std::filesystem::remove(key);
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kKeyUnreadable);
}

TEST_F(Setup, RejectsWorldReadableKey) {
  ASSERT_TRUE(init());
  io::set_mode(paths_.state / "identity.key", 0644);
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kKeyFileMode);
}

TEST_F(Setup, RejectsCorruptEnrollment) {
  ASSERT_TRUE(init());
  for (const char* text : {"", "{", "{\"v\":3}", "[]"}) {
    std::ofstream(paths_.state / "enrollment.json", std::ios::binary) << text;
    EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code,
              Errc::kKeyUnreadable)
        << text;
  }
}

TEST_F(Setup, RejectsConfigContradictingCertificate) {
  ASSERT_TRUE(init());
  const std::string good = toml();
  const std::string own =
      runtime::load_startup_state(paths_, no_environment).value().identity.enrollment.cidr.text();
  // Pick a range that differs from the network's own, which is random.
  const std::string other = own == "10.77.0.0/16" ? "10.78.0.0/16" : "10.77.0.0/16";
  for (const std::string& text :
       {std::string("[node]\nname = \"other\"\n[hub]\n"), std::string("[node]\nname = \"hub-a\"\n"),
        good + "\n[network]\ncidr = \"" + other + "\"\n"}) {
    write_toml(text);
    const auto state = runtime::load_startup_state(paths_, no_environment);
    ASSERT_FALSE(state) << text;
    EXPECT_EQ(state.error().code, Errc::kConfigValue) << text;
    EXPECT_FALSE(state.error().hint.empty() && state.error().remedy == Remedy{});
  }
  write_toml(good + "\n[network]\ncidr = \"" + own + "\"\n");
  EXPECT_TRUE(runtime::load_startup_state(paths_, no_environment));
}

TEST_F(Setup, ValidatesLogLevelFromEnvironment) {
  ASSERT_TRUE(init());
  const auto loud = [](const char*) { return "loud"; };
  EXPECT_EQ(runtime::load_startup_state(paths_, loud).error().code, Errc::kConfigValue);
}

TEST_F(Setup, ValidatesPresharedKeysAtStartup) {
  ASSERT_TRUE(init());
  std::ofstream(paths_.config_file, std::ios::app)
      << "[[wireguard.peer]]\nname = \"p\"\nallowed_ips = [\"10.66.9.1\"]\npsk_file = \"p.psk\"\n"
         "public_key = \"B6N8vBQgk8i3VdwbEOhstCY3StFqqFPtC9/AsrhtHHw=\"\n";
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kFile);
  std::ofstream(root_ / "n/p.psk") << "B6N8vBQgk8i3VdwbEOhstCY3StFqqFPtC9/AsrhtHHw=\n";
  io::set_mode(root_ / "n/p.psk", 0644);
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kKeyFileMode);
  io::set_mode(root_ / "n/p.psk", 0600);
  EXPECT_TRUE(runtime::load_startup_state(paths_, no_environment));
  std::ofstream(root_ / "n/p.psk") << "short\n";
  EXPECT_EQ(runtime::load_startup_state(paths_, no_environment).error().code, Errc::kKeyUnreadable);
}

}  // namespace
}  // namespace ginnel::setup

// Runs full command lines against a fake daemon.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <sstream>
#include <thread>

#include "cli/run.h"
#include "crypto/base64.h"
#include "crypto/dh.h"
#include "local_api/doc/json_util.h"
#include "local_api/http/error_document.h"
#include "local_api/server/server.h"

namespace ginnel::cli {
namespace {

using Json = nlohmann::json;
using testing::HasSubstr;
using testing::StartsWith;

std::string golden_file(const std::string& name) {
  std::ifstream in(GINNEL_TESTDATA "/" + name);
  EXPECT_TRUE(in) << name;
  return {std::istreambuf_iterator(in), {}};
}

TEST(ErrorText, EscapesNewlines) {
  EXPECT_EQ(error_text({Errc::kFile, "send a\nb: no such file", "look at a\nb"}, false),
            "ginnel: send a\\nb: no such file [E_FILE]\n  -> look at a\\nb\n");
}
TEST(ErrorText, ListsConfigProblemsOnSeparateLines) {
  EXPECT_EQ(error_text({Errc::kConfigKey, "2 faults\none\ntwo", ""}, false),
            "one\ntwo\nginnel: 2 faults [E_CONFIG_KEY]\n");
}

struct RunResult {
  int exit = 0;
  std::string out;
  std::string err;
};

class CommandTest : public testing::Test {
 protected:
  CommandTest() {
    std::string name = "/tmp/ginnel-cli-" + std::to_string(getpid()) + "-XXXXXX";
    dir_ = mkdtemp(name.data());
  }
  ~CommandTest() override {
    server_.reset();
    std::filesystem::remove_all(dir_);
  }

  RunResult ginnel(std::vector<std::string> args, const std::string& input = "") {
    args.insert(args.begin(), {"--dir", dir_.string()});
    return run_without_dir(args, input);
  }
  RunResult run_without_dir(const std::vector<std::string>& args, const std::string& input = "") {
    std::istringstream in(input);
    std::ostringstream out, err;
    Context context{in, out, err};
    context.terminal = terminal_;
    context.get_environment = [this](const char* name) -> const char* {
      const auto found = environment_.find(name);
      return found == environment_.end() ? nullptr : found->second.c_str();
    };
    const int exit = run(context, args);
    return {exit, out.str(), err.str()};
  }

  // Starts the fake daemon.
  void serve(local_api::Handler handler) {
    server_ = local_api::Server::listen(dir_ / "ginnel.sock", std::move(handler)).value();
  }
  void respond_with(const std::string& body) {
    serve([this, body](const local_api::Request& r, const local_api::Responder& responder) {
      record(r);
      responder.ok(body);
    });
  }
  void fail_with(const Error& error) {
    serve([error](const local_api::Request&, const local_api::Responder& responder) {
      responder.respond(local_api::http_status(error.code), local_api::error_document(error));
    });
  }
  void record(const local_api::Request& r) {
    const std::lock_guard lock(mutex_);
    request_log_ += r.method + " " + r.target + (r.body.empty() ? "" : " " + r.body) + "\n";
  }
  std::string request_log() {
    const std::lock_guard lock(mutex_);
    return request_log_;
  }
  void write(const std::string& name, const std::string& text) const {
    std::ofstream(dir_ / name) << text;
  }
  // Makes the directory look like an enrolled node's.
  void write_enrollment() const {
    std::filesystem::create_directories(dir_ / "state");
    write("state/enrollment.json", "");
  }
  std::string read(const std::string& name) const {
    std::ifstream in(dir_ / name);
    return {std::istreambuf_iterator(in), {}};
  }

  std::filesystem::path dir_;
  bool terminal_ = false;
  std::map<std::string, std::string, std::less<>> environment_;
  std::unique_ptr<local_api::Server> server_;
  std::mutex mutex_;
  std::string request_log_;
};

TEST_F(CommandTest, ErrorHasMessageAndHint) {
  write_enrollment();
  const RunResult result = ginnel({"status"});
  EXPECT_EQ(result.exit, 3);
  EXPECT_EQ(result.out, "");
  EXPECT_EQ(result.err, "ginnel: status: " + (dir_ / "ginnel.sock").string() +
                            ": no daemon is running [E_NOT_RUNNING]\n  -> ginnel --dir " +
                            dir_.string() + " up\n");
}
TEST_F(CommandTest, NotRunningHintDependsOnHostState) {
  EXPECT_THAT(ginnel({"status"}).err, HasSubstr("no node is set up yet"));
  EXPECT_THAT(ginnel({"status"}).err, HasSubstr(" join --token-file FILE"));
  write("gossip.lock", "");
  EXPECT_THAT(ginnel({"members"}).err, HasSubstr(" gossip, with the same flags as before"));
  write_enrollment();
  EXPECT_THAT(ginnel({"status"}).err, HasSubstr(" up\n"));
}
TEST_F(CommandTest, StoppingSucceedsWithoutDaemon) {
  for (const char* command : {"down", "leave"}) {
    EXPECT_EQ(ginnel({command}).exit, 0);
    EXPECT_THAT(ginnel({command}).err, HasSubstr("nothing to do"));
    EXPECT_EQ(ginnel({command, "--json"}).out, "{\"v\":1,\"changed\":false}\n");
  }
}
TEST_F(CommandTest, RejectsInputThatWouldBeIgnored) {
  const std::map<std::string, std::vector<std::vector<std::string>>> cases = {
      {"more than once",
       {{"nodes", "set", "x", "role=a", "role=b"},
        {"tags", "a=1", "a=2"},
        {"invite", "--tag", "a=1", "--tag", "a=2"},
        {"query", "q", "--tag", "a=1", "--tag", "a=2"},
        {"wg", "export", "p", "--tag", "a=1", "--tag", "a=2"},
        {"status", "--dir", "other"}}},
      {"cannot be",
       {{"nodes", "set", "x", "a=1", "--del", "a"},
        {"invite", "--list", "--uses", "2"},
        {"revoke", "bob", "--owner", "alice"},
        {"invite", "--cancel", "1", "--list"},
        {"lock", "--list", "a"},
        {"kv", "ls", "--watch", "--limit", "1"},
        {"map", "--dot", "--json"},
        {"ip", "-4", "-6"},
        {"status", "--check", "--watch"},
        {"wg", "export", "p", "--qr", "--json"}}},
      {"requires",
       {{"invite", "--cancel", ""},
        {"wait", "--peer", ""},
        {"msg", "--channel=", "a", "b", "hi"},
        {"kv", "ls", "-n", "1"},
        {"metadata", "ls", "--published"},
        {"gossip", "--join-once"}}},
      {"must be at least", {{"ping", "b", "-i", "1ms"}, {"invite", "--ttl", "0.5"}}},
      {"-- CMD", {{"lock", "a", "job", "--timeout", "5"}, {"reply", "a", "b", "--", "cat"}}},
      {"output file is required", {{"hub", "backup", "-"}}},
      {"longer than", {{"join", "--token-file", "/dev/zero"}, {"keyring", "--use", "/dev/zero"}}},
      {"Is a directory", {{"join", "--token-file", "/"}, {"policy", "apply", "/"}}}};
  for (const auto& [message, command_lines] : cases) {
    for (const auto& args : command_lines) {
      const RunResult result = ginnel(args);
      EXPECT_EQ(result.exit, 2) << testing::PrintToString(args);
      EXPECT_THAT(result.err, HasSubstr(message));
    }
  }
  EXPECT_THAT(run_without_dir({"--dir", "", "version"}).err, HasSubstr("--dir requires a value"));
  EXPECT_THAT(run_without_dir({}).err, StartsWith("Usage:"));
}
TEST_F(CommandTest, InitRejectsAnotherNetwork) {
  ASSERT_EQ(ginnel({"init", "--hub", "--network", "a", "--cidr", "10.1.0.0/16"}).exit, 0);
  EXPECT_THAT(ginnel({"init", "--network", "a", "--cidr", "10.1.0.0/16", "--json"}).out,
              HasSubstr("\"changed\":false"));
  EXPECT_THAT(ginnel({"init", "--network", "b"}).err, HasSubstr("[E_EXISTS]"));
  EXPECT_THAT(ginnel({"init", "--cidr", "10.2.0.0/16"}).err, HasSubstr("[E_EXISTS]"));
}
TEST_F(CommandTest, IpPrintsOneAddress) {
  respond_with(R"({"network":"home","self":{"name":"al","addresses":["10.0.0.1","fd00::1"]},)"
               R"("peers":[{"name":"bob","addresses":["fd00::2"]}]})");
  EXPECT_EQ(ginnel({"ip"}).out, "10.0.0.1\n");
  EXPECT_EQ(ginnel({"ip", "-6", "al"}).out, "fd00::1\n");
  EXPECT_EQ(ginnel({"ip", "bob.home.ginnel.internal"}).out, "fd00::2\n");
  EXPECT_EQ(ginnel({"ip", "--json"}).out, "{\"v\":1,\"addresses\":[\"10.0.0.1\",\"fd00::1\"]}\n");
  EXPECT_EQ(ginnel({"ip", "bob", "-4"}).exit, 5);
  EXPECT_EQ(ginnel({"ip", "eve"}).exit, 5);
}
TEST_F(CommandTest, ConfigUnsetRestoresDefault) {
  write("ginnel.toml", "[tun]\nmtu = 1300\ntypo = 1\n");
  EXPECT_EQ(ginnel({"config", "set", "--default", "tun.typo"}).exit, 0);
  EXPECT_EQ(ginnel({"config", "set", "--default", "tun.typo"}).exit, 7);
  for (const char* expected : {"\"changed\":true", "\"changed\":false"})
    EXPECT_THAT(ginnel({"config", "set", "--default", "tun.mtu", "--json"}).out,
                HasSubstr(expected));
  EXPECT_EQ(ginnel({"config", "get", "tun.mtu"}).out, "auto\n");
}
TEST_F(CommandTest, ConfigSetAcceptsAnySpellingOfASwitch) {
  write("ginnel.toml", "");
  const auto stored = [&](const char* key, const char* value) {
    const bool is_set = ginnel({"config", "set", key, value}).exit == 0;
    return is_set ? ginnel({"config", "get", key}).out : "rejected";
  };
  EXPECT_EQ(stored("tun.enable", "false"), "no\n");
  EXPECT_EQ(stored("tun.enable", "on"), "yes\n");
  EXPECT_EQ(stored("punch.enable", "off"), "false\n");
  EXPECT_EQ(stored("link.repair", "no"), "off\n");
  EXPECT_EQ(stored("link.repair", "true"), "auto\n");
  EXPECT_EQ(stored("node.name", "off"), "off\n");
  EXPECT_EQ(stored("tun.mtu", "true"), "rejected");
}
TEST_F(CommandTest, JsonErrorIsSingleDocument) {
  for (const auto& args :
       std::vector<std::vector<std::string>>{{"--json", "status"}, {"status", "--json"}}) {
    const RunResult result = ginnel(args);
    EXPECT_EQ(result.exit, 3);
    EXPECT_EQ(result.out, "");
    const Json error = child(Json::parse(result.err), "error");
    EXPECT_EQ(string_at(error, "code"), "E_NOT_RUNNING");
    EXPECT_EQ(child(error, "exit"), 3);
  }
  EXPECT_EQ(ginnel({"stauts", "--json"}).err.substr(0, 7), "{\"v\":1,");
}
TEST_F(CommandTest, ExitsWith3WithoutDaemon) {
  const std::vector<std::vector<std::string>> lines = {{"invite"},
                                                       {"ip"},
                                                       {"status"},
                                                       {"peers"},
                                                       {"hubs"},
                                                       {"ping", "bob"},
                                                       {"why", "bob"},
                                                       {"msg", "bob", "x"},
                                                       {"sub"},
                                                       {"pub", "c", "x"},
                                                       {"req", "bob", "c", "x"},
                                                       {"reply", "c", "--", "cat"},
                                                       {"revoke", "bob"},
                                                       {"nodes"},
                                                       {"invite", "--list"},
                                                       {"lock", "--list"},
                                                       {"wg", "export", "p"},
                                                       {"config", "reload"},
                                                       {"wait"}};
  for (const auto& args : lines) {
    const RunResult result = ginnel(args);
    EXPECT_EQ(result.exit, 3) << args[0];
    EXPECT_EQ(result.out, "") << args[0];
  }
}
TEST_F(CommandTest, SuggestsCorrectArgumentOrder) {
  EXPECT_THAT(ginnel({"forward", "bob:80", "8080"}).err, HasSubstr("forward 8080 bob:80\n"));
}

TEST_F(CommandTest, InitKeepsExistingName) {
  EXPECT_THAT(ginnel({"init", "--hub", "--name", "a", "--public", "203.0.113.9:7700"}).err,
              ::testing::MatchesRegex("Initialized node a [^\n]+\nNext: [^\n]+ up\n"));
  const RunResult again = ginnel({"init", "--hub", "--name", "b"});
  EXPECT_EQ(again.exit, 0);
  EXPECT_THAT(again.err, HasSubstr("keeps the name a\n"));
}

TEST_F(CommandTest, PositionalTokenSuggestsFlag) {
  write("token", "ginnel1-x");
  const std::string file = (dir_ / "token").string();
  EXPECT_THAT(run_without_dir({"join", file}).err, HasSubstr("ginnel join --token-file " + file));
  EXPECT_THAT(run_without_dir({"join", "ginnel1-x"}).err, HasSubstr("save it to a file"));
}

TEST_F(CommandTest, UsageErrorsExitWith2) {
  const std::vector<std::vector<std::string>> lines = {{"stauts"},
                                                       {"status", "--chek"},
                                                       {"selftest"},
                                                       {"ping"},
                                                       {"ping", "b", "-c", "0"},
                                                       {"ping", "b", "-c", "x"},
                                                       {"ping", "b", "-i", "soon"},
                                                       {"ping", "b", "--size", "1441"},
                                                       {"msg", "b"},
                                                       {"req", "b", "c"},
                                                       {"req", "b", "c", "x", "--timeout", "x"},
                                                       {"reply", "c"},
                                                       {"reply", "c", "--jobs", "0", "--", "cat"},
                                                       {"msg", "b", "x", "--timeout", "x"},
                                                       {"invite", "--ttl", "x"},
                                                       {"invite", "--ttl", "0"},
                                                       {"invite", "--uses", "0"},
                                                       {"invite", "--tag", "x"},
                                                       {"init", "--hub", "--name", "a b"},
                                                       {"init", "--hub", "--name", "Bob"},
                                                       {"init", "--listen", "x"},
                                                       {"init", "--hub", "--cidr", "fd00::/8"},
                                                       {"init"},
                                                       {"wait", "--for", "sunshine"},
                                                       {"wait", "--for", "direct"},
                                                       {"help", "nothing-like-it"},
                                                       {"join"},
                                                       {"config"},
                                                       {"sub", "-n", "0"}};
  for (const auto& args : lines) {
    const RunResult result = ginnel(args);
    EXPECT_EQ(result.exit, 2) << args[0] << " " << result.err;
    EXPECT_THAT(result.err, HasSubstr("[E_USAGE]\n  -> "));
  }
  EXPECT_EQ(run_without_dir({}).exit, 2);
}
TEST_F(CommandTest, PropagatesDaemonErrorAndExitCode) {
  const std::map<Errc, int> exits = {{Errc::kUnknownPeer, 5}, {Errc::kNotAHub, 1},
                                     {Errc::kTimeout, 6},     {Errc::kSharedSecret, 1},
                                     {Errc::kNotMaster, 9},   {Errc::kPermission, 4}};
  for (const auto& [code, exit] : exits) {
    fail_with({code, "revoke bob: why", "next"});
    const RunResult result = ginnel({"revoke", "bob"});
    EXPECT_EQ(result.exit, exit);
    EXPECT_EQ(result.err,
              "ginnel: revoke bob: why [" + std::string(code_name(code)) + "]\n  -> next\n");
    server_.reset();
  }
}
TEST_F(CommandTest, JsonOutputIsVerbatim) {
  respond_with(R"({"v":1,  "odd" : "spacing"})");
  for (const char* command : {"status", "peers", "hubs"})
    EXPECT_EQ(ginnel({command, "--json"}).out, "{\"v\":1,  \"odd\" : \"spacing\"}\n");
  EXPECT_EQ(request_log(), "GET /v1/status\nGET /v1/peers\nGET /v1/hubs\n");
}
TEST_F(CommandTest, ReportsMistypedResponse) {
  respond_with(R"({"peers":[{"name":7}],"hubs":[[]],"attempts":"x"})");
  EXPECT_THAT(ginnel({"status"}).err, HasSubstr("[E_INTERNAL]"));
  EXPECT_THAT(ginnel({"peers"}).err, HasSubstr("peers[0].name must be a string"));
  EXPECT_THAT(ginnel({"hubs"}).err, HasSubstr("hubs[0] must be an object"));
  EXPECT_THAT(ginnel({"why", "bob"}).err, HasSubstr("attempts must be an array"));
}
TEST_F(CommandTest, StatusFiltersByPeer) {
  const std::string id = "C66b64b1a-5326-8bb3-a2ee-8233c903b763";
  const std::string bob = R"({"id":")" + id + R"(","name":"bob","state":"online"})";
  respond_with(R"({"v":1,"peers":[)" + bob + R"(],"health":[]})");
  EXPECT_THAT(ginnel({"status", "bob"}).out, HasSubstr("\nbob   -        online"));
  EXPECT_EQ(ginnel({"status", id, "--json"}).out, R"({"v":1,"peer":)" + bob + "}\n");
  EXPECT_EQ(ginnel({"status", "eve"}).exit, 5);
}
TEST_F(CommandTest, StatusCheckExitsWith8WhenDegraded) {
  respond_with(R"({"v":1,"peers":[],"health":[{"severity":"warning","text":"x","fix":"y"}]})");
  EXPECT_EQ(ginnel({"status"}).exit, 0);
  EXPECT_EQ(ginnel({"status", "--check"}).exit, 8);
  server_.reset();
  respond_with(R"({"v":1,"peers":[],"health":[{"severity":"info","text":"x","fix":"y"}]})");
  EXPECT_EQ(ginnel({"status", "--check"}).exit, 0);
  server_.reset();
  respond_with(R"({"v":1,"peers":[],"hubs":[{"state":"connecting"}],"health":[]})");
  EXPECT_EQ(ginnel({"status", "--check"}).exit, 8);
}
TEST_F(CommandTest, InvitePrintsOnlyToken) {
  respond_with(R"({"v":1,"token":"ginnel1-abc","expires":"2026-01-02T03:04:05Z"})");
  const RunResult result =
      ginnel({"invite", "--hub", "--ttl", "2h", "--uses", "3", "--tag", "k=v"});
  EXPECT_EQ(result.out, "ginnel1-abc\n");
  EXPECT_EQ(request_log(),
            "POST /v1/invite {\"hub\":true,\"ttl\":7200.0,\"uses\":3,"
            "\"tags\":{\"k\":\"v\"}}\n");
}

TEST_F(CommandTest, AdminRemoveNeedsOneChoiceOfRecords) {
  EXPECT_EQ(ginnel({"admin", "remove", "a"}).exit, 2);
  EXPECT_EQ(ginnel({"admin", "remove", "a", "--keep-all", "--keep-none"}).exit, 2);
}

TEST_F(CommandTest, NodesHidesStoppedEphemeralNodes) {
  respond_with(R"({"v":1,"nodes":[],"hidden":1})");
  EXPECT_THAT(ginnel({"nodes"}).out, HasSubstr("TAGS\n1 stopped ephemeral node is"));
  ginnel({"nodes", "--all"});
  EXPECT_EQ(request_log(), "GET /v1/nodes?hide=stopped&limit=500\nGET /v1/nodes?limit=500\n");
}

TEST_F(CommandTest, InviteListsAndCancelsTokens) {
  respond_with(
      R"({"v":1,"invites":[{"id":"0011223344556677","state":"open","role":"peer","name":null,)"
      R"("uses":3,"redeemed":1,"expires":"2026-01-02T03:04:05Z","tags":{}}]})");
  EXPECT_EQ(ginnel({"invite", "--list"}).out,
            "ID                STATE  FOR   NAME  REDEEMED  EXPIRES\n"
            "0011223344556677  open   peer  -     1 of 3    2026-01-02T03:04:05Z\n");
  server_.reset();
  respond_with(R"({"v":1,"id":"0011223344556677"})");
  EXPECT_EQ(ginnel({"invite", "--cancel", "0011223344556677"}).out, "cancelled 0011223344556677\n");
  EXPECT_THAT(
      request_log(),
      HasSubstr("POST /v1/invite/cancel {\"id\":\"0011223344556677\",\"revoke_nodes\":false}\n"));
}

const char* const kPong = R"({"v":1,"seq":1,"peer":{"name":"bob","address":"10.66.0.3"},)"
                          R"("path":{"kind":"relay-udp","via":"hub-a","reason":"R_SYMMETRIC_NAT"},)"
                          R"("rtt":0.01})";
const char* const kDirectPong = R"({"v":1,"seq":2,"peer":{"name":"bob","address":"10.66.0.3"},)"
                                R"("path":{"kind":"punched","endpoint":"1.2.3.4:5"},"rtt":0.01})";
const char* const kNoPong = R"({"v":1,"seq":3,"peer":{"name":"bob"},"rtt":null})";

local_api::Handler lines(std::vector<std::string> texts) {
  return [texts](const local_api::Request&, const local_api::Responder& responder) {
    for (const std::string& text : texts) responder.write_line(text);
    responder.finish();
  };
}
TEST_F(CommandTest, PingSucceedsWithAnyReply) {
  serve(lines({kNoPong, kPong}));
  const RunResult result = ginnel({"ping", "bob", "-c", "2"});
  EXPECT_EQ(result.exit, 0);
  EXPECT_EQ(result.out,
            "no reply from bob (seq 3)\n"
            "pong from bob (10.66.0.3) via relay-udp hub-a in 10.0 ms\n");
  EXPECT_THAT(result.err, HasSubstr("1 of 2 pings lost (50"));
}
TEST_F(CommandTest, PingExitsWith6WithoutReply) {
  serve(lines({kNoPong}));
  EXPECT_EQ(ginnel({"ping", "bob", "-c", "1"}).exit, 6);
}
TEST_F(CommandTest, PingUntilDirectStopsAtFirstDirectReply) {
  serve(lines({kPong, kDirectPong, kPong}));
  const RunResult result = ginnel({"ping", "bob", "--until-direct"});
  EXPECT_EQ(result.exit, 0);
  EXPECT_THAT(result.out, testing::EndsWith("via punched udp4 1.2.3.4:5 in 10.0 ms\n"));
}
TEST_F(CommandTest, PingUntilDirectReportsReason) {
  serve(lines({kPong, kPong}));
  const RunResult result = ginnel({"ping", "bob", "--until-direct"});
  EXPECT_EQ(result.exit, 6);
  EXPECT_THAT(result.err, HasSubstr("ping bob: no direct path: symmetric NAT [E_UNREACHABLE]"));
}
TEST_F(CommandTest, PingUntilDirectExplainsDetour) {
  serve(lines({R"({"v":1,"path":{"kind":"relay-udp","reason":"R_RELAY_BETTER"},"rtt":0.01})"}));
  const RunResult result = ginnel({"ping", "bob", "--until-direct"});
  EXPECT_EQ(result.exit, 6);
  EXPECT_THAT(result.err, HasSubstr("a direct path works, but the relay"));
}
TEST_F(CommandTest, PingCountIsBoundedWithoutTerminal) {
  serve([this](const local_api::Request& r, const local_api::Responder& responder) {
    record(r);
    responder.finish();
  });
  ginnel({"ping", "bob", "--until-direct"});
  ginnel({"ping", "bob"});
  terminal_ = true;
  ginnel({"ping", "bob"});
  EXPECT_EQ(request_log(),
            "POST /v1/ping {\"peer\":\"bob\",\"interval\":1.0,\"until_direct\":true,"
            "\"count\":10}\n"
            "POST /v1/ping {\"peer\":\"bob\",\"interval\":1.0,\"until_direct\":false,"
            "\"count\":4}\n"
            "POST /v1/ping {\"peer\":\"bob\",\"interval\":1.0,\"until_direct\":false}\n");
}

TEST_F(CommandTest, RaiseNamesTheAddressesThatItSkips) {
  respond_with(R"({"v":1,"level":3,"newest":3,"skipped":[{"address":"10.66.0.7","holder":"pc"}]})");
  EXPECT_THAT(ginnel({"level", "--raise"}).out,
              HasSubstr("10.66.0.7 is not reserved, because a hub has leased it to pc\n"));
}

TEST_F(CommandTest, RevokeWarnsAboutValidToken) {
  // The same document serves as the plan and as the result.
  const std::string bob = R"({"v":1,"targets":[{"id":"C1"}],"id":"C1","name":"bob","open_token":)";
  respond_with(bob + R"({"id":"7f25","left":1}})");
  EXPECT_EQ(ginnel({"revoke", "bob"}).out,
            "revoked bob C1\n"
            "its join token is still valid (1 use left): `ginnel invite --cancel 7f25`\n");
  server_.reset();
  respond_with(bob + "null}");
  EXPECT_EQ(ginnel({"revoke", "bob"}).out, "revoked bob C1\n");
}
TEST_F(CommandTest, NodesShowsEnrollmentDetails) {
  respond_with(
      R"({"v":1,"nodes":[{"id":"C1","name":"bob","state":"left","address":"10.1.0.1",)"
      R"("until":"2026-12-20T12:28:23.000Z","token":"7f25","enrolled_by":null},)"
      R"({"id":"C2","name":"eve","state":"online","address":"10.1.0.2","tags":{"a":"b","role":"db"},)"
      R"("ephemeral":true,"version":"0.1.0","token":"82bf","enrolled_by":"hub-b"}]})");
  EXPECT_EQ(
      ginnel({"nodes"}).out,
      "NAME  ID  ADDRESS   STATE   LAST SEEN  VERSION  HEALTH  EXPIRES     ENROLLED VIA         "
      "TAGS\n"
      "bob   C1  10.1.0.1  left    -          -        -       2026-12-20  token 7f25           -\n"
      "eve   C2  10.1.0.2  online  -          0.1.0    -       ephemeral   token 82bf by hub-b  "
      "a=b,role=db\n");
}

TEST_F(CommandTest, MsgSendsAllOfStdinToGossipAgent) {
  serve([this](const local_api::Request& r, const local_api::Responder& to) {
    if (r.target == "/v1/kind") return to.ok(R"({"v":1,"kind":"gossip"})");
    record(r);
    to.ok(R"({"v":1,"failed":[]})");
  });
  EXPECT_EQ(ginnel({"msg", "bob", "-"}, "one\ntwo").exit, 0);
  EXPECT_THAT(request_log(), HasSubstr(R"("data":"one\ntwo")"));
  EXPECT_EQ(ginnel({"msg", "bob", "x", "--ack"}).exit, 2) << "--ack requires a node";
}
TEST_F(CommandTest, FailsIfOutputCannotBeWritten) {
  respond_with(R"({"v":1,"token":"T"})");
  const auto run_with_write_error = [&](const std::vector<std::string>& args, int reason) {
    std::istringstream in;
    std::ostringstream err;
    std::ostream nowhere(nullptr);
    Context context{in, nowhere, err};
    context.get_environment = [](const char*) -> const char* { return nullptr; };
    context.close_output = [reason] { return reason; };
    const int exit = run(context, args);
    return std::to_string(exit) + " " + err.str();
  };
  EXPECT_THAT(run_with_write_error({"--dir", dir_.string(), "invite"}, ENOSPC),
              testing::AllOf(StartsWith("2 ginnel: invite: standard output: No space left"),
                             HasSubstr("void")));
  EXPECT_THAT(run_with_write_error({"version"}, ENOSPC),
              StartsWith("2 ginnel: version: standard output"));
  EXPECT_EQ(run_with_write_error({"version"}, EPIPE), "141 ") << "a broken pipe is silent";
  EXPECT_THAT(run_with_write_error({"key", "new"}, EPIPE), HasSubstr("the secret was discarded"));
}
TEST_F(CommandTest, MsgToMultiplePeersListsFailures) {
  respond_with(
      R"({"kind":"gossip","failed":[{"peer":"eve","code":"E_UNKNOWN_PEER","text":"no such peer"}]})");
  const RunResult result = ginnel({"msg", "bob", "eve", "hi"});
  EXPECT_EQ(result.exit, 6);
  EXPECT_EQ(result.out, "eve E_UNKNOWN_PEER no such peer\n");
  // In `msg bob chat hello`, the user meant "chat" as a channel.
  EXPECT_EQ(result.err,
            "  -> if eve is a channel, use --channel eve; if it is part of the message, quote the "
            "whole message\n");
}
TEST_F(CommandTest, MsgToSinglePeerReturnsError) {
  respond_with(
      R"({"kind":"gossip","failed":[{"peer":"eve","code":"E_UNKNOWN_PEER","text":"no such peer"}]})");
  const RunResult result = ginnel({"msg", "eve", "hi"});
  EXPECT_EQ(result.exit, 5);
  EXPECT_THAT(result.err, StartsWith("ginnel: msg eve: no such peer [E_UNKNOWN_PEER]\n"));
}
TEST_F(CommandTest, StreamingCommandsReportDaemonExit) {
  write_enrollment();
  serve(lines({}));
  const std::vector<std::vector<std::string>> endless = {
      {"events", "-f"}, {"log", "-f"}, {"master", "--watch"}};
  for (const auto& args : endless) {
    const RunResult result = ginnel(args);
    EXPECT_EQ(result.exit, 3) << args[0];
    EXPECT_THAT(result.err, HasSubstr(": the daemon exited [E_NOT_RUNNING]\n")) << args[0];
  }
  EXPECT_EQ(ginnel({"events"}).exit, 0);
}
TEST_F(CommandTest, WaitForwardsCondition) {
  respond_with(R"({"v":1})");
  EXPECT_EQ(ginnel({"wait", "--peer", "bob", "--for", "direct", "--timeout", "3"}).exit, 0);
  EXPECT_EQ(request_log(), "POST /v1/wait {\"peer\":\"bob\",\"for\":\"direct\",\"timeout\":3.0}\n");
}
TEST_F(CommandTest, DownWaitsForDaemonExit) {
  std::thread shutdown_thread;
  serve([&](const local_api::Request& r, const local_api::Responder& responder) {
    record(r);
    responder.ok(R"({"v":1})");
    shutdown_thread = std::thread([this] { server_.reset(); });
  });
  EXPECT_EQ(ginnel({"down"}).exit, 0);
  shutdown_thread.join();
  EXPECT_EQ(request_log(), "POST /v1/down\n");
  EXPECT_FALSE(server_);
}

const char* const kExported =
    R"({"v":1,"name":"phone","public_key":"KEY","addresses":["10.66.9.7","fd12::7"],"mtu":1392,)"
    R"("allowed_ips":["10.66.0.0/16","fd12::/48"],"dns":["10.66.0.1","home.ginnel.internal"],)"
    R"("node":{"name":"hub-a","public_key":"HUBKEY","endpoint":"203.0.113.9:7700",)"
    R"("addresses":["10.66.0.1","fd12::1"]}})";
TEST_F(CommandTest, WgExportWithPublicKeyOmitsPrivateKey) {
  respond_with(kExported);
  const RunResult result =
      ginnel({"wg", "export", "phone", "--public-key", "KEY", "--via", "hub-a"});
  EXPECT_EQ(result.exit, 0) << result.err;
  EXPECT_EQ(result.out, golden_file("wg_export.conf"));
  EXPECT_EQ(request_log(),
            "POST /v1/wg/export {\"name\":\"phone\",\"public_key\":\"KEY\","
            "\"via\":\"hub-a\",\"endpoint\":null,\"tags\":[],\"exit\":false}\n");
}
TEST_F(CommandTest, WgExportSendsOnlyPublicKey) {
  respond_with(kExported);
  const RunResult result = ginnel({"wg", "export", "phone", "--endpoint", "vpn.example.org:7700"});
  ASSERT_EQ(result.exit, 0) << result.err;
  const std::string label = "\nPrivateKey = ";
  const auto at = result.out.find(label);
  ASSERT_NE(at, std::string::npos) << result.out;
  const auto bytes = crypto::from_base64(result.out.substr(at + label.size(), 44));
  ASSERT_TRUE(bytes);
  const auto secret = crypto::SessionSecret::from(*bytes).value();
  const Json body = Json::parse(request_log().substr(std::string("POST /v1/wg/export ").size()));
  EXPECT_EQ(string_at(body, "public_key"), crypto::derive_public_key(secret).base64());
  EXPECT_EQ(string_at(body, "endpoint"), "vpn.example.org:7700");
}
TEST_F(CommandTest, WgExportJsonIncludesConfig) {
  respond_with(kExported);
  const Json json = Json::parse(ginnel({"--json", "wg", "export", "phone"}).out);
  EXPECT_EQ(string_at(child(json, "node"), "name"), "hub-a");
  EXPECT_THAT(string_at(json, "config"), HasSubstr("\nPrivateKey = "));
}
TEST_F(CommandTest, WgExportPreventsConfigInjection) {
  respond_with(
      R"({"name":"x\nPostUp = a","dns":["\nPostUp = b"],"node":{"endpoint":"\nPostUp = c"}})");
  const RunResult result = ginnel({"wg", "export", "phone", "--via", "mallory"});
  EXPECT_THAT(result.out, HasSubstr("PostUp"));
  EXPECT_EQ(result.out.find("\nPostUp"), std::string::npos) << result.out;
}
TEST_F(CommandTest, FailedWgExportPrintsNoKey) {
  fail_with({Errc::kNameTaken, "WireGuard client bob: name already in use",
             "run `ginnel peers` to see names and addresses in use"});
  const RunResult result = ginnel({"wg", "export", "bob"});
  EXPECT_EQ(result.exit, 1);
  EXPECT_EQ(result.out, "");
  EXPECT_THAT(result.err, HasSubstr("name already in use [E_NAME_TAKEN]\n"));
}

TEST_F(CommandTest, InitPrintsOnlyId) {
  const RunResult first = ginnel({"init", "--hub", "--name", "hub-a"});
  ASSERT_EQ(first.exit, 0) << first.err;
  EXPECT_THAT(first.out, testing::MatchesRegex("S[0-9a-f-]+\n"));
  EXPECT_EQ(first.out.size(), 38u);
  const Json json = Json::parse(ginnel({"init", "--json"}).out);
  EXPECT_EQ(string_at(json, "id") + "\n", first.out);
  EXPECT_EQ(string_at(json, "name"), "hub-a");
  EXPECT_EQ(child(json, "addresses").size(), 2u);
}
TEST_F(CommandTest, LeaveForgetErasesKeysWithoutDaemon) {
  ASSERT_EQ(ginnel({"init", "--hub"}).exit, 0);
  EXPECT_EQ(ginnel({"leave"}).exit, 0);
  EXPECT_THAT(ginnel({"leave", "--forget"}).err, HasSubstr("root key"));
  EXPECT_TRUE(std::filesystem::remove(dir_ / "state/root.key"));
  EXPECT_EQ(ginnel({"leave", "--forget"}).exit, 0);
  EXPECT_FALSE(std::filesystem::exists(dir_ / "state"));
}
// If the hubs stayed in the configuration, the next `join` would keep using the old network's hubs.
TEST_F(CommandTest, LeaveForgetRemovesHubsWrittenByJoin) {
  const std::string key = "B6N8vBQgk8i3VdwbEOhstCY3StFqqFPtC9/AsrhtHHw=@";
  ASSERT_EQ(ginnel({"init", "--hub"}).exit, 0);
  ASSERT_EQ(ginnel({"config", "set", "network.hubs", key + "a:1," + key + "b:1"}).exit, 0);
  std::filesystem::remove(dir_ / "state/root.key");
  EXPECT_EQ(ginnel({"leave", "--forget"}).exit, 0);
  EXPECT_EQ(ginnel({"config", "get", "network.hubs"}).out, "\n");
  ASSERT_EQ(ginnel({"init", "--hub"}).exit, 0);
  ASSERT_EQ(ginnel({"config", "set", "network.hubs", "my-hub:1"}).exit, 0);
  std::filesystem::remove(dir_ / "state/root.key");
  EXPECT_EQ(ginnel({"leave", "--forget"}).exit, 0);
  EXPECT_THAT(ginnel({"config", "get", "network.hubs"}).out, HasSubstr("my-hub:1"));
}
TEST_F(CommandTest, JoinReadsTokenFromFileStdinOrEnvironment) {
  write("token", "nonsense");
  const std::string malformed = "[E_TOKEN_MALFORMED]";
  EXPECT_THAT(ginnel({"join", "--token-file", (dir_ / "token").string()}).err,
              HasSubstr(malformed));
  EXPECT_THAT(ginnel({"join", "--token-file", "-"}, "nonsense").err, HasSubstr(malformed));
  EXPECT_EQ(ginnel({"join", "--token-file", (dir_ / "none").string()}).exit, 2);
  environment_["GINNEL_TOKEN"] = "nonsense";
  write("empty", "\n");
  const RunResult empty = ginnel({"join", "--token-file", (dir_ / "empty").string()});
  EXPECT_EQ(empty.exit, 4);
  EXPECT_THAT(empty.err,
              HasSubstr("join: the token file " + (dir_ / "empty").string() + " is empty"));
  EXPECT_THAT(ginnel({"join", "--token-file", "-"}).err, HasSubstr("standard input is empty"));

  const RunResult result = ginnel({"join"});
  EXPECT_EQ(result.exit, 4);
  EXPECT_THAT(result.err, HasSubstr(malformed));
  EXPECT_EQ(result.err.find("nonsense"), std::string::npos);  // a token is a secret
}
TEST_F(CommandTest, ReadsDirectoryFromEnvironment) {
  environment_["GINNEL_DIR"] = dir_.string();
  EXPECT_EQ(run_without_dir({"init", "--hub"}).exit, 0);
  EXPECT_TRUE(std::filesystem::exists(dir_ / "ginnel.toml"));
}
// Without an early check, the error would appear only in `up`, after the token has been spent.
TEST_F(CommandTest, RejectsOverlongSocketPathEarly) {
  const std::string dir = (dir_ / std::string(100, 'x')).string();
  for (const std::vector<std::string>& args : std::initializer_list<std::vector<std::string>>{
           {"init", "--hub", "--name", "a"}, {"init", "--from", "f"}, {"join"}}) {
    std::vector<std::string> line = {"--dir", dir};
    line.insert(line.end(), args.begin(), args.end());
    const RunResult result = run_without_dir(line);
    EXPECT_EQ(result.exit, 2);
    EXPECT_THAT(result.err, HasSubstr("ginnel.sock: the path is too long"));
    EXPECT_FALSE(std::filesystem::exists(dir));
  }
}

TEST_F(CommandTest, JoinWithoutTokenKeepsMembership) {
  ASSERT_EQ(ginnel({"init", "--hub", "--name", "a"}).exit, 0);
  write("empty", "");
  for (const char* file : {"none", "empty"}) {
    const RunResult result = ginnel({"join", "--hub", "--token-file", (dir_ / file).string()});
    EXPECT_EQ(result.exit, 0) << result.err;
    EXPECT_THAT(result.err, HasSubstr("this node is already enrolled; no changes made: "));
  }
  const RunResult omitted = ginnel({"join", "--hub"});
  EXPECT_EQ(omitted.exit, 0) << omitted.err;
  EXPECT_THAT(omitted.err, HasSubstr("this node is already enrolled; no changes made\n"));
}

TEST_F(CommandTest, UpRequiresIdentity) {
  const RunResult result = ginnel({"up", "--foreground"});
  EXPECT_EQ(result.exit, 1);
  EXPECT_THAT(result.err, HasSubstr("[E_NOT_JOINED]"));
  EXPECT_THAT(ginnel({"up"}).err, HasSubstr("[E_NOT_JOINED]"));
}

TEST_F(CommandTest, ConfigCheckListsAllProblems) {
  write("ginnel.toml", "[node]\nnmae = \"x\"\n[hub]\nflavor = true\n");
  const std::string path = (dir_ / "ginnel.toml").string();
  const RunResult result = ginnel({"config", "check"});
  EXPECT_EQ(result.exit, 7);
  EXPECT_EQ(result.out, "");
  EXPECT_EQ(result.err,
            path + ":2:1: unknown key \"nmae\" in [node] [E_CONFIG_KEY] did you mean \"name\"?\n" +
                path + ":4:1: unknown key \"flavor\" in [hub] [E_CONFIG_KEY]\n" +
                "ginnel: config check: " + path +
                ": 2 problems [E_CONFIG_KEY]\n  -> fix the file, then run ginnel config check\n");
  const Json error = child(Json::parse(ginnel({"config", "check", "--json"}).err), "error");
  EXPECT_EQ(child(error, "problems").size(), 2u);
  EXPECT_EQ(child(child(error, "problems")[0], "line"), 2);
}
TEST_F(CommandTest, ConfigErrorsExitWith7) {
  const std::map<std::string, std::string> texts = {{"[node\n", "E_CONFIG_SYNTAX"},
                                                    {"[nod]\n", "E_CONFIG_KEY"},
                                                    {"[[wireguard]]\nname = 1\n", "E_CONFIG_VALUE"},
                                                    {"[tun]\nmtu = 1\n", "E_CONFIG_VALUE"}};
  for (const auto& [text, code] : texts) {
    write("ginnel.toml", text);
    for (const char* command : {"check", "get"}) {
      const RunResult result = ginnel({"config", command});
      EXPECT_EQ(result.exit, 7);
      EXPECT_THAT(result.err, HasSubstr("[" + code + "]"));
    }
    EXPECT_EQ(ginnel({"config", "get", "tun.mtu"}).exit, 7);
    const RunResult up = ginnel({"up", "--foreground"});
    EXPECT_EQ(up.exit, 7);
    EXPECT_THAT(up.err, StartsWith((dir_ / "ginnel.toml").string() + ":"));
    EXPECT_THAT(up.err, HasSubstr("1 problem [" + code + "]\n  -> fix the file"));
  }
}
TEST_F(CommandTest, ConfigCheckAcceptsValidFile) {
  write("ginnel.toml", "");
  EXPECT_EQ(ginnel({"config", "check"}).out, (dir_ / "ginnel.toml").string() + ": ok\n");
  EXPECT_THAT(ginnel({"config", "check", "--json"}).out, HasSubstr("\"ok\":true,\"problems\":[]"));
  EXPECT_EQ(ginnel({"config", "check", "--json"}).err, "");
}
TEST_F(CommandTest, MissingConfigIsFileError) {
  EXPECT_EQ(ginnel({"config", "check"}).exit, 2);
  EXPECT_THAT(ginnel({"config", "check"}).err, HasSubstr("[E_FILE]"));
}
TEST_F(CommandTest, ConfigSetPreservesComments) {
  write("ginnel.toml", "# mine\n[tun]\nmtu = 1300 # why\n");
  EXPECT_EQ(ginnel({"config", "set", "tun.mtu", "1280"}).exit, 0);
  EXPECT_EQ(ginnel({"config", "set", "tun.enable", "no"}).exit, 0);
  EXPECT_EQ(read("ginnel.toml"), "# mine\n[tun]\nmtu = 1280 # why\nenable = \"no\"\n");
  EXPECT_EQ(ginnel({"config", "get", "tun.mtu"}).out, "1280\n");
  EXPECT_EQ(ginnel({"config", "get", "punch.enable"}).out, "true\n");
  EXPECT_EQ(ginnel({"config", "get", "tun.mtu", "--json"}).out,
            "{\"v\":1,\"key\":\"tun.mtu\",\"value\":1280,\"origin\":\"file:3\"}\n");
}
TEST_F(CommandTest, ConfigSetRejectsInvalidValues) {
  write("ginnel.toml", "[tun]\n");
  for (const auto& [key, value] : std::map<std::string, std::string>{
           {"tun.mtu", "7"}, {"tun.mtuu", "1300"}, {"link.overhead_max", "200%"}}) {
    EXPECT_EQ(ginnel({"config", "set", key, value}).exit, 7);
    EXPECT_EQ(read("ginnel.toml"), "[tun]\n");
  }
  EXPECT_THAT(ginnel({"config", "set", "tun.mtuu", "1"}).err, HasSubstr("did you mean \"mtu\"?"));
}
TEST_F(CommandTest, ConfigSetPreservesFileMode) {
  write("ginnel.toml", "");
  std::filesystem::permissions(dir_ / "ginnel.toml", std::filesystem::perms(0600));
  ginnel({"config", "set", "tun.mtu", "1280"});
  struct stat info{};
  ASSERT_EQ(stat((dir_ / "ginnel.toml").c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600u);
}
TEST_F(CommandTest, ConfigShowPrintsOrigins) {
  write("ginnel.toml", "[log]\nlevel = \"warn\"\n");
  environment_["GINNEL_LOG"] = "debug";
  EXPECT_THAT(ginnel({"config", "get", "--origin"}).out,
              testing::ContainsRegex("level = \"debug\" +# environment GINNEL_LOG"));
  environment_["GINNEL_LOG"] = "loud";
  EXPECT_EQ(ginnel({"config", "get"}).exit, 7);
}

TEST_F(CommandTest, VersionIncludesCommit) {
  const Json json = Json::parse(run_without_dir({"version", "--json"}).out);
  EXPECT_EQ(json.size(), 3u);
  EXPECT_NE(string_at(json, "version"), "");
  EXPECT_NE(string_at(json, "commit"), "");
  EXPECT_THAT(run_without_dir({"--version"}).out,
              StartsWith("ginnel " + string_at(json, "version")));
}
TEST_F(CommandTest, EventsPrintsTextOrJson) {
  const std::string event =
      R"({"v":1,"time":"2026-11-24T06:02:32.123Z","event":"path_changed","severity":"info",)"
      R"("code":"R_SYMMETRIC_NAT","text":"bob: direct 1.2.3.4:5 -> relay-udp hub-a"})";
  serve([&](const local_api::Request& r, const local_api::Responder& responder) {
    record(r);
    responder.write_line(event);
    responder.finish();
  });
  EXPECT_EQ(ginnel({"events", "--json"}).out, event + "\n");
  EXPECT_EQ(ginnel({"events", "-n", "5"}).out,
            "2026-11-24T06:02:32.123Z path_changed  bob: direct 1.2.3.4:5 -> relay-udp hub-a "
            "[R_SYMMETRIC_NAT]\n");
  EXPECT_EQ(request_log(),
            "POST /v1/events {\"follow\":false}\n"
            "POST /v1/events {\"follow\":false,\"last\":5}\n");
}
TEST_F(CommandTest, LogPrintsTimeLevelAndText) {
  serve([&](const local_api::Request&, const local_api::Responder& responder) {
    responder.write_line(R"({"v":1,"time":"2026-11-24T06:02:32Z","level":"warning","text":"hm"})");
    responder.finish();
  });
  EXPECT_EQ(ginnel({"log"}).out, "2026-11-24T06:02:32Z warning hm\n");
}
TEST_F(CommandTest, EmptyLogSuggestsEvents) {
  serve(lines({}));
  const RunResult result = ginnel({"log"});
  EXPECT_EQ(result.out, "");
  EXPECT_THAT(result.err, HasSubstr("see `ginnel events`"));
  EXPECT_EQ(ginnel({"log", "--json"}).err, "");
}
TEST_F(CommandTest, DoctorRunsWithoutNodeOrDaemon) {
  const RunResult result = ginnel({"doctor", "--json"});
  const Json document = Json::parse(result.out);
  const Json& checks = child(document, "checks");
  ASSERT_GE(checks.size(), 8u);
  bool healthy = true;
  for (const Json& check : checks) {
    EXPECT_TRUE(string_at(check, "code").starts_with("E_"));
    EXPECT_NE(string_at(check, "text"), "");
    const bool ok = string_at(check, "severity") == "ok";
    EXPECT_EQ(child(check, "fix").is_null(), ok) << string_at(check, "code");
    healthy = healthy && ok;
  }
  EXPECT_EQ(result.exit, healthy ? 0 : 8);
  EXPECT_EQ(result.err, "");
  EXPECT_THAT(ginnel({"doctor"}).out, HasSubstr("checking the host only"));
}
TEST_F(CommandTest, NetcheckRunsWithoutHub) {
  const RunResult result = ginnel({"netcheck"});
  EXPECT_EQ(result.exit, 0);
  EXPECT_THAT(result.out, StartsWith("UDP       no hub is known yet\n"));
}
TEST_F(CommandTest, CompletionRejectsUnknownShell) {
  EXPECT_EQ(run_without_dir({"completion", "tcsh"}).exit, 2);
  EXPECT_THAT(run_without_dir({"completion", "bash"}).out,
              HasSubstr("complete -o default -F _ginnel ginnel"));
}
TEST_F(CommandTest, HelpPrintsToStdoutAndSucceeds) {
  for (const auto& args : std::vector<std::vector<std::string>>{{"help"},
                                                                {"--help"},
                                                                {"help", "ping"},
                                                                {"ping", "--help"},
                                                                {"help", "config", "set"},
                                                                {"help", "E_USAGE"},
                                                                {"config", "--help"},
                                                                {"help", "all"}}) {
    const RunResult result = run_without_dir(args);
    EXPECT_EQ(result.exit, 0);
    EXPECT_NE(result.out, "");
    EXPECT_EQ(result.err, "");
  }
}
TEST_F(CommandTest, JsonHelpMatchesText) {
  const Json json = Json::parse(run_without_dir({"help", "E_USAGE", "--json"}).out);
  EXPECT_EQ(json.at("v"), 1);
  EXPECT_EQ(string_at(json, "text"), run_without_dir({"help", "E_USAGE"}).out);
}
TEST_F(CommandTest, JoinPublicRequiresHub) {
  write("token", "ginnel1-x");
  const RunResult result =
      ginnel({"join", "--token-file", (dir_ / "token").string(), "--public", "1.2.3.4:5"});
  EXPECT_EQ(result.exit, 2);
  EXPECT_THAT(result.err, HasSubstr("--public requires --hub"));
}

}  // namespace
}  // namespace ginnel::cli

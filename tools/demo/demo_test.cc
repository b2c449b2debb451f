#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include "io/fd.h"
#include "tools/demo/console.h"
#include "tools/demo/nat_lab.h"
#include "tools/demo/ping_stream.h"
#include "tools/demo/process.h"
#include "tools/demo/transfer.h"

namespace ginnel::demo {
namespace {

using namespace std::chrono_literals;

Deadline deadline_after(std::chrono::milliseconds timeout) {
  return {std::chrono::steady_clock::now() + timeout, -1};
}

Command shell(const std::string& script) { return {.args = {"sh", "-c", script}}; }

TEST(DemoProcess, MissingIpSuggestsPackage) {
  const Command without_path{.args = {"ip"}, .body = [] { ::_exit(127); }};
  const auto result = run_quietly(without_path, deadline_after(10s));
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().hint, "apt install iproute2");
}

TEST(DemoProcess, SplitsOutputIntoLines) {
  auto process = Process::start(shell("echo one; echo two >&2; printf three"));
  ASSERT_TRUE(process);
  std::vector<std::string> lines;
  const auto exited = process->finish(deadline_after(10s),
                                      [&](std::string_view line) { lines.emplace_back(line); });
  ASSERT_TRUE(exited);
  EXPECT_EQ(lines, (std::vector<std::string>{"one", "two", "three"}));
  EXPECT_EQ(exited->output, "one\ntwo\nthree");
}

TEST(DemoProcess, ReportsExitCodeAndSignal) {
  auto failing = Process::start(shell("exit 6"));
  auto killed = Process::start(shell("kill -KILL $$"));
  ASSERT_TRUE(failing && killed);
  EXPECT_EQ(failing->finish(deadline_after(10s), {})->code, 6);
  EXPECT_EQ(killed->finish(deadline_after(10s), {})->code, 128 + SIGKILL);
}

TEST(DemoProcess, ErrorNamesMissingProgram) {
  const auto result = run_quietly({.args = {"no-such-program-here"}}, deadline_after(10s));
  ASSERT_FALSE(result);
  EXPECT_NE(result.error().text.find("no-such-program-here"), std::string::npos);
}

TEST(DemoProcess, PassesBoundedInputToStdin) {
  EXPECT_EQ(run_quietly({.args = {"cat"}, .input = "given"}, deadline_after(10s)).value_or(""),
            "given");
  EXPECT_FALSE(Process::start({.args = {"cat"}, .input = std::string(kInputMax + 1, 'x')}));
}

TEST(DemoProcess, TimeoutLeavesProcessRunning) {
  auto process = Process::start(shell("exec sleep 60"));
  ASSERT_TRUE(process);
  const auto exited = process->finish(deadline_after(10ms), {});
  ASSERT_FALSE(exited);
  EXPECT_EQ(exited.error().code, Errc::kTimeout);
  EXPECT_TRUE(process->is_running());
  process->stop(10s);
  EXPECT_FALSE(process->is_running());
}

TEST(DemoProcess, InterruptCancelsWait) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const io::Fd read(ends[0]), write(ends[1]);
  ASSERT_EQ(::write(write.get(), "x", 1), 1);
  auto process = Process::start(shell("exec sleep 60"));
  ASSERT_TRUE(process);
  const auto exited = process->finish({std::chrono::steady_clock::now() + 10s, read.get()}, {});
  ASSERT_FALSE(exited);
  EXPECT_EQ(exited.error().code, Errc::kCancelled);
}

TEST(DemoProcess, ClearsGinnelEnvironment) {
  ::setenv("GINNEL_DIR", "/of/the/user", 1);
  const auto seen = run_quietly(shell("echo ${GINNEL_DIR-unset}"), deadline_after(10s));
  ::unsetenv("GINNEL_DIR");
  EXPECT_EQ(seen.value_or(""), "unset\n");
}

TEST(DemoConsole, QuotesShellArguments) {
  EXPECT_EQ(shell_quoted("203.0.113.7:7700"), "203.0.113.7:7700");
  EXPECT_EQ(shell_quoted("hello bob"), "'hello bob'");
  EXPECT_EQ(shell_quoted("it's"), "'it'\\''s'");
  EXPECT_EQ(shell_quoted(""), "''");
}

TEST(DemoTransfer, FormatsBitRate) {
  EXPECT_EQ(format_bit_rate(812.44e6), "812.4 Mbit/s");
  EXPECT_EQ(format_bit_rate(999.9e6), "999.9 Mbit/s");
  EXPECT_EQ(format_bit_rate(999.96e6), "1.0 Gbit/s");
  EXPECT_EQ(format_bit_rate(12.34e9), "12.3 Gbit/s");
}

TEST(DemoPingStream, CountsLostAndLatePings) {
  PingStream stream;
  EXPECT_EQ(stream.add_line("PING bob (10.66.0.3) 56(84) bytes of data."), 0u);
  EXPECT_EQ(stream.add_line("64 bytes from 10.66.0.3: icmp_seq=1 ttl=64 time=0.412 ms"), 1u);
  EXPECT_EQ(stream.add_line("From 10.66.0.2 icmp_seq=2 Destination Host Unreachable"), 0u);
  EXPECT_EQ(stream.add_line("64 bytes from 10.66.0.3: icmp_seq=3 ttl=64 time=151 ms"), 3u);
  EXPECT_EQ(stream.add_line("64 bytes from 10.66.0.3: icmp_seq=4 ttl=64 time=150 ms"), 4u);
  EXPECT_EQ(stream.add_line("64 bytes from 10.66.0.3: icmp_seq=999 ttl=64 time=1 ms"), 0u);
  EXPECT_EQ(stream.timeline().substr(0, 5), ".XX.X");
  EXPECT_EQ(stream.summary(), "198 of 200 pings were lost or took over 150 ms");
}

TEST(DemoNatLab, GeneratesRulesForBothFilteringModes) {
  const std::string strict = nat_rules({"192.168.20.0/24"});
  const std::string loose = nat_rules({"192.168.30.0/24", true});
  for (const std::string& rules : {strict, loose}) {
    EXPECT_NE(rules.find("masquerade"), std::string::npos);
    EXPECT_NE(rules.find("hook input priority filter; policy drop;"), std::string::npos);
  }
  EXPECT_EQ(strict.find("dnat ip to"), std::string::npos);
  EXPECT_NE(loose.find("udp dport . ip saddr @asked dnat ip to udp dport map @inside"),
            std::string::npos);
}

}  // namespace
}  // namespace ginnel::demo

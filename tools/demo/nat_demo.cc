#include "tools/demo/nat_demo.h"

#include <ginnel/id.h>

#include <cstdio>
#include <optional>
#include <sstream>

#include "tools/demo/transfer.h"

namespace ginnel::demo {
namespace {

constexpr const char* kPingInterval = "0.02";  // seconds
constexpr std::size_t kPingsBeforeCut = 75;    // copies start after about half a second

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }
// `output` mixes the Id on stdout with the messages on stderr.
std::string find_id(const std::string& output) {
  std::istringstream lines(output);
  for (std::string line; std::getline(lines, line);) {
    if (Id::parse(line)) return line;
  }
  return {};
}

Result<void, Error> discard_value(const Result<std::string, Error>& shown) {
  if (!shown) return Fail(shown.error());
  return {};
}

}  // namespace

Result<void, Error> NatDemo::run() {
  describe();
  return run_steps({{&NatDemo::start_hub, true},
                    {&NatDemo::start_peers, true},
                    {&NatDemo::show_status, false},
                    {&NatDemo::upgrade_to_direct, false},
                    {&NatDemo::ip_ping, false},
                    {&NatDemo::tcp_transfer, false},
                    {&NatDemo::explain_path, false},
                    {&NatDemo::exchange_messages, false},
                    {&NatDemo::send_file, false},
                    {&NatDemo::leave, false}});
}

Result<void, Error> NatDemo::run_uplinks() {
  console_.print(
      "alice has two default routes and no configuration for them:\n\n"
      "  alice -- eth0, metric 100 -- [NAT 198.51.100.20] --+-- hub\n"
      "        `- eth1, metric 200 -- [NAT 198.51.100.40] --+-- [NAT 192.0.2.30] -- bob");
  return run_steps({{&NatDemo::start_hub, true},
                    {&NatDemo::start_peers, true},
                    {&NatDemo::show_status, true},
                    {&NatDemo::upgrade_to_direct, true},
                    {&NatDemo::break_uplink, true},
                    {&NatDemo::repair_uplink, true},
                    {&NatDemo::enable_copies, true},
                    {&NatDemo::break_uplink, true},
                    {&NatDemo::compare_cuts, false},
                    {&NatDemo::leave, false}});
}

Result<void, Error> NatDemo::run_steps(std::initializer_list<Step> steps) {
  for (const Step& step : steps) {
    auto result = (this->*step.run)();
    if (is_cancelled(result)) return result;
    if (result || !step.essential) continue;
    daemons_.show_logs();
    return result;
  }
  if (!console_.failures().empty()) daemons_.show_logs();
  return {};
}

void NatDemo::describe() {
  if (!env_.has_tun()) {
    console_.print(
        "On loopback without TUN: " + env_.loopback_reason +
        ".\n"
        "Running a hub and two peers on 127.0.0.1; skipping NAT traversal, IP ping and TCP.");
    return;
  }
  const std::string prefix = env_.lab->netns("");
  console_.print(
      "This demo runs a hub and two peers behind different NATs on an emulated internet:\n\n"
      "  alice -- [NAT 198.51.100.20: address and port restricted] --+\n"
      "                                                              +-- hub 203.0.113.7\n"
      "  bob   -- [NAT 192.0.2.30: address restricted] --------------+\n\n"
      "Everything runs in local network namespaces (" +
      prefix + "*), which are removed on exit.");
}

Result<void, Error> NatDemo::start_hub() {
  console_.heading("Create a network and start its hub");
  const std::string& endpoint = env_.hub_endpoint;
  const Args init = {"init", "--hub",    "--name", "hub",      "--network",
                     "demo", "--listen", endpoint, "--public", endpoint};
  const auto created = console_.ginnel(env_.hub, init);
  if (!created) return Fail(created.error());
  if (!env_.has_tun()) {
    const auto set = console_.ginnel(env_.hub, {"config", "set", "tun.enable", "no"});
    if (!set) return Fail(set.error());
  }
  if (auto started = daemons_.start(env_.hub); !started) return started;
  return console_.ginnel_to_file(env_.hub, {"invite", "--uses", "2"}, "token");
}

Result<void, Error> NatDemo::start_peers() {
  console_.heading("Enroll two peers with the token");
  if (auto joined = start_peer(env_.alice, alice_id_); !joined) return joined;
  return start_peer(env_.bob, bob_id_);
}

Result<void, Error> NatDemo::start_peer(const DemoNode& node, std::string& id) {
  Args args = {"join", "--token-file", "token", "--name", node.name};
  if (!env_.has_tun()) args.insert(args.end(), {"--no-tun", "--listen", "127.0.0.1:0"});
  const auto joined = console_.ginnel(node, args);
  if (!joined) return Fail(joined.error());
  id = find_id(*joined);
  return daemons_.start(node);
}

Result<void, Error> NatDemo::show_status() {
  console_.heading("Show alice's status");
  const auto online = console_.ginnel(env_.alice, {"wait", "--peer", "bob", "--timeout", "10"});
  if (!online) return Fail(online.error());
  return discard_value(console_.ginnel(env_.alice, {"status"}));
}

// The narration is derived from the paths that `ginnel ping` reports.
Result<void, Error> NatDemo::upgrade_to_direct() {
  if (!env_.has_tun()) {
    // There is no NAT between the nodes, so any path will do.
    console_.heading("Ping bob and show the path");
    return discard_value(console_.ginnel(env_.alice, {"ping", "bob", "-c", "3", "-i", "0.25"}));
  }
  console_.heading("NAT traversal: upgrade from the relay to a direct path");
  const auto pongs =
      console_.ginnel(env_.alice, {"ping", "bob", "--until-direct", "-c", "40", "-i", "0.25"});
  if (!pongs) return Fail(pongs.error());
  const std::string first = first_line(*pongs);
  const bool relayed = first.contains(" via relay");
  const bool punched = pongs->contains(" via punched");
  if (relayed && punched)
    console_.print(
        "(The hub relayed traffic until hole punching opened a direct path through both NATs.)");
  else if (relayed)
    console_.print("(The hub relayed traffic until a direct path was found.)");
  return {};
}

Result<void, Error> NatDemo::exchange_messages() {
  console_.heading("Exchange messages, addressed by name and by Id");
  if (auto result = exchange(env_.alice, env_.bob, bob_id_); !result) return result;
  return exchange(env_.bob, env_.alice, alice_id_);
}

Result<void, Error> NatDemo::exchange(const DemoNode& source, const DemoNode& target,
                                      const std::string& target_id) {
  const std::string by_name = "hello " + target.name;
  const std::string by_id = "is this really you, " + target.name + "?";
  auto subscriber = console_.background(target, {"sub", "--consume", "-n", "2"});
  if (!subscriber) return Fail(subscriber.error());
  const auto first = console_.ginnel(source, {"msg", target.name, by_name, "--ack"});
  if (!first) return Fail(first.error());
  const auto second = console_.ginnel(source, {"msg", target_id, by_id, "--ack"});
  if (!second) return Fail(second.error());
  const auto received = console_.foreground(*subscriber, "ginnel sub");
  if (!received) return Fail(received.error());
  const std::string start = source.name + " default ";
  if (*received == start + by_name + "\n" + start + by_id + "\n") return {};
  return Fail(console_.report_failure("ginnel sub", {Errc::kInternal, "unexpected output", ""}));
}

Result<void, Error> NatDemo::send_file() {
  console_.heading("Send a file (the ginnel binary) from alice to bob");
  auto receiver = console_.background(env_.bob, {"recv", "inbox", "-n", "1"});
  if (!receiver) return Fail(receiver.error());
  const auto sent = console_.ginnel(env_.alice, {"send", ginnel_path(), "bob"});
  if (!sent) return Fail(sent.error());
  const auto received = console_.foreground(*receiver, "ginnel recv");
  if (!received) return Fail(received.error());
  const auto compared = console_.run_program(env_.bob, {"cmp", ginnel_path(), "inbox/ginnel"});
  if (compared) console_.print("The received file is identical.");
  return discard_value(compared);
}

Result<void, Error> NatDemo::ip_ping() {
  if (!env_.has_tun()) return {};
  console_.heading("Reach bob by hostname with the system's ping");
  return discard_value(
      console_.run_program(env_.alice, {"ping", "-c", "3", "-i", "0.3", "-W", "2", env_.bob.name}));
}

Result<void, Error> NatDemo::tcp_transfer() {
  if (!env_.has_tun()) return {};
  console_.heading("Measure TCP throughput through the tunnel");
  const std::string text = daemons_.overlay_address(env_.bob, env_.alice);
  const auto address = Address::parse(text);
  if (!address)
    return Fail(
        console_.report_failure("TCP", {Errc::kInternal, "alice has no address for bob", ""}));
  const auto result = transfer({.source = env_.alice.netns,
                                .target = env_.bob.netns,
                                .address = *address,
                                .interrupt_fd = console_.deadline_after({}).interrupt_fd});
  if (!result) return Fail(console_.report_failure("TCP", result.error()));
  const double bytes = static_cast<double>(result->bytes);
  char line[160];
  std::snprintf(line, sizeof line, "Sent and verified %.1f MB to %s in %.1f s: ", bytes / 1e6,
                text.c_str(), result->seconds);
  console_.print(line + format_bit_rate(bytes * 8 / result->seconds));
  return {};
}

Result<void, Error> NatDemo::explain_path() {
  console_.heading("Explain how the path was selected");
  return discard_value(console_.ginnel(env_.alice, {"why", "bob"}));
}

Result<void, Error> NatDemo::set_forwarding(bool enabled) {
  const DemoNode router{"router-a", env_.lab->netns("router-a"), ""};
  return discard_value(console_.run_program(
      router, {"sysctl", "-qw", enabled ? "net.ipv4.ip_forward=1" : "net.ipv4.ip_forward=0"}));
}

// The pings stand for real-time traffic, such as video or remote control.
Result<Process, Error> NatDemo::start_stream(const Args& options) {
  // The replies are parsed, so they must not be translated.
  Args args = {"env", "LC_ALL=C", "ping", "-n", "-i", kPingInterval};
  args.insert(args.end(), options.begin(), options.end());
  args.push_back(env_.bob.name);
  return console_.start_program(env_.alice, args);
}

Result<void, Error> NatDemo::break_uplink() {
  console_.heading("While alice pings bob, the router on eth0 silently drops everything");
  auto ping = start_stream({"-c", std::to_string(PingStream::kPings)});
  if (!ping) return Fail(ping.error());
  PingStream stream;
  std::optional<Status> cut;
  const auto exited =
      ping->finish(console_.deadline_after(kCommandTimeout), [&](std::string_view line) {
        if (stream.add_line(line) >= kPingsBeforeCut && !cut) cut = set_forwarding(false);
      });
  if (!exited) return Fail(console_.report_failure("ping", exited.error()));
  if (!cut) return Fail(console_.report_failure("ping", {Errc::kInternal, "no replies", ""}));
  if (!*cut) return *cut;
  console_.print(stream.timeline() + "\n(" + stream.summary() + ", shown as X.)");
  cuts_.push_back(stream);
  return await_uplink("eth1");
}

Result<void, Error> NatDemo::enable_copies() {
  console_.heading("Turn on copies: real-time packets now take both uplinks");
  for (const Args& args : {Args{"config", "set", "uplinks.copies", "true"}, {"config", "reload"}}) {
    if (const auto done = console_.ginnel(env_.alice, args); !done) return Fail(done.error());
  }
  // Only a steady stream is copied, so `why` has something to show only while this one runs.
  const auto ping = start_stream({"-q"});
  if (!ping) return Fail(ping.error());
  return await_output({"why", "bob"}, "copied over eth1");
}

Result<void, Error> NatDemo::compare_cuts() {
  console_.heading("The same failure, without and with copies");
  console_.print("failover  " + cuts_.front().summary());
  console_.print("copies    " + cuts_.back().summary());
  console_.print(
      "(Failover must first detect the failure. A copy is already on its way, through the hub.)");
  return {};
}

Result<void, Error> NatDemo::repair_uplink() {
  console_.heading("The router recovers, and alice returns once it is stable");
  if (auto result = set_forwarding(true); !result) return result;
  return await_uplink("eth0");
}

Result<void, Error> NatDemo::await_uplink(const std::string& name) {
  return await_output({"status"}, "uplink " + name + "  active");
}

// Repeats one of alice's commands until its output contains `text`, and then shows it.
Result<void, Error> NatDemo::await_output(const Args& args, const std::string& text) {
  Args command = {"ginnel", "--dir", env_.alice.name};
  command.insert(command.end(), args.begin(), args.end());
  for (int second = 0; second < 120; ++second) {
    const auto output = console_.capture(env_.alice, command);
    if (output && output->contains(text)) return discard_value(console_.ginnel(env_.alice, args));
    const auto pings = console_.capture(env_.alice, {"ping", "bob", "-c", "5", "-i", "0.25"});
    if (is_cancelled(discard_value(pings))) return discard_value(pings);
  }
  return Fail(
      console_.report_failure("ginnel " + args[0], {Errc::kInternal, "no \"" + text + "\"", ""}));
}

Result<void, Error> NatDemo::leave() {
  console_.heading("Shut down");
  return daemons_.leave({&env_.bob, &env_.alice, &env_.hub});
}

}  // namespace ginnel::demo

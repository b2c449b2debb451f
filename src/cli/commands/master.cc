// master, hub promote, hub demote, hub recover.
#include <sys/stat.h>

#include <algorithm>

#include "cli/admin_call.h"
#include "cli/render/table.h"
#include "io/linux/child_process.h"
#include "local_api/doc/election.h"

namespace ginnel::cli {
namespace {

// Returns true if the Master is online, or is provisional and accepted by --allow-provisional.
bool has_master(const doc::Master& master) {
  return master.state == "online" || master.state == "provisional";
}

// With --allow-provisional, substitutes the provisional Master.
Result<std::string, Error> with_provisional(const Arguments& arguments,
                                            Result<std::string, Error> response) {
  auto master = doc::decode_response<doc::Master>(response);
  if (!master || !master->provisional || !arguments.has("--allow-provisional")) return response;
  master->node = master->provisional->node;
  master->here = master->provisional->here;
  master->state = "provisional";
  master->fence.reset();
  master->provisional.reset();
  return doc::encode(*master);
}

std::string master_line(const doc::Master& master) {
  if (!has_master(master)) return "no Master\n";
  const std::string label = master.node.name + "  " + master.node.id.text();
  if (!master.fence) return label + "  provisional, no fencing token\n";
  return label + "  fence " + std::to_string(*master.fence) + "\n";
}

std::string render_master(const doc::Master& master) {
  if (master.members.empty()) return master_line(master);
  Table table({"MEMBER", "ID", "ROLE"});
  for (const doc::Voter& member : master.members) {
    const bool is_master = has_master(master) && member.node.id == master.node.id;
    table.add(
        {or_dash(member.node.name), member.node.id.text(), is_master ? "master" : member.role});
  }
  return master_line(master) + table.text();
}

// Runs the --exec command and waits for it.
Result<void, Error> run_exec_hook(const std::string& command, const doc::Master& master) {
  const bool is_present = has_master(master);
  const io::Environment environment = {
      {"GINNEL_MASTER", is_present ? master.node.name : ""},
      {"GINNEL_MASTER_ID", is_present ? master.node.id.text() : ""},
      {"GINNEL_FENCE", is_present ? doc::encode_request(master.fence) : ""},
      {"GINNEL_MASTER_HERE", is_present && master.here ? "1" : "0"}};
  auto started = io::ChildProcess::spawn({"/bin/sh", "-c", command}, {.environment = environment});
  if (!started) return Fail(started.error());
  started->wait();
  return {};
}

Outcome watch(Context& context, const Arguments& arguments) {
  const std::string command = arguments.get("--exec");
  if (!command.empty()) ::umask(context.file_mask);
  Result<void, Error> result;
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  client->set_output_fd(context.output_fd);
  // Only the JSON output includes the members.
  const doc::MasterWatchRequest body{.members = arguments.json && command.empty()};
  const auto done =
      follow(*client, post_request("/v1/master/watch", body), [&](std::string_view line) {
        const auto status = with_provisional(arguments, std::string(line));
        if (!command.empty()) {
          const auto master = doc::decode_response<doc::Master>(status);
          result = master ? run_exec_hook(command, *master) : Fail(master.error());
          return result.has_value();
        }
        return print_line<doc::Master>(context, arguments, *status, [](const doc::Master& master) {
          std::string text = master_line(master);
          text.pop_back();
          return text;
        });
      });
  if (!result) return Fail(result.error());
  return to_outcome(done);
}

Outcome run_master(Context& context, const Arguments& arguments) {
  if (arguments.has("--exec") && !arguments.has("--watch")) {
    return Fail(usage("master", "--exec requires --watch"));
  }
  if (arguments.has("--watch")) return watch(context, arguments);
  const auto response = call_daemon(context, arguments, {"GET", "/v1/master"});
  const auto master = print_response<doc::Master>(
      context, arguments, with_provisional(arguments, response), render_master);
  if (!master) return Fail(master.error());
  if (has_master(*master)) return 0;
  if (master->backend == "etcd") {
    return Fail(Error{Errc::kNoQuorum, "master: no Master is elected",
                      "check the etcd cluster, and run `ginnel status` on the hubs"});
  }
  if (master->provisional) {
    const doc::NodeRef& other = master->provisional->node;
    return Fail(Error{
        Errc::kNoQuorum,
        "master: the Master is unreachable. " + other.name +
            " is provisional, but the Master may still be running",
        "if the Master is permanently lost, run `ginnel hub recover --yes " + other.name +
            "`; if two Masters at once are acceptable, use `ginnel master --allow-provisional`"});
  }
  return Fail(Error{Errc::kNoQuorum, "master: no Master is elected",
                    "start the hubs that `ginnel hubs` shows as down. If enough are online, run "
                    "`ginnel doctor` on them to see why they cannot vote. If they are permanently "
                    "lost, run `ginnel hub recover --yes HUB` for a remaining hub"});
}

Outcome run_recover(Context& context, const Arguments& arguments) {
  if (!arguments.has("--yes")) {
    return Fail(
        Error{Errc::kUsage,
              "hub recover: this makes one hub the only voter. If other voters are still running, "
              "there will be two Masters until they reconnect",
              "if they are permanently lost, run `ginnel hub recover --yes`, then revoke them"});
  }
  const auto slot = integer_flag(arguments, "--slot", {0, 31});
  if (!slot) return Fail(slot.error());
  AdminClient admin(context, arguments);
  doc::RecoverRequest body{.peer = arguments.first_or_empty()};
  if (*slot) body.slot = static_cast<std::uint8_t>(**slot);
  // The hub first waits for the other nodes to respond.
  const auto response = retry_while(Errc::kWouldBlock, std::chrono::seconds(30),
                                    [&] { return admin.post("/v1/hub/recover", body); });
  if (!response) return Fail(response.error());
  return print_either(context, arguments, *response, "");
}

// Describes the member's new role.
std::string role_change_line(const doc::Voter& member) {
  const std::string& name = member.node.name;
  const std::string& role = member.role;
  if (role == "witness") return name + " is now a voting witness\n";
  if (role == "idle witness") {
    return name + " is now a witness and will vote whenever the number of voting hubs is even\n";
  }
  if (role == "voter") return name + " is now a voter\n";
  if (role == "standby")
    return name + " is on standby until another hub makes the number of voters odd\n";
  if (role == "out") return name + " no longer takes part in elections but remains a hub\n";
  return name + " is no longer a witness\n";
}

Outcome change_membership(Context& context, const Arguments& arguments, const char* target) {
  const doc::PeerRequest body{.peer = arguments.positional[0]};
  return show_as_admin<doc::Voter>(context, arguments, target, body, role_change_line);
}

Outcome run_promote(Context& context, const Arguments& arguments) {
  return change_membership(context, arguments, "/v1/hub/promote");
}
Outcome run_demote(Context& context, const Arguments& arguments) {
  return change_membership(context, arguments, "/v1/hub/demote");
}

}  // namespace

std::vector<Command> master_commands() {
  return {
      {.name = "master",
       .summary = "Show the Master, its fencing token and the voters",
       .examples = {"ginnel master", "ginnel master --watch --json | jq .fence",
                    "ginnel master --watch --exec ./on-change"},
       .groups = {{.title = "Watch",
                   .flags = {{.name = "--watch",
                              .description = "print the Master now and on every change"},
                             {.name = "--exec",
                              .value = "CMD",
                              .description = "run CMD with sh instead, one at a time"}}},
                  {.title = "Two hubs",
                   .flags = {{.name = "--allow-provisional",
                              .description =
                                  "accept a provisional Master, which has no fencing token"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNoQuorum, kExitInterrupted},
       .run = run_master,
       .notes = "The fencing token only increases. Storage that rejects writes with an older token "
                "is safe from a deposed Master. CMD receives GINNEL_MASTER, GINNEL_MASTER_ID, "
                "GINNEL_FENCE and GINNEL_MASTER_HERE (1 if this node is the Master)."},
      {.name = "hub demote",
       .synopsis = "NODE",
       .summary = "Exclude a hub or witness from elections",
       .examples = {"ginnel hub demote hub-b"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitNoQuorum},
       .run = run_demote,
       .notes = "A demoted hub remains a hub. Use this before extended downtime. To remove a hub "
                "from the network permanently, use `ginnel revoke --retire`. Only a hub's own vote "
                "can be changed without an admin key."},
      {.name = "hub promote",
       .synopsis = "NODE",
       .summary = "Let a demoted hub vote, or make a peer a witness",
       .examples = {"ginnel hub promote hub-b", "ginnel hub promote alice"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitNoQuorum},
       .run = run_promote,
       .notes =
           "New hubs (`ginnel invite --hub --name NAME`) vote automatically. Two hubs cannot "
           "distinguish a "
           "failure from a partition, so failover needs a third vote. Choose an always-on peer "
           "that does not share a machine with a hub. Such a witness never becomes Master."},
      {.name = "hub recover",
       .synopsis = "[HUB]",
       .summary = "Make one hub the only voter after quorum loss (admin)",
       .examples = {"ginnel hub recover --yes"},
       .groups =
           {{.title = "Confirmation",
             .flags = {{.name = "--yes",
                        .description = "confirm that the other voters are permanently lost"}}},
            {.title = "Lost state",
             .flags = {{.name = "--slot",
                        .value = "N",
                        .description = "slot (0 to 31) to use if the hub does not know its own"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable},
       .run = run_recover,
       .notes = "HUB defaults to this node, or to the only hub that is online. Refuses while a "
                "healthy majority of the voters is reachable."},
  };
}

}  // namespace ginnel::cli

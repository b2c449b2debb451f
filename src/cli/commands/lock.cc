// The `lock` command.
#include <sys/stat.h>

#include "cli/daemon.h"
#include "cli/lock_guard.h"
#include "cli/render/table.h"
#include "local_api/doc/election.h"

namespace ginnel::cli {
namespace {

constexpr std::size_t kLockArgsMax = 1024;

std::string render_locks(const doc::Locks& document) {
  Table table({"LOCK", "HOLDER", "FENCE", "WAITING"});
  for (const doc::LockRow& lock : document.locks) {
    std::string holder = "-";
    if (lock.holder)
      holder = lock.holder->name.empty() ? lock.holder->id.text() : lock.holder->name;
    table.add({lock.name, holder, std::to_string(lock.fence), std::to_string(lock.waiting)});
  }
  return table.text();
}

Outcome run_lock(Context& context, const Arguments& arguments) {
  if (arguments.has("--list"))
    return show<doc::Locks>(context, arguments, {"GET", "/v1/locks"}, render_locks);
  const auto timeout = timeout_flag(arguments);
  if (!timeout) return Fail(timeout.error());
  ::umask(context.file_mask);  // inherited by the command
  return run_under_lock(
      {.socket = control_socket_path(context, arguments),
       .name = arguments.positional[0],
       .should_wait = !arguments.has("--no-wait"),
       .allow_provisional = arguments.has("--allow-provisional"),
       .timeout = timeout->value_or(std::chrono::years(1)),
       .command = {arguments.positional.begin() + 1, arguments.positional.end()},
       .on_note = [&](std::string_view note) { print_note(context, arguments, note); }});
}

}  // namespace

std::vector<Command> lock_commands() {
  return {
      {.name = "lock",
       .synopsis = "NAME -- CMD…",
       .summary = "Run a command while holding a network-wide lock",
       .examples = {"ginnel lock backup -- backup.sh",
                    "ginnel lock --no-wait cron-clean -- clean.sh",
                    "ginnel lock report -- sh -c 'publish --fence $GINNEL_FENCE'"},
       .groups =
           {{.title = "Lock",
             .flags =
                 {{.name = "--no-wait", .description = "exit with 1 if the lock is already held"},
                  {.name = "--allow-provisional",
                   .description =
                       "accept a lock from a provisional Master, without a fencing token"},
                  {.name = "--timeout",
                   .value = "S",
                   .description = "wait up to S seconds for the lock",
                   .default_value = "forever"},
                  {.name = "--list", .description = "list the locks and their holders instead"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitNoQuorum,
                 kExitInterrupted},
       .args_limit = kLockArgsMax,
       .run = run_lock,
       .notes =
           "Exits with CMD's status. CMD receives the lock name in GINNEL_LOCK and an increasing "
           "fencing token in GINNEL_FENCE. Storage that rejects older tokens is safe from a "
           "stalled CMD. If the lock is lost, CMD and all its descendants are terminated and the "
           "exit status is 9. Descendants that remain when CMD exits are terminated too.",
       .standalone = {"--list"}},
  };
}

}  // namespace ginnel::cli

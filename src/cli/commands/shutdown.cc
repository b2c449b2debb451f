// down, leave.
#include <poll.h>

#include <chrono>
#include <filesystem>
#include <thread>

#include "base/problems.h"
#include "cli/as_owner.h"
#include "cli/daemon.h"
#include "cli/diagnostics/leftovers.h"
#include "cli/run.h"
#include "cli/service.h"
#include "daemon/host_network/host_journal.h"
#include "daemon/routing/kill_switch.h"
#include "daemon/tun/persistent_device.h"
#include "io/clock.h"
#include "io/file.h"
#include "setup/keys.h"
#include "setup/setup.h"
#include "store/enrollment.h"
#include "store/ephemeral_lock.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

constexpr auto kShutdownTimeout = 10s;

bool wait_for_exit(const io::Fd& process) {
  pollfd fd{process.get(), POLLIN, 0};
  return poll(&fd, 1, static_cast<int>(std::chrono::milliseconds(kShutdownTimeout).count())) > 0;
}

// Fallback for when there is no pidfd.
bool wait_for_socket_closed(const Context& context, const Arguments& arguments) {
  const auto deadline = std::chrono::steady_clock::now() + kShutdownTimeout;
  while (std::chrono::steady_clock::now() < deadline) {
    const auto client = connect(context, arguments);
    if (!client && client.error().code == Errc::kNotRunning) return true;
    std::this_thread::sleep_for(20ms);
  }
  return false;
}

// Waits for the process to exit, so that its names, device and ports can be reused.
Outcome stop_daemon(Context& context, const Arguments& arguments, const char* target) {
  io::Fd process;
  {
    auto client = connect(context, arguments);
    if (!client) return Fail(client.error());
    process = client->daemon_pidfd();
    const auto response = client->call({"POST", target});
    // The daemon may exit before responding, which also counts as success.
    if (!response && response.error().code != Errc::kNotRunning) return Fail(response.error());
  }
  if (process ? wait_for_exit(process) : wait_for_socket_closed(context, arguments)) return 0;
  return Fail(Error{Errc::kTimeout, "timed out waiting for the daemon to exit", "ginnel status"});
}

// A daemon holds its lock without serving the socket while it starts or stops.
Result<void, Error> check_unlocked(const store::StatePaths& paths) {
  if (auto checked = store::check_state_version(paths.state); !checked)
    return Fail(checked.error());
  const auto no_socket = [](const Error& locked) {
    return Fail(Error{Errc::kAlreadyRunning, locked.text + ", but has no control socket",
                      "stop that process"});
  };
  if (auto unused = store::check_no_ephemeral_daemon(paths); !unused)
    return no_socket(unused.error());
  std::error_code ignored;
  if (!std::filesystem::exists(paths.state / "lock", ignored)) return {};
  const auto lock = io::LockFile::acquire(paths.state / "lock");
  if (lock || lock.error().code != Errc::kAlreadyRunning) return {};
  return no_socket(lock.error());
}

// Returns false if no daemon was running, after removing what a killed one left behind.
Result<bool, Error> stop_and_clean_up(Context& context, const Arguments& arguments,
                                      const char* target) {
  const auto paths = state_paths(context, arguments);
  return retry_while(Errc::kAlreadyRunning, kShutdownTimeout, [&]() -> Result<bool, Error> {
    const auto stopped = stop_daemon(context, arguments, target);
    // systemd may be about to restart a daemon that has failed.
    if (const auto unit = managing_unit(context, paths)) {
      if (auto done = control_unit("stop", *unit); !done) return Fail(done.error());
    }
    daemon::set_nft_deadline(io::now() + daemon::kNftStopTimeout);  // for our own cleanup
    if (stopped) {
      // A daemon that has given up on nft leaves its tables, which may block traffic.
      daemon::HostJournal::undo_leftovers(paths.state);
      return true;
    }
    if (stopped.error().code != Errc::kNotRunning) return Fail(stopped.error());
    if (auto unlocked = check_unlocked(paths); !unlocked) return Fail(unlocked.error());
    (void)diagnostics::remove_leftovers(paths);
    return false;
  });
}

int report_stopped(Context& context, const Arguments& arguments, bool changed) {
  print_changed(context, arguments, changed);
  if (!changed && !arguments.json) {
    context.err << "ginnel: " << arguments.command << ": nothing to do: no daemon is running at "
                << control_socket_path(context, arguments).string() << "\n";
  }
  return 0;
}

Outcome lift_kill_switch(Context& context, const Arguments& arguments) {
  const auto state = state_paths(context, arguments).state;
  daemon::HostJournal::undo_leftovers(state);
  daemon::KillSwitch kill_switch(state);
  (void)kill_switch.lift();
  if (kill_switch.is_blocking())
    return Fail(Error{Errc::kPermission, "cannot lift the kill switch", "run this as root"});
  if (const auto foreign = kill_switch.find_foreign())
    print_note(context, arguments, foreign->text + "; " + command_hint(*foreign));
  return 0;
}

Result<daemon::DeviceRemoval, Error> device_flag(const Arguments& arguments) {
  const std::string text = arguments.get("--device");
  if (!arguments.has("--device") || text == "auto") return daemon::DeviceRemoval::kIfUnused;
  if (text == "keep") return daemon::DeviceRemoval::kNever;
  if (text == "remove") return daemon::DeviceRemoval::kAlways;
  return Fail(usage("down", "--device " + text + ": must be auto, keep or remove"));
}

// A user who may stop the daemon may be unable to remove its device, which is then only reported.
Outcome remove_device(Context& context, const Arguments& arguments, daemon::DeviceRemoval removal) {
  const auto done =
      daemon::PersistentDevice(state_paths(context, arguments).state).release(removal);
  if (done || removal == daemon::DeviceRemoval::kNever) return 0;
  if (removal == daemon::DeviceRemoval::kAlways) return Fail(done.error());
  if (!arguments.json)
    context.err << "the TUN device remains: " << done.error().text << "; "
                << command_hint(done.error()) << "\n";
  return 0;
}

Outcome run_down(Context& context, const Arguments& arguments) {
  const auto removal = device_flag(arguments);
  if (!removal) return Fail(removal.error());
  const auto stopped = stop_and_clean_up(context, arguments, "/v1/down");
  const bool is_blocking = daemon::KillSwitch(state_paths(context, arguments).state).is_blocking();
  const bool unblock = is_blocking && arguments.has("--unblock");
  if (unblock || (stopped && arguments.has("--unblock"))) {
    if (auto lifted = lift_kill_switch(context, arguments); !lifted) return lifted;
  } else if (is_blocking && !arguments.json) {
    context.err << "the kill switch blocks internet access; `ginnel down --unblock` lifts it\n";
  }
  if (!stopped) return Fail(stopped.error());
  if (auto removed = remove_device(context, arguments, *removal); !removed) return removed;
  return report_stopped(context, arguments, *stopped || unblock);
}

// Asks a hub to release this node's name while it still has its keys. Returns the error on failure.
std::optional<Error> release_name(const Context& context, const Arguments& arguments) {
  const auto freed = call_daemon(context, arguments, {"POST", "/v1/forget"});
  if (freed) return std::nullopt;
  if (freed.error().code != Errc::kNotRunning) return freed.error();
  const auto name = setup::reserved_name(state_paths(context, arguments));
  if (!name) return std::nullopt;
  return Error{
      Errc::kNotRunning,
      "the name " + *name + " is still reserved: the node is not running, so no hub was notified",
      "on a node with an admin key: ginnel revoke " + *name};
}

Outcome run_leave(Context& context, const Arguments& arguments) {
  const auto paths = state_paths(context, arguments);
  if (auto checked = store::check_state_version(paths.state); !checked)
    return Fail(checked.error());
  const bool forget = arguments.has("--forget");
  if (forget && setup::holds_store_data(paths))
    return Fail(Error{Errc::kConflict, "leave: this hub holds the network's key-value store",
                      "keep it with `ginnel kv move HUB`, or discard it by deleting " +
                          (paths.state / "kv-*").string()});
  if (auto checked = setup::check_no_root_key(paths); forget && !checked)
    return Fail(checked.error());
  const auto release_error = forget ? release_name(context, arguments) : std::nullopt;
  const auto left = stop_and_clean_up(context, arguments, "/v1/leave");
  if (!left) return Fail(left.error());
  const auto removal = forget ? daemon::DeviceRemoval::kAlways : daemon::DeviceRemoval::kIfUnused;
  if (auto removed = remove_device(context, arguments, removal); !removed) return removed;
  if (!forget) return report_stopped(context, arguments, *left);
  if (auto lifted = lift_kill_switch(context, arguments); !lifted) return lifted;
  if (io::is_missing(paths.state)) return report_stopped(context, arguments, *left);
  if (const auto forgotten = setup::forget_network(paths); !forgotten)
    return Fail(forgotten.error());
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  if (const auto erased = store->erase_all(); !erased) return Fail(erased.error());
  if (release_error) context.err << error_text(*release_error, arguments.json) << std::flush;
  return report_stopped(context, arguments, true);
}

}  // namespace

std::vector<Command> shutdown_commands() {
  return {
      {.name = "down",
       .summary = "Stop the node",
       .examples = {"ginnel down", "ginnel down --dir /tmp/a"},
       .groups = {{.title = "Kill switch",
                   .flags = {{.name = "--unblock",
                              .description =
                                  "restore direct internet access (see routes.kill_switch)"}}},
                  {.title = "TUN device",
                   .flags = {{.name = "--device",
                              .value = "ACTION",
                              .description = "keep, remove, or auto: remove if unused",
                              .default_value = "auto"}}}},
       .exits = {kExitFailed, kExitPermission, kExitUnreachable},
       .run = as_owner<run_down>},
      {.name = "leave",
       .summary = "Leave the network gracefully and stop",
       .examples = {"ginnel leave", "ginnel leave --forget"},
       .groups = {{.title = "Keys",
                   .flags = {{.name = "--forget",
                              .description =
                                  "leave permanently: release the name, erase keys and state"}}}},
       .exits = {kExitFailed, kExitPermission, kExitUnreachable},
       .run = as_owner<run_leave>},
  };
}

}  // namespace ginnel::cli

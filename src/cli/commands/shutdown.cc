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
#include "daemon/routing/kill_switch.h"
#include "daemon/routing/stopped_host.h"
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
Outcome stop_daemon(Context& context, const Arguments& arguments,
                    const local_api::HttpRequest& request) {
  io::Fd process;
  {
    auto client = connect(context, arguments);
    if (!client) return Fail(client.error());
    process = client->daemon_pidfd();
    const auto response = client->call(request);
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

// Returns false if no daemon was running.
Result<bool, Error> ensure_stopped(Context& context, const Arguments& arguments,
                                   const local_api::HttpRequest& request) {
  const auto paths = state_paths(context, arguments);
  return retry_while(Errc::kAlreadyRunning, kShutdownTimeout, [&]() -> Result<bool, Error> {
    const auto stopped = stop_daemon(context, arguments, request);
    // systemd may be about to restart a daemon that has failed.
    if (const auto unit = managing_unit(context, paths)) {
      if (auto done = control_unit("stop", *unit); !done) return Fail(done.error());
    }
    daemon::set_nft_deadline(io::now() + daemon::kNftStopTimeout);  // for our own cleanup
    if (stopped) return true;
    if (stopped.error().code != Errc::kNotRunning) return Fail(stopped.error());
    if (auto unlocked = check_unlocked(paths); !unlocked) return Fail(unlocked.error());
    daemon::remove_dns_redirection(paths.state);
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

// `done` is the result of a change that should have given the host its internet back.
Outcome check_unblocked(Context& context, const Arguments& arguments,
                        const Result<void, Error>& done) {
  const auto state = state_paths(context, arguments).state;
  if (!done) return Fail(done.error());
  if (!daemon::unblock_command(state).empty())
    return Fail(Error{Errc::kPermission, "cannot restore internet access", "run this as root"});
  if (const auto foreign = daemon::KillSwitch(state).find_foreign())
    print_note(context, arguments, foreign->text + "; " + command_hint(*foreign));
  return 0;
}

Outcome clean_up(Context& context, const Arguments& arguments) {
  return check_unblocked(context, arguments,
                         daemon::clean_up_host(state_paths(context, arguments).state));
}

Outcome run_down(Context& context, const Arguments& arguments) {
  const std::string action = arguments.has("--device") ? arguments.get("--device") : "auto";
  if (action != "auto" && action != "keep" && action != "remove")
    return Fail(usage("down", "--device " + action + ": must be auto, keep or remove"));
  const auto paths = state_paths(context, arguments);
  const auto stopped = ensure_stopped(
      context, arguments, {"POST", "/v1/down", action == "auto" ? "" : R"({"keep":true})"});
  const bool was_blocked = !daemon::unblock_command(paths.state).empty();
  const bool removes = action == "remove" && daemon::is_host_protected(paths.state);
  const auto release = [&](daemon::Unblock unblock) {
    return daemon::release_exit(paths, context.get_environment, unblock);
  };
  Outcome done = 0;
  if (stopped && action == "remove") {
    done = clean_up(context, arguments);
  } else if (arguments.has("--unblock") && (stopped || was_blocked)) {
    done = check_unblocked(context, arguments, release(daemon::Unblock::kAlways));
  } else if (stopped && !*stopped && action == "auto") {
    // A running daemon has done this itself. The note below reports a failure.
    (void)release(daemon::Unblock::kUnlessKillSwitch);
  }
  if (!done) return done;
  if (!stopped) return Fail(stopped.error());
  const std::string note = daemon::blocked_note(paths.state);
  if (!note.empty() && !arguments.json) context.err << "the node is not running" << note << "\n";
  return report_stopped(context, arguments, *stopped || removes || (was_blocked && note.empty()));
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
  const auto left = ensure_stopped(context, arguments, {"POST", "/v1/leave"});
  if (!left) return Fail(left.error());
  const bool has_changed = *left || daemon::is_host_protected(paths.state);
  if (auto cleaned = clean_up(context, arguments); !cleaned) return cleaned;
  if (!forget) return report_stopped(context, arguments, has_changed);
  if (io::is_missing(paths.state)) return report_stopped(context, arguments, has_changed);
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
                              .description = "keep, remove with all rules and names, or auto: "
                                             "keep, but end the use of an exit node",
                              .default_value = "auto"}}}},
       .exits = {kExitFailed, kExitPermission, kExitUnreachable},
       .run = as_owner<run_down>},
      {.name = "leave",
       .summary = "Leave the network, stop, and clean up the host",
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

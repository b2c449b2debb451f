// down, leave.
#include <poll.h>

#include <chrono>
#include <filesystem>
#include <thread>

#include "cli/daemon.h"
#include "cli/run.h"
#include "daemon/diagnostics/leftovers.h"
#include "io/file.h"
#include "runtime/identity_store/state_store.h"
#include "runtime/setup.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

constexpr auto kLeaveMax = 10s;

bool has_ended(const io::Fd& process) {
  pollfd fd{process.get(), POLLIN, 0};
  return poll(&fd, 1, static_cast<int>(std::chrono::milliseconds(kLeaveMax).count())) > 0;
}

// Used when there is no pidfd: the process has ended when nobody answers at the socket any more.
bool nobody_answers(const Context& context, const Arguments& arguments) {
  const auto end = std::chrono::steady_clock::now() + kLeaveMax;
  while (std::chrono::steady_clock::now() < end) {
    const auto client = connect(context, arguments);
    if (!client && client.error().code == Errc::kNotRunning) return true;
    std::this_thread::sleep_for(20ms);
  }
  return false;
}

// Returns when the process has ended, because only then its names, device and ports are free for
// the next one.
Outcome end_daemon(Context& context, const Arguments& arguments, const char* target) {
  io::Fd process;
  {
    auto client = connect(context, arguments);
    if (!client) return Fail(client.error());
    process = client->process();
    const auto answer = client->call({"POST", target});
    // The daemon may end before it has sent its answer. That is a success, too.
    if (!answer && answer.error().code != Errc::kNotRunning) return Fail(answer.error());
  }
  if (process ? has_ended(process) : nobody_answers(context, arguments)) return 0;
  return Fail(Error{Errc::kTimeout, "the daemon does not end", "ginnel status"});
}

// If no daemon runs, it may have been killed: then this removes what it had set on the host.
Outcome end_and_tidy(Context& context, const Arguments& arguments, const char* target) {
  const auto ended = end_daemon(context, arguments, target);
  if (!ended && ended.error().code == Errc::kNotRunning)
    (void)host::remove_leftovers(places_of(context, arguments));
  return ended;
}

Outcome run_down(Context& context, const Arguments& arguments) {
  return end_and_tidy(context, arguments, "/v1/down");
}

// Asks a hub to free this node's name, as long as the node still has the keys to prove who it is.
// Returns the reason if no hub did so.
std::optional<Error> free_name(const Context& context, const Arguments& arguments) {
  const auto freed = ask(context, arguments, {"POST", "/v1/forget"});
  if (freed) return std::nullopt;
  if (freed.error().code != Errc::kNotRunning) return freed.error();
  const auto name = runtime::name_left_behind(places_of(context, arguments));
  if (!name) return std::nullopt;
  return Error{Errc::kNotRunning,
               "the name " + *name + " stays taken: this node does not run, so no hub was told",
               "on a hub: ginnel revoke " + *name};
}

Outcome run_leave(Context& context, const Arguments& arguments) {
  const bool forget = arguments.has("--forget");
  const auto name_stays = forget ? free_name(context, arguments) : std::nullopt;
  auto left = end_and_tidy(context, arguments, "/v1/leave");
  const bool stopped = !left && left.error().code == Errc::kNotRunning;
  if (!left && !(forget && stopped)) return left;  // keys can be erased without a daemon, too
  if (!forget) return 0;
  const auto places = places_of(context, arguments);
  std::error_code ignored;
  if (!std::filesystem::exists(places.state, ignored)) return left;
  if (const auto forgotten = runtime::forget_network(places); !forgotten)
    return Fail(forgotten.error());
  const auto store = identity::StateStore::open(places.state);
  if (!store) return Fail(store.error());
  if (const auto erased = store->erase_all(); !erased) return Fail(erased.error());
  if (name_stays) context.err << error_text(*name_stays, arguments.json) << std::flush;
  return 0;
}

}  // namespace

std::vector<Verb> end_verbs() {
  return {
      {"down",
       "",
       "Stop the node",
       {"ginnel down", "ginnel down --dir /tmp/a"},
       {},
       {1, 3, 4, 6},
       0,
       0,
       run_down},
      {"leave",
       "",
       "Leave the network gracefully, and stop",
       {"ginnel leave", "ginnel leave --forget"},
       {{"Keys", {{"--forget", "", "for good: free the name, wipe keys and state"}}}},
       {1, 3, 4, 6},
       0,
       0,
       run_leave},
  };
}

}  // namespace ginnel::cli

// Declaration order in each demo determines cleanup order: daemons, then namespaces, then the
// temporary directory.
#include "tools/demo/demo.h"

#include <chrono>
#include <csignal>

#include "io/linux/signals.h"
#include "tools/demo/failover_demo.h"
#include "tools/demo/link_demo.h"
#include "tools/demo/nat_demo.h"
#include "tools/demo/triangle_demo.h"

namespace ginnel::demo {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kLinkSetupTimeout{10};
constexpr std::string_view kBadLink = "delay=50 rate=100 loss=1";

std::string format_seconds(Clock::duration duration) {
  const auto tenths = std::chrono::duration_cast<std::chrono::milliseconds>(duration).count() / 100;
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s";
}

Result<void, Error> summarize(Console& console, Clock::time_point start) {
  const auto elapsed = format_seconds(Clock::now() - start);
  if (console.failures().empty()) {
    console.print("\nAll steps succeeded in " + elapsed + ".");
    return {};
  }
  std::string list;
  for (const std::string& step : console.failures()) list += (list.empty() ? "" : ", ") + step;
  return Fail(
      Error{Errc::kInternal, "demo: failed steps: " + list, "see the errors and logs above"});
}

template <class Demo>
Result<void, Error> run_in_link_lab(const Options& options, const std::string& name,
                                    const auto& build_lab) {
  const auto start = Clock::now();
  if (!options.root)
    return Fail(Error{Errc::kPermission,
                      "demo " + name + ": creating network namespaces requires root", ""});
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP});
  if (!signals) return Fail(signals.error());
  const auto directory = TempDir::make();
  if (!directory) return Fail(directory.error());
  const auto lab = build_lab(Deadline{start + kLinkSetupTimeout, signals->fd()});
  if (!lab) return Fail(lab.error());
  Console console({options.out, options.color}, {directory->path(), signals->fd()});
  {
    Demo steps(console, *directory);
    if (auto result = steps.run(*lab); is_cancelled(result)) return result;
  }
  return summarize(console, start);
}

}  // namespace

Result<void, Error> run_demo(const Options& options) {
  const auto start = Clock::now();
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP});
  if (!signals) return Fail(signals.error());
  auto env = set_up_environment({options.root, options.loopback, signals->fd()});
  if (!env) return Fail(env.error());
  Console console({options.out, options.color}, {env->directory.path(), signals->fd()});
  {
    NatDemo steps(console, *env);
    if (auto result = steps.run(); is_cancelled(result)) return result;
  }
  return summarize(console, start);
}

Result<void, Error> run_uplinks_demo(const Options& options) {
  const auto start = Clock::now();
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP});
  if (!signals) return Fail(signals.error());
  auto env = set_up_environment({options.root, false, signals->fd()});
  if (!env) return Fail(env.error());
  if (!env->lab) return Fail(Error{Errc::kPermission, "demo uplinks: " + env->loopback_reason, ""});
  Console console({options.out, options.color}, {env->directory.path(), signals->fd()});
  if (auto added = env->lab->add_backup_uplink(console.deadline_after(kLinkSetupTimeout)); !added)
    return added;
  if (auto result = NatDemo(console, *env).run_uplinks(); is_cancelled(result)) return result;
  return summarize(console, start);
}

Result<void, Error> run_hubs_demo(const Options& options) {
  const auto start = Clock::now();
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP});
  if (!signals) return Fail(signals.error());
  const auto directory = TempDir::make();
  if (!directory) return Fail(directory.error());
  Console console({options.out, options.color}, {directory->path(), signals->fd()});
  {
    FailoverDemo hubs(console, directory->path());
    if (auto result = hubs.run(); is_cancelled(result)) return result;
  }
  return summarize(console, start);
}

Result<void, Error> run_link_demo(const Options& options) {
  return run_in_link_lab<LinkDemo>(options, "bad-link", [](const Deadline& deadline) {
    return LinkLab::build(kBadLink, deadline);
  });
}

Result<void, Error> run_triangle_demo(const Options& options) {
  return run_in_link_lab<TriangleDemo>(options, "triangle", TriangleDemo::build_lab);
}

}  // namespace ginnel::demo

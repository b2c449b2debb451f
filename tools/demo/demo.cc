// Order of the demo: signals become readable, the stage is prepared, and the scenes play one after
// the other. However they end, first the daemons end, then the world is removed, and then its
// folder.
#include "tools/demo/demo.h"

#include <chrono>
#include <csignal>

#include "io/signals.h"
#include "tools/demo/hubs_story.h"
#include "tools/demo/link_story.h"
#include "tools/demo/scenes.h"

namespace ginnel::demo {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kFarBuildMax{10};
constexpr std::string_view kBadLink = "delay=50 rate=100 loss=1";

std::string seconds_text(Clock::duration length) {
  const auto tenths = std::chrono::duration_cast<std::chrono::milliseconds>(length).count() / 100;
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s";
}

Result<void, Error> verdict(Story& story, Clock::time_point start) {
  const auto took = seconds_text(Clock::now() - start);
  if (story.failures().empty()) {
    story.say("\nAll steps succeeded in " + took + ".");
    return {};
  }
  std::string list;
  for (const std::string& what : story.failures()) list += (list.empty() ? "" : ", ") + what;
  return Fail(Error{Errc::kInternal, "demo: failed steps: " + list,
                    "see above what failed, and the end of its log"});
}

}  // namespace

Result<void, Error> run_demo(const Options& options) {
  const auto start = Clock::now();
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP});
  if (!signals) return Fail(signals.error());
  auto stage = set_stage({options.root, options.loopback, signals->fd()});
  if (!stage) return Fail(stage.error());
  Story story({options.out, options.colour}, {stage->folder.path(), signals->fd()});
  {
    Scenes scenes(story, *stage);
    if (auto played = scenes.play(); is_cancelled(played)) return played;
  }
  return verdict(story, start);
}

Result<void, Error> run_hubs_demo(const Options& options) {
  const auto start = Clock::now();
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP});
  if (!signals) return Fail(signals.error());
  const auto folder = Folder::make();
  if (!folder) return Fail(folder.error());
  Story story({options.out, options.colour}, {folder->path(), signals->fd()});
  {
    HubsStory hubs(story, folder->path());
    if (auto played = hubs.play(); is_cancelled(played)) return played;
  }
  return verdict(story, start);
}

Result<void, Error> run_link_demo(const Options& options) {
  const auto start = Clock::now();
  if (!options.root)
    return Fail(
        Error{Errc::kPermission, "demo bad-link: creating network namespaces requires root", ""});
  auto signals = io::Signals::block({SIGINT, SIGTERM, SIGHUP});
  if (!signals) return Fail(signals.error());
  const auto folder = Folder::make();
  if (!folder) return Fail(folder.error());
  const auto world = FarWorld::build(kBadLink, {start + kFarBuildMax, signals->fd()});
  if (!world) return Fail(world.error());
  Story story({options.out, options.colour}, {folder->path(), signals->fd()});
  {
    LinkStory far(story, *folder);
    if (auto played = far.play(*world); is_cancelled(played)) return played;
  }
  return verdict(story, start);
}

}  // namespace ginnel::demo

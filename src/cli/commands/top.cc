// The `top` command.

#include "cli/daemon.h"
#include "cli/top/screen.h"
#include "io/clock.h"
#include "local_api/http/page.h"

namespace ginnel::cli {
namespace {

// Matches the daemon's sampling interval.
constexpr std::chrono::milliseconds kTopRefreshInterval{1000};
// Signals are deferred in full-screen mode, so a hung daemon must not block for long.
constexpr std::chrono::seconds kTopStatusTimeout{10};

// Adds the current status to `view`, and returns it as JSON.
Result<std::string, Error> refresh_top(const Context& context, const Arguments& arguments,
                                       TopView& view) {
  const std::string busiest = "?sort=traffic&limit=" + std::to_string(local_api::kPageRows);
  auto response =
      call_daemon(context, arguments, {"GET", "/v1/status" + (arguments.json ? "" : busiest)},
                  kTopStatusTimeout);
  auto status = doc::decode_response<doc::Status>(response, doc::Strings::kPrintable);
  if (!status) return Fail(status.error());
  view.add(*std::move(status));
  return response;
}

Outcome top_outcome(const Error& error) {
  return error.code == Errc::kCancelled ? Outcome(0) : Outcome(Fail(error));
}

Outcome run_top_interactive(Context& context, const Arguments& arguments) {
  const Style style = style_of(context);
  const auto keys = colored("sort by  t traffic  n name  r RTT  l loss     q quit", style, "2");
  Screen screen(context);
  TopView view;
  while (context.out) {
    const auto status = refresh_top(context, arguments, view);
    if (!status) return top_outcome(status.error());
    const Instant next = io::now() + kTopRefreshInterval;
    for (std::optional key = Screen::kRedraw; key; key = screen.read_key(next)) {
      if (key == Screen::kQuit) return 0;
      view.sort_by(*key);
      screen.show(view.text(style, screen.size()), keys);
    }
  }
  return 0;
}

Outcome run_top_batch(Context& context, const Arguments& arguments, std::int64_t count) {
  TopView view;
  for (std::int64_t i = 0; i < count && context.out; ++i) {
    if (i > 0 && is_interrupted(context, kTopRefreshInterval)) break;
    const auto status = refresh_top(context, arguments, view);
    if (!status) return top_outcome(status.error());
    context.out << (arguments.json ? *status : view.text(style_of(context))) << '\n' << std::flush;
  }
  return 0;
}

Outcome run_top(Context& context, const Arguments& arguments) {
  const auto count = integer_flag(arguments, "--count", {1, 1'000'000'000});
  if (!count) return Fail(count.error());
  const char* terminal = context.get_environment("TERM");
  const bool can_draw = context.terminal && terminal && std::string_view(terminal) != "dumb";
  if (can_draw && !*count && !arguments.json) return run_top_interactive(context, arguments);
  return run_top_batch(context, arguments, count->value_or(1));
}

}  // namespace

Command top_command() {
  return {.name = "top",
          .summary = "Show live traffic and paths, busiest peer first",
          .examples = {"ginnel top", "ginnel top -c 60 --json > minute.jsonl"},
          .groups = {{.title = "Output",
                      .flags = {{.name = "--count",
                                 .value = "N",
                                 .description = "print N tables, one per second, then exit",
                                 .letter = 'c'}}}},
          .exits = {kExitFailed, kExitNotRunning, kExitPermission},
          .run = run_top,
          .notes =
              "Rates are in bits per second. Press t, n, r or l to sort by traffic, name, RTT or "
              "loss, and q to quit. Prints a single table if stdout is not a terminal."};
}

}  // namespace ginnel::cli

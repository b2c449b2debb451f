#include "tools/link_emulator/link_server.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "io/clock.h"

namespace ginnel::emulator {
namespace {

constexpr std::size_t kLineBytesMax = 4096;
constexpr std::size_t kStepsMax = 10'000;

long long microseconds(Nanoseconds time) { return time.count() / 1000; }

std::string to_json(const char* name, const Histogram& histogram) {
  std::array<char, 160> out{};
  std::snprintf(out.data(), out.size(), "\"%s\": {\"p50\": %lld, \"p99\": %lld, \"max\": %lld}",
                name, microseconds(histogram.quantile(0.5)), microseconds(histogram.quantile(0.99)),
                microseconds(histogram.max()));
  return out.data();
}

std::string to_json(const char* name, const Counts& counts, const TunBridge::Calls& calls) {
  std::string out = std::string("\"") + name + "\": {";
  const std::array<std::pair<const char*, std::uint64_t>, 11> numbers{
      {{"offered", counts.offered},
       {"offered_bytes", counts.offered_bytes},
       {"delivered", counts.delivered},
       {"delivered_bytes", counts.delivered_bytes},
       {"policed", counts.policed},
       {"queue_full", counts.queue_full},
       {"lost", counts.lost},
       {"reordered", counts.reordered},
       {"duplicated", counts.duplicated},
       {"reads", calls.reads},
       {"writes", calls.writes}}};
  for (const auto& [key, number] : numbers) {
    out += std::string("\"") + key + "\": " + std::to_string(number) + ", ";
  }
  return out + to_json("queued_us", counts.queue_delay) + "}";
}

void print(int fd, const std::string& line) { ::dprintf(fd, "%s\n", line.c_str()); }

}  // namespace

LinkServer::LinkServer(TunBridge::Ends ends, const Options& options)
    : options_(options),
      bridge_(std::move(ends), {LinkModel({}, Rng::from_seed(options.seed).fork("uplink")),
                                LinkModel({}, Rng::from_seed(options.seed).fork("downlink"))}),
      start_(io::now()),
      last_report_(start_) {}

Result<std::string, Error> LinkServer::execute(std::string_view line) {
  if (line == "report") return report();
  auto step = parse_step(line);
  if (!step) return Fail(step.error());
  if (steps_.size() >= kStepsMax) return Fail(Error{Errc::kUsage, "too many steps", ""});
  if (step->after <= io::now() - start_) {
    apply(*step);
  } else {
    steps_.insert(std::ranges::upper_bound(steps_, step->after, {}, &Step::after), *step);
  }
  return std::string();
}

void LinkServer::run() {
  print(options_.output_fd, "ready");
  while (is_open_) {
    apply_due_steps();
    const Instant until = steps_.empty() ? io::now() + 1h : start_ + steps_.front().after;
    if (bridge_.run(until, options_.input_fd)) read_input();
  }
}

void LinkServer::apply_due_steps() {
  while (!steps_.empty() && start_ + steps_.front().after <= io::now()) {
    apply(steps_.front());
    steps_.erase(steps_.begin());
  }
}

void LinkServer::apply(const Step& step) {
  for (std::size_t direction = 0; direction < step.directions.size(); ++direction) {
    if (!step.directions[direction]) continue;
    Settings settings = bridge_.direction(direction).settings();
    // Already validated by parse_step().
    if (settings.set(step.spec)) bridge_.direction(direction).set_settings(std::move(settings));
  }
}

void LinkServer::read_input() {
  std::array<char, kLineBytesMax> buffer{};
  const ssize_t got = ::read(options_.input_fd, buffer.data(), buffer.size());
  is_open_ = got > 0 && input_.size() < kLineBytesMax;
  if (got > 0) input_.append(buffer.data(), static_cast<std::size_t>(got));
  for (std::size_t end = 0; (end = input_.find('\n')) != std::string::npos;) {
    const auto response = execute(std::string_view(input_).substr(0, end));
    input_.erase(0, end + 1);
    if (!response) print(options_.output_fd, "error: " + response.error().text);
    if (response) print(options_.output_fd, response->empty() ? "ok" : *response);
  }
}

std::string LinkServer::report() {
  const Instant now = io::now();
  const auto faults = bridge_.take_faults();
  const auto milliseconds = microseconds(now - std::exchange(last_report_, now)) / 1000;
  return "{\"ms\": " + std::to_string(milliseconds) + ", " +
         to_json("uplink", bridge_.direction(0).take_counts(), bridge_.take_calls(0)) + ", " +
         to_json("downlink", bridge_.direction(1).take_counts(), bridge_.take_calls(1)) + ", " +
         to_json("late_us", faults.lateness) +
         ", \"dropped_by_emulator\": " + std::to_string(faults.dropped) + "}";
}

}  // namespace ginnel::emulator

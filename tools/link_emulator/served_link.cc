#include "tools/link_emulator/served_link.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "io/clock.h"

namespace ginnel::emulator {
namespace {

constexpr std::size_t kLineBytesMax = 4096;
constexpr std::size_t kStepsMax = 10'000;

long long microseconds(Nanoseconds time) { return time.count() / 1000; }

std::string text_of(const char* name, const Spread& spread) {
  std::array<char, 160> out{};
  std::snprintf(out.data(), out.size(), "\"%s\": {\"p50\": %lld, \"p99\": %lld, \"max\": %lld}",
                name, microseconds(spread.below(0.5)), microseconds(spread.below(0.99)),
                microseconds(spread.most()));
  return out.data();
}

std::string text_of(const char* name, const Counts& counts) {
  std::string out = std::string("\"") + name + "\": {";
  const std::array<std::pair<const char*, std::uint64_t>, 9> numbers{
      {{"offered", counts.offered},
       {"offered_bytes", counts.offered_bytes},
       {"delivered", counts.delivered},
       {"delivered_bytes", counts.delivered_bytes},
       {"policed", counts.policed},
       {"queue_full", counts.queue_full},
       {"lost", counts.lost},
       {"reordered", counts.reordered},
       {"duplicated", counts.duplicated}}};
  for (const auto& [what, number] : numbers) {
    out += std::string("\"") + what + "\": " + std::to_string(number) + ", ";
  }
  return out + text_of("queued_us", counts.queued) + "}";
}

void print(int fd, const std::string& line) { ::dprintf(fd, "%s\n", line.c_str()); }

}  // namespace

ServedLink::ServedLink(Cable::Ends ends, const Options& options)
    : options_(options),
      cable_(std::move(ends), {Direction({}, Rng::from_seed(options.seed).fork("forth")),
                               Direction({}, Rng::from_seed(options.seed).fork("back"))}),
      start_(io::now()),
      reported_(start_) {}

Result<std::string, Error> ServedLink::obey(std::string_view line) {
  if (line == "report") return report();
  auto step = parse_step(line);
  if (!step) return Fail(step.error());
  if (steps_.size() >= kStepsMax) return Fail(Error{Errc::kUsage, "too many steps", ""});
  if (step->after <= io::now() - start_) {
    begin(*step);
  } else {
    steps_.insert(std::ranges::upper_bound(steps_, step->after, {}, &Step::after), *step);
  }
  return std::string();
}

void ServedLink::run() {
  print(options_.output_fd, "ready");
  while (is_open_) {
    begin_due_steps();
    const Instant until = steps_.empty() ? io::now() + 1h : start_ + steps_.front().after;
    if (cable_.run(until, options_.input_fd)) read_input();
  }
}

void ServedLink::begin_due_steps() {
  while (!steps_.empty() && start_ + steps_.front().after <= io::now()) {
    begin(steps_.front());
    steps_.erase(steps_.begin());
  }
}

void ServedLink::begin(const Step& step) {
  for (std::size_t way = 0; way < step.ways.size(); ++way) {
    if (!step.ways[way]) continue;
    Settings settings = cable_.way(way).settings();
    // parse_step() has tried the words.
    if (settings.set(step.words)) cable_.way(way).change(std::move(settings));
  }
}

void ServedLink::read_input() {
  std::array<char, kLineBytesMax> buffer{};
  const ssize_t got = ::read(options_.input_fd, buffer.data(), buffer.size());
  is_open_ = got > 0 && input_.size() < kLineBytesMax;
  if (got > 0) input_.append(buffer.data(), static_cast<std::size_t>(got));
  for (std::size_t end = 0; (end = input_.find('\n')) != std::string::npos;) {
    const auto answer = obey(std::string_view(input_).substr(0, end));
    input_.erase(0, end + 1);
    if (!answer) print(options_.output_fd, "error: " + answer.error().text);
    if (answer) print(options_.output_fd, answer->empty() ? "ok" : *answer);
  }
}

std::string ServedLink::report() {
  const Instant now = io::now();
  const auto faults = cable_.take_faults();
  const auto milliseconds = microseconds(now - std::exchange(reported_, now)) / 1000;
  return "{\"ms\": " + std::to_string(milliseconds) + ", " +
         text_of("forth", cable_.way(0).take_counts()) + ", " +
         text_of("back", cable_.way(1).take_counts()) + ", " + text_of("late_us", faults.late) +
         ", \"dropped_by_emulator\": " + std::to_string(faults.dropped) + "}";
}

}  // namespace ginnel::emulator

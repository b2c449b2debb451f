#include "daemon/host_network/reconciler.h"

#include <utility>

#include "io/clock.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kPassInterval = 2s;
// Bounds the cost of a conflict with a program that keeps undoing a setting.
constexpr Nanoseconds kPassGapMin = 200ms;
constexpr Nanoseconds kRepairReportInterval = 600s;

}  // namespace

Reconciler::Reconciler(io::EventLoop& loop, std::vector<Step> steps, Notify notify)
    : loop_(loop), steps_(std::move(steps)), notify_(std::move(notify)) {
  alarm_ = loop_.add_alarm([this] {
    last_pass_ = io::now();
    loop_.set(alarm_, last_pass_ + kPassInterval);
    for (Step& step : steps_) run(step);
  });
  loop_.set(alarm_, io::now() + kPassInterval);
  if (ruleset_.fd() < 0) return;
  (void)loop_.watch(ruleset_.fd(), {.read = true}, [this](io::Ready) {
    ruleset_.drain();
    schedule();
  });
}

Reconciler::~Reconciler() {
  if (ruleset_.fd() >= 0) loop_.unwatch(ruleset_.fd());
  loop_.remove(alarm_);
}

void Reconciler::schedule(Nanoseconds delay) {
  loop_.set_if_earlier(alarm_, std::max(io::now() + delay, last_pass_ + kPassGapMin));
}

void Reconciler::run(Step& step) {
  const Repair repair = step.run();
  const std::string before = std::exchange(step.problem, "");
  const std::string text = step.resource + ": " + repair.drift;
  if (repair.drift.empty()) {
    if (!before.empty()) notify_(step.resource + ": restored");
  } else if (repair.failure) {
    step.problem = text + "; cannot restore: " + repair.failure->text;
    if (step.problem != before) notify_(step.problem);
  } else if (!before.empty() || io::now() >= step.next_report) {
    step.next_report = io::now() + kRepairReportInterval;
    notify_(text + "; restored");
  }
}

}  // namespace ginnel::daemon

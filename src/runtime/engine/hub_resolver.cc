#include "runtime/engine/hub_resolver.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>

#include "io/clock.h"
#include "io/resolve.h"
#include "io/signals_blocked.h"

namespace ginnel::runtime {
namespace {

bool is_literal(const std::string& host_port) { return Endpoint::parse(host_port).has_value(); }

}  // namespace

struct HubResolver::Shared {
  struct Hub {
    std::size_t index = 0;
    std::vector<std::string> names;
  };
  std::vector<Hub> hubs;  // immutable
  std::mutex mutex;
  std::condition_variable changed;
  // The mutex guards the members below.
  io::EventLoop* loop = nullptr;  // null once the owner is destroyed
  Callback on_resolved;
  bool urgent = true;
  bool forced = false;
  Nanoseconds backoff{};

  Nanoseconds interval() const { return std::max(urgent ? kUrgentInterval : kInterval, backoff); }
};

HubResolver::HubResolver(io::EventLoop& loop, std::vector<std::vector<std::string>> hubs, Mode mode,
                         Callback on_resolved) {
  auto shared = std::make_shared<Shared>();
  for (std::size_t i = 0; i < hubs.size(); ++i) {
    if (!std::ranges::all_of(hubs[i], is_literal)) shared->hubs.push_back({i, std::move(hubs[i])});
  }
  if (shared->hubs.empty()) return;
  shared->loop = &loop;
  shared->on_resolved = std::move(on_resolved);
  shared_ = shared;
  if (mode == Mode::kInline) {
    alarm_ = loop.add_alarm([this] { resolve_inline(); });
    loop.set(*alarm_, io::now());
    return;
  }
  io::thread_without_signals([shared] { run(shared); }).detach();
}

HubResolver::~HubResolver() {
  if (!shared_) return;
  if (alarm_) shared_->loop->remove(*alarm_);
  const std::lock_guard lock(shared_->mutex);
  shared_->loop = nullptr;
  shared_->changed.notify_all();
}

void HubResolver::set_urgent(bool urgent) {
  if (!shared_) return;
  const std::lock_guard lock(shared_->mutex);
  if (std::exchange(shared_->urgent, urgent) == urgent) return;
  if (alarm_ && urgent) shared_->loop->set(*alarm_, io::now() + kUrgentInterval);
  shared_->changed.notify_all();
}

void HubResolver::set_backoff(Nanoseconds backoff) {
  if (!shared_) return;
  const std::lock_guard lock(shared_->mutex);
  if (std::exchange(shared_->backoff, backoff) <= backoff) return;
  if (alarm_) shared_->loop->set(*alarm_, io::now() + shared_->interval());
  shared_->changed.notify_all();
}

void HubResolver::resolve_inline() {
  resolve_all(shared_);
  shared_->loop->set(*alarm_, io::now() + shared_->interval());
}

void HubResolver::resolve_now() {
  if (!shared_) return;
  const std::lock_guard lock(shared_->mutex);
  if (alarm_) shared_->loop->set(*alarm_, io::now());
  shared_->forced = true;
  shared_->changed.notify_all();
}

void HubResolver::run(const std::shared_ptr<Shared>& shared) {
  for (;;) {
    resolve_all(shared);
    std::unique_lock lock(shared->mutex);
    const auto start = std::chrono::steady_clock::now();
    // Becoming urgent shortens the current wait, but not below kUrgentInterval.
    const auto is_due = [&] {
      const auto waited = std::chrono::steady_clock::now() - start;
      return !shared->loop || shared->forced || waited >= shared->interval();
    };
    while (!is_due()) {
      shared->changed.wait_until(lock, start + shared->interval());
    }
    shared->forced = false;
    if (!shared->loop) return;
  }
}

void HubResolver::resolve_all(const std::shared_ptr<Shared>& shared) {
  for (const Shared::Hub& hub : shared->hubs) {
    std::vector<Endpoint> endpoints;
    for (const std::string& text : hub.names) {
      const auto resolved = io::resolve(text);
      endpoints.insert(endpoints.end(), resolved.begin(), resolved.end());
    }
    const std::lock_guard lock(shared->mutex);
    if (!shared->loop) return;
    const auto deliver = [weak = std::weak_ptr(shared), index = hub.index, endpoints] {
      // This runs on the loop's thread, and only that thread destroys the owner.
      const auto alive = weak.lock();
      if (alive && alive->loop) alive->on_resolved(index, endpoints);
    };
    shared->loop->post(deliver);
  }
}

}  // namespace ginnel::runtime

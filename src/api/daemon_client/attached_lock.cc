#include "api/daemon_client/attached_lock.h"

#include "api/daemon_client/attached_node.h"
#include "api/daemon_client/documents.h"
#include "io/clock.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {

using nlohmann::json;

void AttachedLock::begin(Result<OpenQuery, Error> query) {
  alarm_ = loop_.events->add_alarm([self = shared_from_this()] { self->end(self->late_); });
  if (query) query_ = std::move(*query);
  const bool watched =
      query_ && loop_.events->watch(query_->fd(), {.read = true},
                                    [self = shared_from_this()](io::Ready) { self->receive(); });
  if (watched) return;
  late_ = query ? Error{Errc::kInternal, "no descriptor is left", ""} : query.error();
  loop_.events->set(alarm_, io::now());
}

void AttachedLock::receive() {
  const auto self = shared_from_this();
  query_->receive();
  while (query_) {
    const auto text = query_->next();
    if (!text) break;
    const auto line = json::parse(*text, nullptr, false);
    if (line.is_object()) take(line);
  }
  if (query_ && query_->error()) end(*query_->error());
}

void AttachedLock::take(const json& line) {
  if (text_at(line, "state") != "held") return end(control_api::error_of(child(line, "error")));
  loop_.events->set(alarm_, Instant{line.value("until", std::int64_t{0})});
  if (std::exchange(is_granted_, true)) return;
  const auto lock = line.value("lock", std::uint64_t{0});
  const auto held = std::make_shared<api::HeldLock>(line.value("fence", std::uint64_t{0}),
                                                    [release = release_, lock] { release(lock); });
  held_ = held;
  const api::LockDone done = std::exchange(wish_.done, nullptr);
  loop_.handle([&] { done(Lock(held)); });
}

void AttachedLock::end(const Error& why) {
  const auto gone = std::exchange(gone_, nullptr);
  if (!gone) return;
  const auto self = shared_from_this();
  if (query_) loop_.events->unwatch(query_->fd());
  query_.reset();
  loop_.events->remove(alarm_);
  gone();
  if (!is_granted_) return loop_.handle([&] { wish_.done(Fail(why)); });
  const auto held = held_.lock();
  if (!held || !held->is_held()) return;  // the program has released it
  held->lose();
  if (wish_.on_lost) loop_.handle([&] { wish_.on_lost(why); });
}

void AttachedNode::lock(api::LockCall wish) {
  json body{{"name", wish.name}, {"wait", wish.deadline.has_value()}};
  if (wish.deadline) {
    body["timeout"] =
        seconds_of(std::min<Nanoseconds>(*wish.deadline, std::chrono::hours(24 * 365)));
  }
  const auto text = document_of(body);
  if (!text) return wish.done(Fail(not_text()));
  if (shared_->link->is_closed()) return wish.done(Fail(Link::closed()));
  if (!shared_->take_place(shared_->call_count, kCallsMax)) {
    return wish.done(Fail(Error{Errc::kWouldBlock, "64 calls are under way", ""}));
  }
  auto sent = OpenQuery::send(shared_->link->socket(), {"POST", "/v1/lock", *text});
  const std::uint64_t number = shared_->next_number++;
  auto release = [link = shared_->link,
                  weak = std::weak_ptr<GuestLoop>(shared_->loop)](std::uint64_t lock) {
    (void)link->call_beside({"POST", "/v1/unlock", json{{"lock", lock}}.dump()}, Link::kAnswerTime);
    // When this returns, `on_lost` is not running.
    if (const auto guest = weak.lock()) guest->run([](GuestLoop::Inner&) {});
  };
  shared_->loop->run([&](GuestLoop::Inner& loop) {
    const auto lock = std::make_shared<AttachedLock>(loop, std::move(wish), std::move(release),
                                                     [shared = shared_.get(), number] {
                                                       if (shared->locks.erase(number) != 0)
                                                         --shared->call_count;
                                                     });
    shared_->locks.emplace(number, lock);
    lock->begin(std::move(sent));
  });
}

}  // namespace ginnel::runtime

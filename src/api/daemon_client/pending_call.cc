#include "api/daemon_client/pending_call.h"

#include "io/clock.h"

namespace ginnel::runtime {

void PendingCall::begin(Result<OpenQuery, Error> query, Nanoseconds limit) {
  alarm_ =
      loop_.events->add_alarm([self = shared_from_this()] { self->settle(Fail(self->late_)); });
  if (query) {
    query_ = *std::move(query);
    const auto watched = loop_.events->watch(
        query_->fd(), {.read = true}, [self = shared_from_this()](io::Ready) { self->receive(); });
    if (watched) return loop_.events->set(alarm_, io::now() + limit);
    query_.reset();
    late_ = watched.error();
  } else {
    late_ = query.error();
  }
  loop_.events->set(alarm_, io::now());
}

void PendingCall::receive() {
  query_->receive();
  const auto text = query_->next();
  if (query_->error()) return settle(Fail(*query_->error()));
  if (!text) return;
  auto document = nlohmann::json::parse(*text, nullptr, false);
  if (document.is_object()) return settle(std::move(document));
  settle(Fail(Error{Errc::kInternal, "the daemon's answer cannot be read", "ginnel version"}));
}

void PendingCall::settle(Result<nlohmann::json, Error> answer) {
  const Answered done = std::exchange(done_, nullptr);
  if (!done) return;
  const auto self = shared_from_this();  // the loop releases its pointer
  if (query_) loop_.events->unwatch(query_->fd());
  query_.reset();
  loop_.events->remove(alarm_);
  loop_.handle([&] { done(std::move(answer)); });
}

}  // namespace ginnel::runtime

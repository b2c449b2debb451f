#include "api/daemon_client/event_feed.h"

#include "io/clock.h"

namespace ginnel::api {

void EventFeed::start(Result<AsyncRequest, Error> first) {
  alarm_ = loop_.events->add_alarm([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->handle_alarm();
  });
  watch_or_retry(std::move(first));
}

void EventFeed::cancel() {
  close_stream();
  loop_.events->remove(alarm_);
}

void EventFeed::watch_or_retry(Result<AsyncRequest, Error> stream) {
  if (stream) stream_ = std::make_shared<AsyncRequest>(*std::move(stream));
  if (stream_ && loop_.events->watch(stream_->fd(), {.read = true},
                                     [self = shared_from_this()](io::Ready) { self->receive(); })) {
    return loop_.events->set(alarm_, io::now());
  }
  stream_.reset();
  loop_.events->set(alarm_, io::now() + backoff_);
  backoff_ = std::min(backoff_ * 2, kBackoffMax);
}

void EventFeed::handle_alarm() {
  if (stream_) return receive();
  watch_or_retry(AsyncRequest::send(loop_.link->socket(), query_));
}

void EventFeed::receive() {
  const auto stream = stream_;
  stream->receive();
  while (stream_ == stream) {
    const auto line = stream->next();
    *missed_ += stream->take_missed();
    if (!line) break;
    const auto document = nlohmann::json::parse(*line, nullptr, false);
    loop_.invoke_handler([&] {
      if (document.is_object()) on_line_(document);
    });
  }
  if (stream_ != stream || !stream->error()) return;
  if (stream->has_started()) backoff_ = kBackoffInitial;
  close_stream();
  watch_or_retry(Fail(*stream->error()));
}

void EventFeed::close_stream() {
  if (!stream_) return;
  loop_.events->unwatch(stream_->fd());
  stream_.reset();
}

}  // namespace ginnel::api

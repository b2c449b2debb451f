#include "api/daemon_client/feed.h"

#include "io/clock.h"

namespace ginnel::runtime {

void Feed::begin(Result<OpenQuery, Error> first) {
  alarm_ = loop_.events->add_alarm([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->ring();
  });
  follow(std::move(first));
}

void Feed::end() {
  close_stream();
  loop_.events->remove(alarm_);
}

void Feed::follow(Result<OpenQuery, Error> stream) {
  if (stream) stream_ = std::make_shared<OpenQuery>(*std::move(stream));
  if (stream_ && loop_.events->watch(stream_->fd(), {.read = true},
                                     [self = shared_from_this()](io::Ready) { self->receive(); })) {
    return loop_.events->set(alarm_, io::now());
  }
  stream_.reset();
  loop_.events->set(alarm_, io::now() + wait_);
  wait_ = std::min(wait_ * 2, kAgainMax);
}

void Feed::ring() {
  if (stream_) return receive();
  follow(OpenQuery::send(loop_.link->socket(), query_));
}

// A handler may end its own subscription. Even then the daemon is told that the line was taken,
// after the handler has returned.
void Feed::receive() {
  const auto stream = stream_;
  stream->receive();
  while (stream_ == stream) {
    const auto line = stream->next();
    *missed_ += stream->take_missed();
    if (!line) break;
    const auto document = nlohmann::json::parse(*line, nullptr, false);
    loop_.handle([&] {
      if (document.is_object()) on_line_(document);
    });
    stream->taken();
  }
  if (stream_ != stream || !stream->error()) return;
  if (stream->has_begun()) wait_ = kAgainFirst;
  close_stream();
  follow(Fail(*stream->error()));
}

void Feed::close_stream() {
  if (!stream_) return;
  loop_.events->unwatch(stream_->fd());
  stream_.reset();
}

}  // namespace ginnel::runtime

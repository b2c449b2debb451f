// Keeps a streaming response from the daemon open for one subscription.
//
// If the daemon stops, reconnects indefinitely with exponential backoff. Runs on the I/O thread.
#pragma once
#include <ginnel/subscription.h>

#include <nlohmann/json.hpp>

#include "api/daemon_client/async_request.h"
#include "api/daemon_client/client_loop.h"

namespace ginnel::api {

class EventFeed : public std::enable_shared_from_this<EventFeed> {
 public:
  using OnLine = std::function<void(const nlohmann::json& line)>;
  static constexpr Nanoseconds kBackoffInitial = 100ms;
  static constexpr Nanoseconds kBackoffMax = 5s;

  EventFeed(ClientLoop::Inner& loop, local_api::HttpRequest query, OnLine on_line)
      : loop_(loop), query_(std::move(query)), on_line_(std::move(on_line)) {}

  // `first` is the result of the initial connection attempt.
  void start(Result<AsyncRequest, Error> first);
  // Number of lines the daemon dropped because this client fell behind.
  std::shared_ptr<const Subscription::Count> missed() const { return missed_; }
  // Stops all further handler calls. Call once; may be called from the handler.
  void cancel();

 private:
  void watch_or_retry(Result<AsyncRequest, Error> stream);
  void handle_alarm();
  void receive();
  void close_stream();

  ClientLoop::Inner& loop_;
  const local_api::HttpRequest query_;
  const OnLine on_line_;
  const std::shared_ptr<Subscription::Count> missed_ = std::make_shared<Subscription::Count>(0);
  std::shared_ptr<AsyncRequest> stream_;
  io::Alarm alarm_;  // drains buffered lines if connected, otherwise reconnects
  Nanoseconds backoff_ = kBackoffInitial;
};

}  // namespace ginnel::api

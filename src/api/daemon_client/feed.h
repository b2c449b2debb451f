// A subscription of an attached node. It keeps a stream of the daemon open until the program ends
// the subscription.
//
// When the daemon has stopped, the stream is opened again: after kAgainFirst at first, then after
// twice the time at each try, up to kAgainMax, without an end. Messages that had arrived on the old
// stream and that the program had not taken are lost to this program, as they are to `ginnel sub`.
// A sender that asked for an acknowledgement learns of the loss. Everything runs on the loop's
// thread.
#pragma once
#include <ginnel/subscription.h>

#include <nlohmann/json.hpp>

#include "api/daemon_client/guest_loop.h"
#include "api/daemon_client/open_query.h"

namespace ginnel::runtime {

class Feed : public std::enable_shared_from_this<Feed> {
 public:
  using OnLine = std::function<void(const nlohmann::json& line)>;  // called like a handler
  static constexpr Nanoseconds kAgainFirst = 100ms;
  static constexpr Nanoseconds kAgainMax = 5s;

  Feed(GuestLoop::Inner& loop, control_api::Query query, OnLine on_line)
      : loop_(loop), query_(std::move(query)), on_line_(std::move(on_line)) {}

  // Begins with the stream that was opened first, or with the error if there was no daemon.
  void begin(Result<OpenQuery, Error> first);
  // The number of lines that were left out because this program read too slowly
  // (Subscription::missed).
  std::shared_ptr<const Subscription::Count> missed() const { return missed_; }
  // No handler of this subscription is called after this. Call it once; its own handler may do so
  // too.
  void end();

 private:
  void follow(Result<OpenQuery, Error> stream);
  void ring();
  void receive();
  void close_stream();

  GuestLoop::Inner& loop_;
  const control_api::Query query_;
  const OnLine on_line_;
  const std::shared_ptr<Subscription::Count> missed_ = std::make_shared<Subscription::Count>(0);
  std::shared_ptr<OpenQuery> stream_;
  io::Alarm alarm_;  // with a stream: lines are waiting already; without one: time to open one
  Nanoseconds wait_ = kAgainFirst;
};

}  // namespace ginnel::runtime

// A call of an attached node that is under way: one request to the daemon, and one answer before a
// deadline. It lives on the loop's thread.
#pragma once
#include <nlohmann/json.hpp>

#include "api/daemon_client/guest_loop.h"
#include "api/daemon_client/open_query.h"

namespace ginnel::runtime {

class PendingCall : public std::enable_shared_from_this<PendingCall> {
 public:
  using Answered = std::function<void(Result<nlohmann::json, Error>)>;

  // Calls `done` once, like a handler.
  PendingCall(GuestLoop::Inner& loop, Answered done) : loop_(loop), done_(std::move(done)) {}

  // If the request could not be sent, `done` gets the error in the next round of the loop.
  void begin(Result<OpenQuery, Error> query, Nanoseconds limit);
  // Gives the answer to `done`. Only the first answer counts.
  void settle(Result<nlohmann::json, Error> answer);

 private:
  void receive();

  GuestLoop::Inner& loop_;
  Answered done_;  // empty: it was called already
  std::optional<OpenQuery> query_;
  Error late_{Errc::kTimeout, "the daemon gave no answer in time", "ginnel status"};
  io::Alarm alarm_;
};

}  // namespace ginnel::runtime

// Presents a received gossip query as a Request.
#pragma once
#include <ginnel/message.h>

#include <algorithm>

#include "api/broker/query_protocol.h"

namespace ginnel::api {

// A query cannot be withdrawn, so it ends only at its deadline.
class QueryCaller final : public Request::Caller {
 public:
  QueryCaller(Instant deadline, std::function<Instant()> now)
      : deadline_(deadline), now_(std::move(now)) {}

  Nanoseconds remaining() const override { return std::max(deadline_ - now_(), 0ns); }
  bool is_canceled() const override { return remaining() == 0ns; }
  bool wait_canceled(Nanoseconds) const override { return is_canceled(); }
  Subscription on_cancel(std::function<void()>) override { return {}; }

 private:
  const Instant deadline_;
  const std::function<Instant()> now_;
};

// Both functions may be called from any thread, for as long as a copy of the result exists.
inline Request make_query_request(const broker::IncomingQuery& query, std::function<Instant()> now,
                                  std::function<Result<void, Error>(broker::Respond)> respond) {
  const auto caller = std::make_shared<QueryCaller>(query.deadline, std::move(now));
  auto reply = [caller, respond = std::move(respond), ticket = query.ticket,
                limit = query.response_bytes_max](const std::optional<Error>& failure,
                                                  ConstBytes data,
                                                  const Headers& headers) -> Result<void, Error> {
    if (failure) return {};  // serf has no negative responses
    if (!headers.empty())
      return Fail(Error{Errc::kUsage, "the response to a query cannot have headers", ""});
    if (data.size() > limit)
      return Fail(
          Error{Errc::kTooLarge, "the response exceeds " + std::to_string(limit) + " bytes", ""});
    if (caller->is_canceled()) return Fail(Error{Errc::kTimeout, "the query has ended", ""});
    return respond({ticket, to_vector(data)});
  };
  return {Message::owning(query.from, query.from_name, query.name, query.data), std::move(reply),
          caller};
}

}  // namespace ginnel::api

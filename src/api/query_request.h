// Presents a received gossip query as a Request.
#pragma once
#include <ginnel/message.h>

#include <algorithm>

#include "api/broker/query_protocol.h"

namespace ginnel::api {

// Both functions may be called from any thread, for as long as a copy of the result exists.
inline Request make_query_request(const broker::IncomingQuery& query, std::function<Instant()> now,
                                  std::function<Result<void, Error>(broker::Respond)> respond) {
  const auto remaining = [deadline = query.deadline, now = std::move(now)] {
    return std::max(deadline - now(), Nanoseconds::zero());
  };
  auto reply = [remaining, respond = std::move(respond), ticket = query.ticket,
                limit = query.response_bytes_max](const std::optional<Error>& failure,
                                                  ConstBytes data) -> Result<void, Error> {
    if (failure) return {};  // serf has no negative responses
    if (data.size() > limit)
      return Fail(
          Error{Errc::kTooLarge, "the response exceeds " + std::to_string(limit) + " bytes", ""});
    if (remaining() == 0ns) return Fail(Error{Errc::kTimeout, "the query has ended", ""});
    return respond({ticket, to_vector(data)});
  };
  return {Message::owning(query.from, query.from_name, query.name, query.data), std::move(reply),
          remaining};
}

}  // namespace ginnel::api

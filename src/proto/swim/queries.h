// Queries as applications see them (ginnel/query.h), for the daemon, Node and Memberlist.
#pragma once
#include <ginnel/error.h>
#include <ginnel/query.h>

#include "proto/swim/agent.h"

namespace ginnel::swim {

// Errors: kWrongApp, kUsage, kTooLarge, kWouldBlock.
Result<serf::QueryNumber, Error> start_query(Agent& agent, Instant now, std::string_view name,
                                             ConstBytes data, const serf::QueryOptions& options);

// Returns null for other events.
const serf::QueryReceived* received_query(const AgentEvent& event);

// Gathers the results of an agent's queries. Not thread-safe.
class QueryCollector {
 public:
  using Done = std::function<void(QueryResult)>;

  // On success, handle() eventually calls `done`. Errors: those of start_query().
  Result<void, Error> start(Agent& agent, Instant now, std::string_view name, ConstBytes data,
                            const ginnel::QueryOptions& options, Done done);
  void handle(const AgentEvent& event);

 private:
  struct Pending {
    Done done;
    QueryResult result;
  };
  std::map<serf::QueryNumber, Pending> pending_;  // bounded by Serf::kQueriesMax
};

}  // namespace ginnel::swim

#include "proto/swim/queries.h"

#include "proto/swim/serf/pattern.h"

namespace ginnel::swim {
namespace {

// Members silently ignore a query with invalid filters, so reject it before it is sent.
Result<void, Error> validate_tag_filters(const std::string& context,
                                         const serf::QueryOptions& options) {
  std::vector<ByteVector> filters;
  for (const auto& [tag, pattern] : options.tags) filters.push_back(serf::tag_filter(tag, pattern));
  if (!serf::within_filter_limits(std::vector<ConstBytes>(filters.begin(), filters.end()))) {
    return Fail(Error{Errc::kTooLarge, context + ": tag filters exceed the limits",
                      "use at most " + std::to_string(serf::kTagFiltersMax) +
                          " filters, with a total of " + std::to_string(serf::kTagFilterBytesMax) +
                          " bytes, " + std::to_string(serf::kUnicodeClassesMax) +
                          " Unicode classes and " + std::to_string(serf::kRepeatsMax) +
                          " counted repetitions"});
  }
  for (const auto& [tag, pattern] : options.tags) {
    if (serf::Pattern::parse(pattern)) continue;
    return Fail(
        Error{Errc::kUsage, context + ": the pattern for tag " + tag + " is invalid or too large",
              "use RE2 syntax and at most " + std::to_string(serf::Pattern::kBytesMax) + " bytes"});
  }
  return {};
}

}  // namespace

Result<serf::QueryNumber, Error> start_query(Agent& agent, Instant now, std::string_view name,
                                             ConstBytes data, const serf::QueryOptions& options) {
  const std::string context = "query " + std::string(name);
  if (!uses_serf(agent.app()))
    return Fail(Error{Errc::kWrongApp, context + ": needs the app serf or ginnel", ""});
  if (auto valid = validate_tag_filters(context, options); !valid) return Fail(valid.error());
  const auto number = agent.query(now, name, data, options);
  if (number) return *number;
  if (number.error() == Drop::kTooLarge)
    return Fail(Error{Errc::kTooLarge, context + ": name, filters and payload exceed 1024 bytes",
                      "reduce the payload"});
  return Fail(Error{Errc::kWouldBlock, context + ": too many pending operations", "try again"});
}

const serf::QueryReceived* received_query(const AgentEvent& event) {
  return std::get_if<serf::QueryReceived>(std::get_if<serf::SerfEvent>(&event));
}

Result<void, Error> QueryCollector::start(Agent& agent, Instant now, std::string_view name,
                                          ConstBytes data, const ginnel::QueryOptions& options,
                                          Done done) {
  if (name.empty() || options.timeout <= 0ns)
    return Fail(Error{Errc::kUsage, "a query needs a name and a positive timeout", ""});
  const auto number = start_query(agent, now, name, data,
                                  {.timeout = options.timeout,
                                   .names = options.members,
                                   .tags = {options.tags.begin(), options.tags.end()},
                                   .responses_max = options.max_responses});
  if (!number) return Fail(number.error());
  pending_[*number] = {std::move(done), {}};
  return {};
}

void QueryCollector::handle(const AgentEvent& event) {
  const auto* inner = std::get_if<serf::SerfEvent>(&event);
  if (const auto* ack = std::get_if<serf::QueryAck>(inner)) {
    if (const auto it = pending_.find(ack->query); it != pending_.end())
      it->second.result.acks.push_back(ack->from);
  } else if (const auto* response = std::get_if<serf::QueryResponseReceived>(inner)) {
    if (const auto it = pending_.find(response->query); it != pending_.end())
      it->second.result.responses.push_back({response->from, response->payload});
  } else if (const auto* done = std::get_if<serf::QueryDone>(inner)) {
    if (const auto entry = pending_.extract(done->query))
      entry.mapped().done(std::move(entry.mapped().result));
  }
}

}  // namespace ginnel::swim

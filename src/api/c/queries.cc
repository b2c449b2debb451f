// C API: gossip queries, for nodes and standalone members.
#include <ginnel/memberlist_c.h>

#include "api/c/futures.h"

namespace ginnel::c {
namespace {

std::optional<QueryOptions> to_query_options(const ginnel_query_options* given) {
  const auto options = read_struct(given);
  if (!options) return std::nullopt;
  QueryOptions out{.members = to_strings(options->members),
                   .max_responses = options->max_responses};
  if (options->timeout_ms != 0) out.timeout = to_timeout(options->timeout_ms);
  const auto tags = to_tag_map(options->tags);
  if (!tags) return std::nullopt;
  out.tags = *tags;
  return out;
}

void present_responses(ResultView& view, const QueryResult& result) {
  constexpr std::size_t kSize = sizeof(ginnel_response);
  for (const std::string& from : result.acks)
    view.add(ginnel_response{kSize, from.c_str(), 1, nullptr, 0});
  for (const auto& [from, data] : result.responses)
    view.add(ginnel_response{kSize, from.c_str(), 0, data.data(), data.size()});
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_gossip_query(ginnel_node* node, const char* name, const void* data,
                                   size_t size, const ginnel_query_options* options) {
  return start_future(
      node && name,
      [&] {
        return node->node.gossip().query(name, to_span(data, size),
                                         to_query_options(options).value());
      },
      present_responses);
}

ginnel_subscription* ginnel_gossip_on_query(ginnel_node* node, const char* name,
                                            ginnel_request_fn handler, void* user,
                                            ginnel_error* error) {
  return subscribe(node && name && handler, error, [&] {
    return node->node.gossip().on_query(name, to_request_handler(handler, user));
  });
}

ginnel_future* ginnel_memberlist_query(ginnel_memberlist* list, const char* name, const void* data,
                                       size_t size, const ginnel_query_options* options) {
  const auto run = [&] {
    return list->list.query(name, to_span(data, size), to_query_options(options).value());
  };
  return start_future(list && name, run, present_responses);
}

ginnel_subscription* ginnel_memberlist_on_query(ginnel_memberlist* list, const char* name,
                                                ginnel_request_fn handler, void* user,
                                                ginnel_error* error) {
  return subscribe(list && name && handler, error,
                   [&] { return list->list.on_query(name, to_request_handler(handler, user)); });
}

}  // extern "C"

// C API: gossip queries, for nodes and standalone members.
#include <ginnel/memberlist_c.h>

#include "api/c/handles.h"

namespace ginnel::c {
namespace {

std::optional<QueryOptions> to_query_options(const ginnel_query_options* given) {
  ginnel_query_options options{};
  if (given && !copy_versioned_struct(given, sizeof options, options)) return std::nullopt;
  QueryOptions out{.members = to_strings(options.members), .max_responses = options.max_responses};
  if (options.timeout_ms != 0) out.timeout = to_timeout(options.timeout_ms);
  for (const char* const* tag = options.tags; tag && tag[0]; tag += 2) {
    if (!tag[1]) return std::nullopt;
    out.tags[tag[0]] = tag[1];
  }
  return out;
}

int run_query(bool args_valid, const ginnel_query_options* given, ginnel_response_fn callback,
              void* user, ginnel_error* error, const auto& query) {
  return catch_exceptions(error, [&]() -> int {
    const auto options = to_query_options(given);
    if (!args_valid || !callback || !options)
      return usage_error(error, "a required argument is NULL or invalid");
    const Result<QueryResult, Error> result = query(*options);
    if (!result) return set_error(error, result.error());
    for (const std::string& from : result->acks) callback(user, from.c_str(), 1, nullptr, 0);
    for (const auto& [from, data] : result->responses)
      callback(user, from.c_str(), 0, data.data(), data.size());
    return GINNEL_OK;
  });
}

auto to_query_handler(ginnel_request_fn handler, void* user) {
  return [handler, user](const Request& query) {
    handler(user, MessageView(query).get(), new ginnel_request{query});
  };
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

int ginnel_query(ginnel_node* node, const char* name, const void* data, size_t size,
                 const ginnel_query_options* options, ginnel_response_fn callback, void* user,
                 ginnel_error* error) {
  return run_query(node && name, options, callback, user, error,
                   [&](const ginnel::QueryOptions& converted) {
                     return node->node.query(name, to_span(data, size), converted).get();
                   });
}

ginnel_subscription* ginnel_on_query(ginnel_node* node, const char* name, ginnel_request_fn handler,
                                     void* user, ginnel_error* error) {
  return subscribe(node && name && handler, error,
                   [&] { return node->node.on_query(name, to_query_handler(handler, user)); });
}

int ginnel_memberlist_query(ginnel_memberlist* list, const char* name, const void* data,
                            size_t size, const ginnel_query_options* options,
                            ginnel_response_fn callback, void* user, ginnel_error* error) {
  return run_query(list && name, options, callback, user, error,
                   [&](const ginnel::QueryOptions& converted) {
                     return list->list.query(name, to_span(data, size), converted);
                   });
}

ginnel_subscription* ginnel_memberlist_on_query(ginnel_memberlist* list, const char* name,
                                                ginnel_request_fn handler, void* user,
                                                ginnel_error* error) {
  return subscribe(list && name && handler, error,
                   [&] { return list->list.on_query(name, to_query_handler(handler, user)); });
}

}  // extern "C"

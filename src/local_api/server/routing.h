// Dispatches requests through a table. A route is any struct with a `method` and a `path`. A path
// that ends with a slash takes the rest of the target as its argument.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <span>
#include <tuple>

#include "local_api/doc/codec.h"
#include "local_api/http/page.h"
#include "local_api/server/message.h"

namespace ginnel::local_api {

// A request that has matched a route. Valid until the handler returns.
struct RoutedRequest {
  const Request& request;
  const Responder& responder;
  std::string argument;        // percent-decoded
  const nlohmann::json& body;  // always an object
  doc::UnknownKeys unknown_keys;
};

constexpr bool path_matches(std::string_view path, std::string_view target) {
  return path.ends_with('/') ? target.starts_with(path) : target == path;
}

// Whether no request matches two routes, so that their order is irrelevant.
template <class Routes>
consteval bool are_disjoint(const Routes& routes) {
  for (const auto& a : routes) {
    for (const auto& b : routes) {
      if (&a != &b && a.method == b.method && path_matches(a.path, b.path)) return false;
    }
  }
  return true;
}

// "POST /v1/ping", shortened and escaped for a message.
std::string request_line(const Request& request);

// If no route matches, responds with `unsupported` and returns null. The status is 405 if only the
// method is wrong, and otherwise 404.
template <class Route>
const Route* find_route(std::span<const Route> routes, const Request& request,
                        const Responder& responder, Error unsupported) {
  int status = 404;
  for (const Route& route : routes) {
    if (!path_matches(route.path, path_of(request.target))) continue;
    if (route.method == request.method) return &route;
    status = 405;
    unsupported.hint = "use " + std::string(route.method);
  }
  responder.respond(status, error_document(unsupported));
  return nullptr;
}

// Parses a request that matches `path`, and calls `handler`. Responds with kUsage if the body is
// not an object, or if the handler finds that a value has the wrong type.
void parse_and_handle(std::string_view path, const Request& request, const Responder& responder,
                      const std::function<void(const RoutedRequest&)>& handler);

// Calls a member function with as much of the request as it takes.
template <class Api>
void call_handler(Api& api, void (Api::*handler)(const RoutedRequest&), const RoutedRequest& call) {
  (api.*handler)(call);
}

template <class Api>
void call_handler(Api& api, void (Api::*handler)(const Responder&), const RoutedRequest& call) {
  const auto request = doc::decode_request<doc::Object>(call.body, call.unknown_keys);
  if (!request) return call.responder.fail(request.error());
  (api.*handler)(call.responder);
}

template <class Api>
void call_handler(Api& api, void (Api::*handler)(const nlohmann::json&, const Responder&),
                  const RoutedRequest& call) {
  (api.*handler)(call.body, call.responder);
}

template <class Api>
void call_handler(Api& api, void (Api::*handler)(const Page&, const Responder&),
                  const RoutedRequest& call) {
  const auto page = Page::parse(call.request.target);
  if (!page) return call.responder.fail(page.error());
  (api.*handler)(*page, call.responder);
}

template <class Api, class Document>
void call_handler(Api& api, void (Api::*handler)(const Document&, const Responder&),
                  const RoutedRequest& call) {
  const auto request = doc::decode_request<Document>(call.body, call.unknown_keys);
  if (!request) return call.responder.fail(request.error());
  (api.*handler)(*request, call.responder);
}

// Calls `handler` on the one of `apis` that it is a member of.
template <class Api, class Function, class... Apis>
void call_member(Function Api::* handler, const RoutedRequest& call, Apis&... apis) {
  call_handler(std::get<Api&>(std::tie(apis...)), handler, call);
}

}  // namespace ginnel::local_api

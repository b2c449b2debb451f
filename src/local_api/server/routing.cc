#include "local_api/server/routing.h"

#include <nlohmann/json.hpp>

#include "base/printable.h"
#include "local_api/http/percent_encoding.h"

namespace ginnel::local_api {

std::string request_line(const Request& request) {
  constexpr std::size_t kLineBytesMax = 96;
  return printable((request.method + " " + request.target).substr(0, kLineBytesMax));
}

void parse_and_handle(std::string_view path, const Request& request, const Responder& responder,
                      const std::function<void(const RoutedRequest&)>& handler) {
  using nlohmann::json;
  const json body =
      request.body.empty() ? json::object() : json::parse(request.body, nullptr, false);
  if (!body.is_object()) return responder.fail(malformed_request_error());
  constexpr std::array kReadingPosts = {
      "/v1/enroll/devices", "/v1/events",        "/v1/master/watch",  "/v1/metadata/get",
      "/v1/metadata/ls",    "/v1/metadata/read", "/v1/metadata/sync", "/v1/metadata/watch",
      "/v1/ping",           "/v1/policy/diff",   "/v1/policy/test",   "/v1/wait"};
  const bool only_reads = request.method == "GET" || std::ranges::contains(kReadingPosts, path);
  try {
    handler({.request = request,
             .responder = responder,
             .argument = percent_decoded(path_of(request.target).substr(path.size())),
             .body = body,
             .unknown_keys = only_reads ? doc::UnknownKeys::kIgnored : doc::UnknownKeys::kRefused});
  } catch (const json::exception&) {
    responder.fail(malformed_request_error());
  }
}

}  // namespace ginnel::local_api

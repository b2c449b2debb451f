#include "api/daemon_client/link.h"

namespace ginnel::runtime {

using nlohmann::json;

Result<json, Error> Link::call(const control_api::Query& query) {
  if (is_closed()) return Fail(closed());
  const std::lock_guard lock(calls_);
  return call_beside(query, kAnswerTime);
}

Result<json, Error> Link::call_beside(const control_api::Query& query, Nanoseconds limit) const {
  if (is_closed()) return Fail(closed());
  auto client = control_api::Client::connect(socket_);
  if (!client) return Fail(client.error());
  client->set_timeout(limit);
  const auto text = client->call(query);
  if (!text) return Fail(text.error());
  json document = json::parse(*text, nullptr, false);
  if (document.is_object()) return document;
  return Fail(Error{Errc::kInternal, "the daemon's answer cannot be read", "ginnel version"});
}

}  // namespace ginnel::runtime

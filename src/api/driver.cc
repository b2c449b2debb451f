#include "api/driver.h"

namespace ginnel::api {

AdminResult Driver::administer(const AdminRequest& request) {
  Result<Id, Error> done = Fail(node_closed_error());
  with_core([&](node::Node& core, Instant now) {
    if (const auto* revoke = std::get_if<AdminRequest::Revoke>(&request.action)) {
      done = core.admin().revoke(now, revoke->peer);
    } else if (const auto* tag = std::get_if<AdminRequest::Tag>(&request.action)) {
      done = core.admin().tag(now, tag->peer, tag->set, tag->del);
    } else if (const auto* rename = std::get_if<AdminRequest::Rename>(&request.action)) {
      done = core.admin().rename(now, rename->peer, std::string(rename->name));
    } else {
      done = Fail(Error{Errc::kUsage, "a simulated node can only revoke, tag and rename", ""});
    }
  });
  return done ? AdminResult(std::string()) : Fail(done.error());
}

}  // namespace ginnel::api

#include "api/driver.h"

#include "node/admin/administration.h"
#include "node/node.h"

namespace ginnel::api {

void Driver::administer(const AdminRequest& request, const AdminDone& done) {
  Result<Id, Error> out = Fail(node_closed_error());
  with_core([&](node::Node& core, Instant now) {
    if (const auto* revoke = std::get_if<AdminRequest::Revoke>(&request.action)) {
      out = core.admin().revoke(now, revoke->peer);
    } else if (const auto* tag = std::get_if<AdminRequest::Tag>(&request.action)) {
      out = core.admin().tag(now, tag->peer, tag->set, tag->del);
    } else if (const auto* rename = std::get_if<AdminRequest::Rename>(&request.action)) {
      out = core.admin().rename(now, rename->peer, rename->name);
    } else {
      out = Fail(Error{Errc::kUsage, "a simulated node can only revoke, tag and rename", ""});
    }
  });
  if (!out) return done(Fail(out.error()));
  done(std::string());
}

}  // namespace ginnel::api

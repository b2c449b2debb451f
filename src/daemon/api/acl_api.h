// Local API endpoints for ACLs and for changing a node's ACL tags or name. Event loop thread only.
#pragma once
#include <nlohmann/json.hpp>

#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class AclApi {
 public:
  explicit AclApi(Daemon& daemon);

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  // Recent ACL denials between this node and `peer`, for `ginnel why`.
  nlohmann::json recent_denials(std::string_view peer) const;

 private:
  using json = nlohmann::json;
  using ApiResult = Result<json, Error>;

  json show() const;
  json warnings() const;
  ApiResult set(const json& body);
  ApiResult confirm();
  ApiResult test(const json& body) const;
  ApiResult tag(const json& body);
  ApiResult rename(const nlohmann::json& body);
  ApiResult override_result(const Result<Id, Error>& id) const;

  Daemon& daemon_;
  node::Node& node_;
};

}  // namespace ginnel::daemon

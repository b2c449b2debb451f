// Local API endpoints for the policy. Event loop thread only.
#pragma once
#include <nlohmann/json.hpp>

#include "node/node.h"
#include "runtime/api_server/message.h"
#include "runtime/doc/paths.h"

namespace ginnel::daemon {

class Daemon;

class PolicyApi {
 public:
  explicit PolicyApi(Daemon& daemon);

  void show(const local_api::Responder& responder);
  void diff(const nlohmann::json& body, const local_api::Responder& responder);
  void test(const nlohmann::json& body, const local_api::Responder& responder);
  void apply(const nlohmann::json& body, const local_api::Responder& responder);
  void confirm(const nlohmann::json& body, const local_api::Responder& responder);
  void rollback(const nlohmann::json& body, const local_api::Responder& responder);
  // Recent ACL denials between this node and `peer`, for `ginnel why`.
  std::vector<doc::Denial> recent_denials(std::string_view peer) const;
  // Explains why `peer`, a name, Id or address, is gone if it has passed its end date.
  std::optional<Error> ended_access(std::string_view peer) const;

 private:
  using json = nlohmann::json;
  using ApiResult = Result<json, Error>;

  std::function<void(const ApiResult&)> respond_with_dns_state(
      const local_api::Responder& responder) const;
  json with_dns_state(json policy) const;
  json with_proposed_dns(json diff, const json& body) const;
  ApiResult evaluate(const json& body) const;

  Daemon& daemon_;
  node::Node& node_;
};

}  // namespace ginnel::daemon

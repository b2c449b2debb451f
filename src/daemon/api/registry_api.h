// Local API endpoints for a hub's registry: tokens, enrolled nodes and revocation. Event loop
// thread only.
#pragma once
#include <ginnel/result.h>

#include <nlohmann/json.hpp>

#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class RegistryApi {
 public:
  explicit RegistryApi(Daemon& daemon) : daemon_(daemon) {}

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);

 private:
  using json = nlohmann::json;
  using ApiResult = Result<json, Error>;

  ApiResult nodes() const;
  ApiResult keep(const json& body);
  ApiResult remove(const json& body);
  ApiResult readmit(const json& body);
  ApiResult invite(const json& body);
  ApiResult invites() const;
  ApiResult cancel(const json& body);
  ApiResult revoke(const json& body);
  ApiResult revoke_at_hub(const std::string& peer, bool lift);
  ApiResult import_network_key();
  json node_json(const Id& id, const node::MemberEntry& entry) const;
  json redeemable_token_json(const node::MemberEntry& entry) const;
  json hub_name(const wire::HubTag& hub) const;

  Daemon& daemon_;
};

}  // namespace ginnel::daemon

// Answers requests about what a hub has issued: its tokens, the nodes that it accepted, and how to
// revoke them. runtime/control/README.md describes the paths and bodies.
//
// It lives on the loop's thread.
#pragma once
#include <ginnel/result.h>

#include <nlohmann/json.hpp>

#include "daemon/control_server/message.h"
#include "node/node.h"

namespace ginnel::runtime {

class Daemon;

class RegisterApi {
 public:
  explicit RegisterApi(Daemon& daemon) : daemon_(daemon) {}

  // False: the request has another path.
  bool answer(const control_api::Request& request, const nlohmann::json& body,
              const control_api::Responder& responder);

 private:
  using json = nlohmann::json;
  using Answer = Result<json, Error>;

  Answer nodes() const;
  Answer keep(const json& body);
  Answer invite(const json& body);
  Answer invites() const;
  Answer cancel(const json& body);
  Answer revoke(const json& body);
  Answer take_network_key();
  json node_json(const Id& id, const node::IssuedRow& row) const;
  json open_token_of(const node::IssuedRow& row) const;
  json name_of_hub(const control::HubTag& hub) const;

  Daemon& daemon_;
};

}  // namespace ginnel::runtime

// Answers requests about access rules, and those that give a node other tags or another name.
// runtime/control/README.md describes the paths and bodies.
//
// It lives on the loop's thread.
#pragma once
#include <nlohmann/json.hpp>

#include "daemon/control_server/message.h"
#include "node/node.h"

namespace ginnel::runtime {

class AccessApi {
 public:
  explicit AccessApi(node::Node& node) : node_(node) {}

  // False: the request has another path.
  bool answer(const control_api::Request& request, const nlohmann::json& body,
              const control_api::Responder& responder);
  // For `why`: what was refused lately between this node and the peer with this name.
  nlohmann::json refusals(std::string_view peer) const;

 private:
  using json = nlohmann::json;
  using Answer = Result<json, Error>;

  json show() const;
  json warnings() const;
  Answer set(const json& body);
  Answer confirm();
  Answer test(const json& body) const;
  Answer tag(const json& body);
  Answer rename(const nlohmann::json& body);
  Answer amended(const Result<Id, Error>& id) const;

  node::Node& node_;
};

}  // namespace ginnel::runtime

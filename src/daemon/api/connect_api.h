// POST /v1/connect: turns the caller's connection into a TCP connection through the tunnel.
#pragma once
#include <nlohmann/json_fwd.hpp>

#include "daemon/gateway/gateway.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class ConnectApi {
 public:
  explicit ConnectApi(gateway::Gateway& gateway) : gateway_(gateway) {}

  void connect(const nlohmann::json& body, const local_api::Responder& responder);

 private:
  gateway::Gateway& gateway_;
};

}  // namespace ginnel::daemon

// POST /v1/connect: turns the caller's connection into a TCP connection through the tunnel.
#pragma once

#include "daemon/gateway/gateway.h"
#include "runtime/api_server/message.h"
#include "runtime/doc/calls.h"

namespace ginnel::daemon {

class ConnectApi {
 public:
  explicit ConnectApi(gateway::Gateway& gateway) : gateway_(gateway) {}

  void connect(const doc::ConnectRequest& request, const local_api::Responder& responder);

 private:
  gateway::Gateway& gateway_;
};

}  // namespace ginnel::daemon

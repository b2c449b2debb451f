// Local API endpoints for the network's DNS settings. Event loop thread only.
#pragma once
#include <nlohmann/json.hpp>

#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class DnsApi {
 public:
  explicit DnsApi(Daemon& daemon) : daemon_(daemon) {}

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);

 private:
  nlohmann::json show() const;
  std::vector<std::string> warnings() const;
  Result<nlohmann::json, Error> set(const nlohmann::json& body);

  Daemon& daemon_;
};

}  // namespace ginnel::daemon

// Handles `ginnel route ls|add|accept|rm`. Changes are written to ginnel.toml and applied by
// reloading. Event loop thread only.
#pragma once
#include <ginnel/id.h>

#include <nlohmann/json.hpp>

#include "runtime/api_server/message.h"
#include "runtime/config/config.h"

namespace ginnel::daemon {

class Daemon;

class RouteApi {
 public:
  explicit RouteApi(Daemon& daemon) : daemon_(daemon) {}

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  // [{"range","via","state","note"}]. `broken` is the result of RouteManager::broken().
  nlohmann::json routes_json(const std::map<Prefix, Error>& broken) const;
  // {"via","state","kill_switch"}, or null if no exit node is configured.
  nlohmann::json exit_json(const std::map<Prefix, Error>& broken) const;

  struct Explanation {
    nlohmann::json route;  // {"address","interface","tunneled","range","via","state","note"}
    std::optional<Id> router;
  };
  // Describes where packets for an address go. Returns nullopt if `target` is not an address
  // outside the overlay, or if the TUN device was deleted.
  std::optional<Explanation> explain(const std::string& target) const;

 private:
  using Routes = config::Config::Routes;
  using EditResult = Result<void, Error>;

  EditResult add(const nlohmann::json& body, Routes& routes) const;
  EditResult accept(const nlohmann::json& body, Routes& routes) const;
  EditResult remove(const nlohmann::json& body, Routes& routes) const;
  Result<std::string, Error> find_sole_router(const AcceptRule& rule) const;
  // Returns true if the configured routes changed.
  Result<bool, Error> change(const std::string& target, const nlohmann::json& body);
  EditResult store(const Routes& routes);

  Daemon& daemon_;
};

}  // namespace ginnel::daemon

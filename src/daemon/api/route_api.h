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

  void list(const local_api::Responder& responder);
  void add_route(const nlohmann::json& body, const local_api::Responder& responder);
  void accept_route(const nlohmann::json& body, const local_api::Responder& responder);
  void remove_route(const nlohmann::json& body, const local_api::Responder& responder);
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
  enum class Edit : std::uint8_t { kAdd, kAccept, kRemove };

  nlohmann::json listing() const;
  void respond(const Result<bool, Error>& changed, const local_api::Responder& responder) const;
  EditResult add(const nlohmann::json& body, Routes& routes) const;
  EditResult accept(const nlohmann::json& body, Routes& routes) const;
  EditResult remove(const nlohmann::json& body, Routes& routes) const;
  Result<std::string, Error> find_sole_router(const AcceptRule& rule) const;
  // Returns true if the configured routes changed.
  Result<bool, Error> change(Edit edit, const nlohmann::json& body);
  EditResult store(const Routes& routes);

  Daemon& daemon_;
};

}  // namespace ginnel::daemon

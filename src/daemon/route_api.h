// Answers `ginnel route ls`, `add`, `accept` and `rm`. A change goes into ginnel.toml, and takes
// effect by a reload.
//
// It lives on the loop's thread.
#pragma once
#include <nlohmann/json.hpp>

#include "daemon/control_server/message.h"
#include "runtime/config/config.h"

namespace ginnel::runtime {

class Daemon;

class RouteApi {
 public:
  explicit RouteApi(Daemon& daemon) : daemon_(daemon) {}

  // False: the request has another path.
  bool answer(const control_api::Request& request, const nlohmann::json& body,
              const control_api::Responder& responder);
  // [{"range","via","state","note"}]
  nlohmann::json rows() const;

 private:
  using Routes = config::Config::Routes;
  using Done = Result<void, Error>;

  Done add(const nlohmann::json& body, Routes& routes) const;
  Done accept(const nlohmann::json& body, Routes& routes) const;
  Done remove(const nlohmann::json& body, Routes& routes) const;
  Result<std::string, Error> only_router(const AcceptRule& rule) const;
  Done change(const std::string& target, const nlohmann::json& body);
  Done store(const Routes& routes);

  Daemon& daemon_;
};

}  // namespace ginnel::runtime

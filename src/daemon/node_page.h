// The page and the metrics of a daemon: it listens where `[http]` says, and gives page::Site the
// node's documents. A page that cannot be served never stops the node.
//
// It lives on the loop's thread.
#pragma once
#include "daemon/control_socket.h"
#include "daemon/documents.h"
#include "daemon/web_ui/roll_call.h"
#include "daemon/web_ui/site.h"
#include "runtime/engine/engine.h"

namespace ginnel::runtime {

class NodePage {
 public:
  NodePage(Engine& engine, ControlSocket& control, const TrafficRates& rates);
  ~NodePage();

  // Follows the configuration. If that has not changed, open pages stay connected.
  void configure();
  // Adds the URL, or why the configured address cannot be used.
  void describe(DaemonFacts& facts) const;

 private:
  page::Gate configured_gate() const;
  void listen();
  void listen_on_free_port();
  Result<void, Error> listen_at(const Endpoint& at);
  void answer(const control_api::Request& request, const control_api::Responder& responder);
  std::string document(const std::string& path);
  std::string call_roll();

  Engine& engine_;
  ControlSocket& control_;
  const TrafficRates& rates_;
  std::optional<Endpoint> wanted_;  // nullopt: any free port
  page::Gate gate_;
  std::optional<Endpoint> at_;  // nullopt: it does not listen
  std::optional<Error> trouble_;
  io::Alarm again_;
  page::RollCall roll_call_;
  page::Site site_;
};

}  // namespace ginnel::runtime

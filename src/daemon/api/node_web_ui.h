// Serves the daemon's web UI and metrics as configured in `[http]`. Failures never stop the node.
// Event loop thread only.
#pragma once
#include "daemon/api/control_socket.h"
#include "daemon/monitoring/drop_log.h"
#include "daemon/web_ui/liveness_probe.h"
#include "daemon/web_ui/metrics.h"
#include "daemon/web_ui/web_server.h"
#include "local_api/status/documents.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class NodeWebUi {
 public:
  NodeWebUi(runtime::Engine& engine, ControlSocket& control, const TrafficRates& rates,
            std::function<DropCounts()> drops);
  ~NodeWebUi();

  // Applies the current configuration. Browsers stay connected if it is unchanged.
  void configure();
  // Adds the URL, or the listen error, to `info`.
  void describe(DaemonInfo& info) const;
  // Contains the token, so it is for admins only. Errors: kUsage, or the listen error.
  Result<std::string, Error> admin_url() const;
  std::size_t drops() const { return server_.drops(); }

 private:
  web_ui::AccessPolicy configured_policy() const;
  void listen();
  void listen_on_free_port();
  Result<void, Error> listen_at(const Endpoint& endpoint);
  void handle_request(const local_api::Request& request, const local_api::Responder& responder);
  void list_nodes(const std::string& target, const local_api::Responder& responder);
  void serve_table(const std::string& target, const local_api::Responder& responder);
  std::string fetch_document(const std::string& path);
  std::vector<PeerInfo> probe_candidates() const;
  std::string probe_liveness();

  runtime::Engine& engine_;
  ControlSocket& control_;
  const TrafficRates& rates_;
  std::function<DropCounts()> drops_;
  std::optional<Endpoint> configured_endpoint_;  // unset for any free port
  web_ui::AccessPolicy policy_;
  std::optional<Endpoint> endpoint_;  // unset if not listening
  std::optional<Error> listen_error_;
  io::Alarm retry_alarm_;
  web_ui::LivenessProbe liveness_probe_;
  web_ui::ProblemSeries problem_series_;
  web_ui::WebServer server_;
};

}  // namespace ginnel::daemon

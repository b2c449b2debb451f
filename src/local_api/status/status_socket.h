// The read-only control socket of an embedded node, for `ginnel status`, `peers` and `hubs`.
//
// Event loop thread only. The server runs on its own thread and posts requests to the loop, which
// must not run again once this object is destroyed.
#pragma once
#include "local_api/server/server.h"
#include "local_api/status/recent_warnings.h"
#include "local_api/status/responses.h"
#include "runtime/engine/engine.h"

namespace ginnel {

class StatusSocket {
 public:
  // `engine` must be open and must outlive this object.
  explicit StatusSocket(runtime::Engine& engine);
  ~StatusSocket() { engine_.loop().remove(traffic_alarm_); }
  StatusSocket(const StatusSocket&) = delete;
  StatusSocket& operator=(const StatusSocket&) = delete;

  // Errors: kAlreadyRunning, kPermission, kFile.
  Result<void, Error> listen(const std::filesystem::path& path);
  void handle(const node::Event& event);

 private:
  void respond(const local_api::Request& request, const local_api::Responder& responder);
  void sample_traffic();

  runtime::Engine& engine_;
  const Instant started_;
  Instant next_health_report_;
  const io::Alarm traffic_alarm_;
  RecentWarnings warnings_;
  RegistryChecks registry_checks_;
  TrafficRates rates_;
  std::unique_ptr<local_api::Server> server_;
};

}  // namespace ginnel

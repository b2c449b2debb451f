#include "local_api/status/status_socket.h"

#include "io/clock.h"
#include "local_api/doc/calls.h"
#include "local_api/status/health.h"
#include "local_api/status/responses.h"
#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel {

StatusSocket::StatusSocket(runtime::Engine& engine)
    : engine_(engine),
      started_(io::now()),
      next_health_report_(started_ + kHealthInterval),
      traffic_alarm_(engine.loop().add_alarm([this] { sample_traffic(); })) {
  sample_traffic();
}

Result<void, Error> StatusSocket::listen(const std::filesystem::path& path) {
  auto server = local_api::Server::listen(
      path, [this](const local_api::Request& request, const local_api::Responder& responder) {
        engine_.loop().post([this, request, responder] { respond(request, responder); });
      });
  if (!server) return Fail(server.error());
  server_ = *std::move(server);
  return {};
}

void StatusSocket::handle(const node::Event& event) {
  if (const auto* notice = std::get_if<node::Notice>(&event)) warnings_.add(io::now(), *notice);
}

void StatusSocket::respond(const local_api::Request& request,
                           const local_api::Responder& responder) {
  const std::string call = request.method + " " + std::string(local_api::path_of(request.target));
  const auto page = local_api::Page::parse(request.target);
  if (!page) return responder.fail(page.error());
  const node::Node& node = engine_.node();
  if (call == "GET /v1/kind") return responder.ok(doc::encode(doc::Kind{"node"}));
  if (call == "GET /v1/peers")
    return responder.ok(doc::encode(peers_response(node, rates_, *page)));
  if (call == "GET /v1/hubs") return responder.ok(doc::encode(hubs_response(node)));
  if (call == "GET /v1/status") {
    registry_checks_.update(node);
    const DaemonInfo info = engine_info(engine_, started_, warnings_, registry_checks_, rates_);
    return responder.ok(doc::encode(status_response(node, info, *page)));
  }
  responder.fail({Errc::kUsage,
                  "this node is embedded in an application and only reports its status",
                  "ginnel status, ginnel peers or ginnel hubs"});
}

void StatusSocket::sample_traffic() {
  const Instant now = io::now();
  const node::Node& node = engine_.node();
  rates_.sample(now, node.status().activity(now, rates_.select_peers(now, node.directory())));
  if (now >= next_health_report_) {
    next_health_report_ = now + kHealthInterval;
    registry_checks_.update(node, RegistryChecks::kReportDelay);
    report_health(engine_, engine_info(engine_, started_, warnings_, registry_checks_, rates_));
  }
  engine_.loop().set(traffic_alarm_, now + TrafficRates::kSampleInterval);
}

}  // namespace ginnel

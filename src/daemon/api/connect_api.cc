#include "daemon/api/connect_api.h"

namespace ginnel::daemon {
namespace {

std::string connect_response(const Result<void, Error>& outcome) {
  if (outcome)
    return "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n";
  const std::string body = local_api::error_document(outcome.error());
  return "HTTP/1.1 " + std::to_string(local_api::http_status(outcome.error().code)) +
         " \r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + body;
}

}  // namespace

void ConnectApi::connect(const doc::ConnectRequest& request,
                         const local_api::Responder& responder) {
  constexpr std::size_t kHostBytesMax = 255;
  if (request.host.empty() || request.host.size() > kHostBytesMax || request.port == 0)
    return responder.fail(local_api::malformed_request_error());
  const gateway::Target target{request.host, request.port};
  responder.upgrade([&tunnel = gateway_, target](io::Fd socket) {
    tunnel.connect(std::move(socket), target, connect_response);
  });
}

}  // namespace ginnel::daemon

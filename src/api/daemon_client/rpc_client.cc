#include "api/daemon_client/rpc_client.h"

namespace ginnel::api {

Result<std::string, Error> RpcClient::call(const local_api::HttpRequest& query) {
  if (is_closed()) return Fail(closed());
  const std::lock_guard lock(call_mutex_);
  return call_unordered(query, kResponseTimeout);
}

Result<std::string, Error> RpcClient::call_unordered(const local_api::HttpRequest& query,
                                                     Nanoseconds timeout) const {
  if (is_closed()) return Fail(closed());
  auto client = local_api::Client::connect(socket_);
  if (!client) return Fail(client.error());
  client->set_timeout(timeout);
  return client->call(query);
}

}  // namespace ginnel::api

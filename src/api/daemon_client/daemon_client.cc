#include "api/daemon_client/daemon_client.h"

#include "api/embedded/loop_executor.h"
#include "runtime/doc/status.h"
#include "runtime/local_api/client.h"

namespace ginnel::api {

Result<std::unique_ptr<DaemonClient>, Error> DaemonClient::attach(
    const std::filesystem::path& socket, Loop loop, Nanoseconds linger, Hints hints) {
  auto first = local_api::Client::connect(socket);
  if (!first) return Fail(first.error());
  first->set_timeout(RpcClient::kResponseTimeout);
  const auto status = doc::decode_response<doc::Status>(first->call({"GET", "/v1/status?limit=0"}));
  if (!status) return Fail(status.error());
  auto events = io::EventLoop::make();
  if (!events) return Fail(events.error());
  std::unique_ptr<DaemonClient> out(
      new DaemonClient(socket, *std::move(events), loop, linger, hints));
  if (const auto connected = out->client().query({}); !connected) return Fail(connected.error());
  out->id_ = status->self.id;
  out->name_ = status->self.name;
  out->network_ = status->network;
  return out;
}

DaemonClient::DaemonClient(const std::filesystem::path& socket,
                           std::unique_ptr<io::EventLoop> events, Loop loop, Nanoseconds linger,
                           Hints hints)
    : Backend(make_executor(*events, loop), linger), events_(std::move(events)) {
  events_->close_on_fork();
  if (hints == Hints::kCommands) executor()->keep_command_hints();
  executor()->start();
  executor()->call([&] {
    connection_.emplace(*events_, socket, client());
    rpc_.emplace(*events_, socket);
  });
}

void DaemonClient::call(const local_api::HttpRequest& request, ResultCallback<std::string> done,
                        const CancelToken& token, Nanoseconds timeout) {
  bool has_started = false;
  executor()->call([&] {
    has_started = rpc_.has_value();
    if (rpc_) rpc_->start(request, timeout, done, token);
  });
  if (!has_started) done(Fail(node_closed_error()));
}

Result<std::string, Error> DaemonClient::call_and_wait(const local_api::HttpRequest& request) {
  const auto response =
      client().await<Result<std::string, Error>>([&](auto done) { call(request, done, {}); });
  if (!response) return Fail(node_closed_error());
  return *response ? *response : Fail(executor()->explain(response->error()));
}

io::Fd DaemonClient::duplicate_connection() {
  io::Fd out;
  executor()->call([&] { out = io::duplicate(connection_->fd()); });
  return out;
}

void DaemonClient::disconnect(Nanoseconds linger) {
  // A write continues without its Future, so nobody else may be waiting for it.
  executor()->wait_until([this] { return rpc_->is_idle(); }, linger, Executor::Handlers::kHold);
  executor()->call([this] {
    connection_.reset();
    rpc_.reset();
  });
  executor()->post([this] { events_->stop(); });
  executor()->shutdown();
}

}  // namespace ginnel::api

#include "api/daemon_client/daemon_client.h"

#include "api/daemon_client/admin_codec.h"
#include "api/embedded/loop_executor.h"
#include "base/problems.h"
#include "local_api/http/client.h"

namespace ginnel::api {

Result<std::unique_ptr<DaemonClient>, Error> DaemonClient::attach(
    const std::filesystem::path& socket, Loop loop, Nanoseconds linger, Hints hints,
    const std::stop_token& stop) {
  // A caller that waits for the daemon should not start threads for each attempt.
  if (const auto probe = local_api::connect_to_daemon(socket, io::ConnectMode::kNonBlocking);
      !probe)
    return Fail(probe.error());
  auto events = io::EventLoop::make();
  if (!events) return Fail(events.error());
  std::unique_ptr<DaemonClient> out(
      new DaemonClient(socket, *std::move(events), loop, linger, hints));
  const auto answer = out->client().query(status_call({broker::StatusRequest::Kind::kSelf}), stop);
  auto self = answer ? broker::parse_call_data<PeerIdentity>(*answer) : Fail(answer.error());
  if (!self) return Fail(self.error());
  out->set_socket_directory(socket.parent_path().string());
  out->set_self(*std::move(self));
  return out;
}

DaemonClient::DaemonClient(const std::filesystem::path& socket,
                           std::unique_ptr<io::EventLoop> events, Loop loop, Nanoseconds linger,
                           Hints hints)
    : Backend(make_executor(*events, loop), linger), events_(std::move(events)) {
  events_->close_on_fork();
  if (hints == Hints::kCommands) executor()->set_wording(command_hint);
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

void DaemonClient::administer(const AdminRequest& request, AdminDone done,
                              const CancelToken& token) {
  const auto send = [this, token](const AdminCall& step, const AdminDone& answered) {
    call({step.method, step.path, step.body}, answered, token, RpcClient::kAdminTimeout);
  };
  run_admin_request(request, send, done);
}

io::Fd DaemonClient::duplicate_connection() {
  io::Fd out;
  executor()->call([&] { out = io::duplicate(connection_->fd()); });
  return out;
}

void DaemonClient::disconnect(const Linger& linger) {
  // A write continues without its Future, so nobody else may be waiting for it.
  linger.wait([this] { return rpc_->is_idle(); }, linger.remaining(), Executor::Handlers::kHold);
  executor()->call([this] {
    connection_.reset();
    rpc_.reset();
  });
  executor()->post([this] { events_->stop(); });
  executor()->shutdown();
}

}  // namespace ginnel::api

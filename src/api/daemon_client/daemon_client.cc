#include "api/daemon_client/daemon_client.h"

#include "api/embedded/loop_executor.h"
#include "runtime/doc/status.h"

namespace ginnel::api {

Result<std::unique_ptr<DaemonClient>, Error> DaemonClient::attach(
    const std::filesystem::path& socket, Loop loop, Nanoseconds linger) {
  const auto status =
      doc::decode_response<doc::Status>(RpcClient(socket).call({"GET", "/v1/status?limit=0"}));
  if (!status) return Fail(status.error());
  auto events = io::EventLoop::make();
  if (!events) return Fail(events.error());
  std::unique_ptr<DaemonClient> out(new DaemonClient(socket, *std::move(events), loop, linger));
  if (const auto connected = out->client().query({}); !connected) return Fail(connected.error());
  out->id_ = status->self.id;
  out->name_ = status->self.name;
  out->network_ = status->network;
  return out;
}

DaemonClient::DaemonClient(const std::filesystem::path& socket,
                           std::unique_ptr<io::EventLoop> events, Loop loop, Nanoseconds linger)
    : Backend(make_executor(*events, loop), linger), rpc_(socket), events_(std::move(events)) {
  events_->close_on_fork();
  executor()->start();
  executor()->call([this] { connection_.emplace(*events_, rpc_.socket(), client()); });
}

io::Fd DaemonClient::duplicate_connection() {
  io::Fd out;
  executor()->call([&] { out = io::duplicate(connection_->fd()); });
  return out;
}

void DaemonClient::disconnect(Nanoseconds) {
  rpc_.close();
  executor()->call([this] { connection_.reset(); });
  executor()->post([this] { events_->stop(); });
  executor()->shutdown();
}

}  // namespace ginnel::api

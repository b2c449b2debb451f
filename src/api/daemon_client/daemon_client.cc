#include "api/daemon_client/daemon_client.h"

#include <fcntl.h>

#include <algorithm>

#include "api/daemon_client/json_codec.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::api {

using nlohmann::json;

Result<std::unique_ptr<DaemonClient>, Error> DaemonClient::attach(
    const std::filesystem::path& socket, Loop loop, Nanoseconds linger) {
  const auto link = std::make_shared<RpcClient>(socket);
  const auto status = link->call({"GET", "/v1/status"});
  if (!status) return Fail(status.error());
  auto events = io::EventLoop::make();
  if (!events) return Fail(events.error());
  auto client_loop =
      std::make_shared<ClientLoop>(ClientLoop::Inner{link, *std::move(events)}, loop);
  std::unique_ptr<DaemonClient> out(new DaemonClient(
      std::shared_ptr<Shared>(new Shared{.link = link, .loop = std::move(client_loop)}), linger));
  if (const auto connected = out->client().query({}); !connected) return Fail(connected.error());
  const json self = status->value("self", json::object());
  out->id_ = id_at(self, "id");
  out->name_ = string_at(self, "name");
  out->network_ = string_at(*status, "network");
  return out;
}

DaemonClient::DaemonClient(std::shared_ptr<Shared> shared, Nanoseconds linger)
    : Backend(shared->loop->executor(), linger), shared_(std::move(shared)) {
  executor()->start();
  shared_->loop->run([this](ClientLoop::Inner& loop) {
    connection_.emplace(*loop.events, loop.link->socket(), client());
  });
}

io::Fd DaemonClient::duplicate_connection() {
  io::Fd out;
  executor()->call([&] { out = io::Fd(::fcntl(connection_->fd(), F_DUPFD_CLOEXEC, 0)); });
  return out;
}

void DaemonClient::disconnect(Nanoseconds) {
  shared_->loop->run([this](ClientLoop::Inner& loop) {
    connection_.reset();
    for (const auto& [call_id, feed] : std::exchange(shared_->feeds, {})) feed->cancel();
    shared_->call_count.store(kCallsMax);  // block new calls
    for (const auto& [call_id, call] : std::exchange(shared_->calls, {})) {
      call->complete(Fail(
          Error{Errc::kClosed, "the node was closed; the outcome of the request is unknown", ""}));
    }
    loop.link->close();
    // Posted, so that streams first finish their queued work.
    executor()->post([&events = *loop.events] { events.stop(); });
  });
  executor()->shutdown();
}

void DaemonClient::call_async(const local_api::HttpRequest& query, Nanoseconds timeout,
                              PendingCall::Callback done) {
  if (shared_->link->is_closed()) return done(Fail(RpcClient::closed()));
  if (!shared_->try_acquire_slot(shared_->call_count, kCallsMax)) {
    return done(Fail(Error{Errc::kWouldBlock, "too many streams are being opened (limit 64)",
                           "wait for some to complete"}));
  }
  auto sent = AsyncRequest::send(shared_->link->socket(), query);
  const std::uint64_t call_id = shared_->next_id++;
  bool started = false;
  shared_->loop->run([&](ClientLoop::Inner& loop) {
    started = !loop.link->is_closed();
    if (!started) return;
    const auto call = std::make_shared<PendingCall>(
        loop,
        [shared = shared_.get(), call_id, done = std::move(done)](Result<json, Error> response) {
          if (shared->calls.erase(call_id) != 0) --shared->call_count;
          done(std::move(response));
        });
    shared_->calls.emplace(call_id, call);
    call->start(std::move(sent), timeout + CallTable::kTimeoutGrace);
  });
  if (!started) done(Fail(RpcClient::closed()));
}

}  // namespace ginnel::api

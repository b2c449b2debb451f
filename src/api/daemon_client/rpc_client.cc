#include "api/daemon_client/rpc_client.h"

#include <ginnel/remedy.h>

#include "io/clock.h"
#include "local_api/http/client.h"

namespace ginnel::api {

RpcClient::~RpcClient() {
  for (auto& [id, call] : calls_) release(call);
  events_.remove(connect_alarm_);
}

void RpcClient::start(const local_api::HttpRequest& request, Nanoseconds timeout,
                      ResultCallback<std::string> done, const CancelToken& token) {
  if (calls_.size() == kCallsMax)
    return done(Fail(Error{Errc::kLimit, "4096 calls to the daemon are pending", ""}));
  const std::uint64_t id = ++last_id_;
  const auto cancel = [this, id, alive = std::weak_ptr(alive_)] {
    if (!alive.expired()) finish(id, Fail(canceled_error()));
  };
  if (token && !token->on_cancel(cancel)) return;
  const io::Alarm alarm =
      events_.add_alarm([this, id] { finish(id, Fail(daemon_timeout_error())); });
  events_.set(alarm, io::now() + timeout);
  calls_.emplace(id, Call{local_api::format_request(request), std::move(done), alarm});
  is_idle_ = false;
  connect_waiting();
}

void RpcClient::connect_waiting() {
  while (connections_ < kConnectionsMax) {
    const auto next = calls_.upper_bound(last_connected_);
    if (next == calls_.end()) return;
    const std::uint64_t id = last_connected_ = next->first;
    if (const auto connected = connect(id, next->second); !connected)
      finish(id, Fail(connected.error()));
  }
}

Result<void, Error> RpcClient::connect(std::uint64_t id, Call& call) {
  auto fd = local_api::connect_to_daemon(socket_, io::ConnectMode::kNonBlocking);
  if (!fd) return Fail(fd.error());
  ++connections_;
  call.socket.emplace(*std::move(fd)).output() = to_vector(bytes_of(call.request));
  return events_.watch(call.socket->fd(), {.read = true, .write = true},
                       std::bind_front(&RpcClient::handle, this, id));
}

void RpcClient::handle(std::uint64_t id, io::Ready ready) {
  Call& call = calls_.at(id);
  local_api::BufferedSocket& socket = *call.socket;
  // If the daemon rejects a request before reading it all, its response still has the reason.
  const bool can_send = socket.send();
  events_.set_interest(socket.fd(), {.read = true, .write = can_send && socket.unsent() > 0});
  if (!ready.read) return;
  if (!socket.receive())
    return finish(
        id, Fail(Error{Errc::kNotRunning, "lost connection to the daemon", Remedy::kStartDaemon}));
  call.reader.feed(as_string_view(socket.input()));
  socket.keep_input({});
  while (const auto text = call.reader.next()) call.body += *text;
  if (call.reader.error()) return finish(id, Fail(*call.reader.error()));
  if (call.reader.is_complete()) finish(id, std::move(call.body));
}

void RpcClient::release(Call& call) {
  events_.remove(call.timeout);
  if (!call.socket) return;
  events_.unwatch(call.socket->fd());
  --connections_;
}

void RpcClient::finish(std::uint64_t id, Result<std::string, Error> result) {
  auto entry = calls_.extract(id);
  if (entry.empty()) return;
  release(entry.mapped());
  // Deferred, so that canceling many calls does not connect each of them in turn.
  events_.set(connect_alarm_, io::now());
  entry.mapped().done(std::move(result));
  is_idle_ = calls_.empty();
}

}  // namespace ginnel::api

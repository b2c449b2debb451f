#include "daemon/api/attach_api.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include "io/clock.h"

namespace ginnel::daemon {

AttachApi::~AttachApi() {
  for (const Attached& client : clients_) loop_.unwatch(client.socket.fd());
}

void AttachApi::attach(const local_api::RoutedRequest& call) {
  const local_api::Responder& responder = call.responder;
  const int client_min = call.body.value("version", 0);
  const int version =
      std::min(call.body.value("version_max", client_min), broker::kProtocolVersion);
  if (version < std::max(client_min, broker::kProtocolVersionMin)) {
    if (io::now() >= next_version_warning_) {  // any local user can cause this
      next_version_warning_ = io::now() + 1min;
      spdlog::warn("refused a program of user {} with an incompatible library [E_VERSION]",
                   call.request.uid);
    }
    responder.fail(
        {Errc::kVersion, "the library and the daemon are incompatible",
         client_min > broker::kProtocolVersion ? "upgrade the daemon" : "upgrade the library"});
  } else if (!quota_.has_capacity(call.request.uid)) {
    responder.count_drop();
    responder.fail({Errc::kLimit, "too many attached programs (limit 256, and 128 per user)",
                    "share one Node within each program"});
  } else {
    responder.upgrade([this, version, uid = call.request.uid](io::Fd socket) {
      loop_.post_unbounded([this, version, uid, fd = std::make_shared<io::Fd>(std::move(socket))] {
        adopt(std::move(*fd), uid, version);
      });
    });
  }
}

void AttachApi::adopt(io::Fd socket, uid_t uid, int version) {
  if (!quota_.has_capacity(uid)) {
    ++evictions_;
    return;
  }
  quota_.add(uid);
  const Handle client =
      clients_.insert(clients_.end(), Attached{local_api::BufferedSocket(std::move(socket)), uid});
  client->socket.output() = to_vector(
      bytes_of("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ginnel\r\n"
               "Ginnel-Version: " +
               std::to_string(version) + "\r\n\r\n"));
  client->id = broker_.connect(
      [this, client](const broker::Notification& notification) { enqueue(*client, notification); },
      uid == ::geteuid() ? broker::StreamBroker::kOwner : uid);
  const auto watched =
      loop_.watch(client->socket.fd(), {.read = true}, [this, client](io::Ready ready) {
        if (ready.read && !receive(*client)) return drop(client);
        if (ready.write) send(*client);
      });
  if (!watched) return drop(client);
  send(*client);
}

// One message can become a copy for each of many subscriptions before flush() gets to run.
void AttachApi::enqueue(Attached& client, const broker::Notification& notification) {
  schedule_flush();
  client.has_overflowed |= enqueued_bytes_ > kBufferedBytesMax;
  if (client.has_overflowed) return;
  const std::size_t before = client.socket.unsent();
  broker::append_frame(client.socket.output(), notification);
  enqueued_bytes_ += client.socket.unsent() - before;
}

bool AttachApi::receive(Attached& client) {
  if (!client.socket.receive()) return false;
  const Instant now = io::now();
  ConstBytes input = client.socket.input();
  auto command = broker::pop_command(input);
  for (; command; command = broker::pop_command(input)) {
    if (!broker_.execute(now, client.id, *command)) return false;
  }
  client.socket.keep_input(input);
  if (!input.empty()) schedule_flush();  // enforces the buffer limit
  return command.error() == broker::FrameError::kIncomplete;
}

// A failure is left to receive(), which first executes the commands that the client has left.
void AttachApi::send(Attached& client) {
  // After a failure, the socket may stay writable, so waiting for that would spin.
  client.is_blocked = client.socket.send() && client.socket.unsent() > 0;
  loop_.set_interest(client.socket.fd(), {.read = true, .write = client.is_blocked});
}

// One write carries all notifications of a loop iteration.
void AttachApi::schedule_flush() {
  if (!std::exchange(is_flush_scheduled_, true)) loop_.post_unbounded([this] { flush(); });
}

void AttachApi::flush() {
  is_flush_scheduled_ = false;
  enqueued_bytes_ = 0;
  for (auto next = clients_.begin(); next != clients_.end();) {
    if (const Handle client = next++; client->has_overflowed) evict(client);
  }
  std::size_t buffered = 0;
  for (Attached& client : clients_) {
    if (!client.is_blocked && client.socket.unsent() > 0) send(client);
    buffered += client.buffered();
  }
  while (buffered > kBufferedBytesMax) {
    const Handle fullest = std::ranges::max_element(clients_, {}, &Attached::buffered);
    buffered -= std::min(buffered, fullest->buffered());
    evict(fullest);
  }
}

void AttachApi::evict(Handle client) {
  ++evictions_;
  spdlog::warn("disconnecting a stalled program of user {} [E_LIMIT]", client->uid);
  drop(client);
}

void AttachApi::drop(Handle client) {
  loop_.unwatch(client->socket.fd());
  broker_.disconnect(io::now(), client->id);
  quota_.remove(client->uid);
  clients_.erase(client);
}

}  // namespace ginnel::daemon

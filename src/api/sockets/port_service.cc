#include "api/sockets/port_service.h"

#include "api/sockets/descriptor_share.h"
#include "base/token_bucket.h"
#include "bridge/socket_connection.h"
#include "io/clock.h"
#include "io/system_error.h"

namespace ginnel::api {
namespace {

// Nothing signals that the backlog of a Unix socket has space again.
constexpr Nanoseconds kBacklogRetryDelay = 10ms;
// Keeps peers from flooding the log.
constexpr TokenBucket kRejectionLogLimit(10, 10s);

// Never blocks: a new stream always has buffer space for one byte.
void send_status(StreamConnection& stream, wire::PortStatus status) {
  (void)stream.write(std::array{static_cast<std::byte>(status)});
}

wire::PortStatus status_of(int error) {
  switch (error) {
    case ECONNREFUSED:
    case ENOENT: return wire::PortStatus::kNoListener;
    case EAGAIN:
    case EMFILE:
    case ENFILE: return wire::PortStatus::kTooMany;
    default: return wire::PortStatus::kUnreachable;
  }
}

}  // namespace

PortService::~PortService() {
  for (const auto& [id, pending] : pending_) loop_.remove(pending.alarm);
}

void PortService::accept(Stream incoming) {
  const Id peer = incoming.peer();
  auto stream = std::make_unique<StreamConnection>(loop_, std::move(incoming));
  if (options_.is_allowed && !options_.is_allowed(peer))
    return reject(std::move(stream), wire::PortStatus::kNotAllowed, "not on the allow list");
  if (!has_descriptor_share(quota_.usage(peer), quota_.total_usage(), pending_.size())) {
    return reject(std::move(stream), wire::PortStatus::kTooMany,
                  descriptor_limit_error(quota_.usage(peer)).text);
  }
  quota_.add(peer);
  const std::uint64_t id = next_id_++;
  pending_[id] = {std::move(stream), nullptr, io::now() + kConnectTimeout,
                  loop_.add_alarm([this, id] { advance(id); })};
  advance(id);
}

// A finished stream still delivers its data after its handle is gone.
void PortService::reject(std::unique_ptr<StreamConnection> stream, wire::PortStatus status,
                         const std::string& reason) {
  if (kRejectionLogLimit.try_consume(io::now(), log_limit_state_))
    options_.on_rejected(stream->peer(), reason);
  send_status(*stream, status);
  stream->shutdown_write();
}

// Starts or continues connecting. Returns 0, EINPROGRESS or the errno value of the failure.
int PortService::connect(std::uint64_t id, PendingConnection& pending) {
  if (!pending.server) {
    auto dialed = bridge::SocketConnection::dial(loop_, options_.connect(id));
    if (!dialed) return dialed.error();
    pending.server = *std::move(dialed);
    pending.server->set_waker([this, alarm = pending.alarm] { loop_.set(alarm, io::now()); });
  }
  if (pending.server->is_connecting()) return EINPROGRESS;
  // These errors follow a successful handshake, so there may be data to deliver.
  const int error = pending.server->error();
  return error == ECONNRESET || error == EPIPE ? 0 : error;
}

void PortService::advance(std::uint64_t id) {
  PendingConnection& pending = pending_.at(id);
  const int error = connect(id, pending);
  const Instant now = io::now();
  if (error == EAGAIN && now < pending.deadline)
    return loop_.set(pending.alarm, now + kBacklogRetryDelay);
  if (error == EINPROGRESS && now < pending.deadline)
    return loop_.set(pending.alarm, pending.deadline);

  auto [stream, server, deadline, alarm] = std::move(pending_.extract(id).mapped());
  loop_.remove(alarm);
  const Id peer = stream->peer();
  if (error != 0) {
    quota_.remove(peer);
    if (is_empty() && options_.on_empty) options_.on_empty();
    const std::string cause = io::errno_text(error == EINPROGRESS ? ETIMEDOUT : error);
    return reject(std::move(stream), status_of(error), options_.target + ": " + cause);
  }
  send_status(*stream, wire::PortStatus::kConnected);
  bridges_.try_emplace(id, loop_, std::move(server), std::move(stream),
                       [this, id](const std::optional<Error>&) { remove_bridge(id); });
}

// A server may ask who sent a complete upload after the sender has left.
void PortService::remove_bridge(std::uint64_t id) {
  const StreamConnection& stream = bridges_.at(id).stream();
  if (stream.has_read_all()) ended_.emplace_back(id, stream.identity());
  if (ended_.size() > options_.identities_kept) ended_.pop_front();
  quota_.remove(stream.peer());
  bridges_.erase(id);
  if (is_empty() && options_.on_empty) options_.on_empty();
}

// The server can accept a connection before this thread has seen it complete.
std::optional<PeerIdentity> PortService::identity(std::uint64_t id) const {
  if (const auto it = pending_.find(id); it != pending_.end()) return it->second.stream->identity();
  if (const auto it = bridges_.find(id); it != bridges_.end())
    return it->second.stream().identity();
  for (const auto& [ended_id, peer] : ended_) {
    if (ended_id == id) return peer;
  }
  return std::nullopt;
}

bool PortService::is_flushed() const {
  return pending_.empty() &&
         std::ranges::all_of(bridges_, [](const auto& entry) { return entry.second.is_flushed(); });
}

}  // namespace ginnel::api

#include "api/sockets/port_forwarder.h"

#include "api/sockets/descriptor_share.h"
#include "base/token_bucket.h"
#include "bridge/socket_connection.h"
#include "io/clock.h"
#include "proto/wire/port_stream.h"

namespace ginnel::api {
namespace {

constexpr Nanoseconds kAcceptRetryDelay = 50ms;
// A burst waits in the listen backlog while this many dials are pending, because the node opens
// only so many streams at once. Accepting resumes after kAcceptRetryDelay even if the peer is
// silent.
constexpr std::size_t kDialBacklog = 256;
constexpr int kAcceptsPerTurn = 64;
constexpr TokenBucket kSaturatedLogLimit(1, 1min);
static_assert(wire::kEarlyBytesMax <= 2 * bridge::Splice::kBufferBytes);

}  // namespace

PortForwarder::~PortForwarder() {
  stop_listening();
  loop_.remove(accept_alarm_);
}

void PortForwarder::listen(std::shared_ptr<io::TcpListener> listener) {
  if (loop_.watch(listener->fd(), {.read = true}, [this](io::Ready) { accept(); }))
    listener_ = std::move(listener);
}

void PortForwarder::stop_listening() {
  if (listener_) loop_.unwatch(listener_->fd());
  listener_.reset();
}

void PortForwarder::set_accepting(bool is_accepting) {
  if (listener_) loop_.set_interest(listener_->fd(), {.read = is_accepting});
}

void PortForwarder::report_saturated(const std::string& reason) {
  if (kSaturatedLogLimit.try_consume(io::now(), log_limit_state_)) options_.on_saturated(reason);
}

void PortForwarder::accept() {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    auto client = listener_->accept();
    if (!client && client.error() == io::TcpListener::AcceptError::kExhausted) {
      report_saturated("out of file descriptors (ulimit -n); new connections are queued");
      pause_accepting();
    }
    if (!client) return;
    if (const std::size_t count = pending_.size() + bridges_.size();
        !has_descriptor_share(count, count)) {
      report_saturated(descriptor_limit_error(count).text + "; new connections are refused");
      client->reset_on_close();
      continue;
    }
    const std::uint64_t id = next_id_++;
    PendingConnection& pending = pending_[id];
    pending.client = std::make_unique<bridge::SocketConnection>(loop_, *std::move(client));
    pending.dial.emplace(loop_, client_, options_.to, options_.timeout(),
                         std::bind_front(&PortForwarder::handle_dialed, this, id));
    // Dials to a silent peer pile up, and must not all hold data.
    if (pending_.size() > kDialBacklog) continue;
    pending.client->set_waker([this, &pending] { read_early_data(pending); });
    read_early_data(pending);
  }
  if (pending_.size() >= kDialBacklog) pause_accepting();
}

// The bridge reads the end of the data, or the error, again.
void PortForwarder::read_early_data(PendingConnection& pending) {
  std::array<std::byte, bridge::Splice::kBufferBytes> buffer;
  while (const std::size_t capacity = std::min(pending.dial->early_capacity(), buffer.size())) {
    const std::size_t size = pending.client->read(Bytes(buffer).first(capacity)).size;
    if (size == 0) return;
    pending.dial->offer_early_data(ConstBytes(buffer).first(size));
  }
}

void PortForwarder::pause_accepting() {
  loop_.set(accept_alarm_, io::now() + kAcceptRetryDelay);
  set_accepting(false);
}

void PortForwarder::handle_dialed(std::uint64_t id, Dial::Outcome stream) {
  auto client = std::move(pending_.at(id).client);
  const ByteVector unsent = pending_.at(id).dial->take_unsent();
  pending_.erase(id);
  if (pending_.size() < kDialBacklog) set_accepting(true);
  if (!stream) return options_.on_failed(stream.error());
  const auto on_closed = [this, id](const std::optional<Error>& error) {
    if (error) options_.on_failed({error->code, "connection broken: " + error->text, *error});
    bridges_.erase(id);
  };
  bridges_.try_emplace(id, loop_, std::move(client), *std::move(stream), on_closed, unsent);
}

bool PortForwarder::is_flushed() const {
  return pending_.empty() && !has_backlog() &&
         std::ranges::all_of(bridges_, [](const auto& entry) { return entry.second.is_flushed(); });
}

}  // namespace ginnel::api

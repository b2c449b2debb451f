#include "apps/port_forward/forwarder.h"

#include "apps/port_forward/connect_status.h"
#include "base/token_bucket.h"
#include "io/clock.h"

namespace ginnel::apps {
namespace {

using namespace std::chrono_literals;

// Ensures that a client is reset within 2 s if the peer is unreachable.
constexpr Nanoseconds kOpenTimeoutWithoutPath = 1800ms;
// A reachable peer rejects streams explicitly, so silence means only that it or the path is busy.
constexpr Nanoseconds kOpenTimeout = 10s;
// Added to the timeout: two round trips to open the stream, the rest for packet loss.
constexpr int kOpenRoundTrips = 8;
// A closed stream counts toward the limit until the close is acknowledged, so retry briefly.
constexpr Nanoseconds kCapacityRetryDelay = 50ms;
constexpr TokenBucket kSaturatedLogLimit(1, 1min);

// Maps stream errors to ones that make sense for a TCP connection.
Errc user_facing_code(Errc code) {
  switch (code) {
    case Errc::kWouldBlock: return Errc::kRefused;
    case Errc::kUnknownPeer:
    case Errc::kUnreachable: return Errc::kTimeout;
    default: return code;
  }
}

Error not_served(const Forwarder::Options& to) {
  const std::string port = std::to_string(to.port);
  return {Errc::kNotServed, "port " + port + " is not served",
          "on " + to.peer + ": ginnel serve " + port};
}

}  // namespace

void Forwarder::listen(io::TcpListener& listener) {
  listener_ = &listener;
  accepting_ = true;
  (void)loop_.watch(listener.fd(), {.read = true}, [&](io::Ready) { accept(listener); });
}

void Forwarder::stop_listening() {
  if (listener_) loop_.unwatch(std::exchange(listener_, nullptr)->fd());
}

void Forwarder::stop_accepting() {
  accepting_ = false;
  loop_.set_interest(listener_->fd(), {});
}

void Forwarder::log_saturated(const std::string& reason) {
  if (!kSaturatedLogLimit.try_consume(io::now(), log_limit_state_)) return;
  err_ << "ginnel: forward: " << reason << "; new connections are queued\n" << std::flush;
}

void Forwarder::resume_accepting() {
  if (listener_ == nullptr || std::exchange(accepting_, true)) return;
  loop_.set_interest(listener_->fd(), {.read = true});
}

void Forwarder::accept(io::TcpListener& listener) {
  for (;;) {
    if (pending_.size() + bridges_.size() >= kConnectionsMax) {
      log_saturated(std::to_string(kConnectionsMax) + " connections are open");
      return stop_accepting();
    }
    if (pending_.size() >= kPendingMax) return stop_accepting();
    auto client = listener.accept();
    if (!client && client.error() == io::TcpListener::AcceptError::kExhausted) {
      log_saturated("out of file descriptors (ulimit -n)");
      loop_.set(accept_alarm_, io::now() + kCapacityRetryDelay);
      stop_accepting();
    }
    if (!client) return;
    client->reset_on_close();  // until the bridge closes cleanly
    const std::uint64_t id = next_id_++;
    PendingConnection& pending = pending_[id];
    pending.client = *std::move(client);
    pending.deadline = io::now() + open_timeout();
    pending.alarm = loop_.add_alarm([this, id] { open(id); });
    open(id);
  }
}

void Forwarder::open(std::uint64_t id) {
  const PendingConnection& pending = pending_.at(id);
  const Nanoseconds remaining = pending.deadline - io::now();
  if (remaining <= 0ns) {
    return reject(id, {Errc::kTimeout, "the peer did not respond in time",
                       "for details, run: ginnel why " + options_.peer});
  }
  loop_.set(pending.alarm, pending.deadline);
  node_.open_stream(options_.peer, forward_channel(options_.port), remaining)
      .then([this, &tasks = tasks_, id](Result<Stream, Error> stream) {
        tasks.post(
            [this, id, stream = std::move(stream)]() mutable { on_opened(id, std::move(stream)); });
      });
}

Nanoseconds Forwarder::open_timeout() const {
  const auto path = node_.path(options_.peer).get();
  if (!path || !path->rtt) return kOpenTimeoutWithoutPath;
  return kOpenTimeout + kOpenRoundTrips * *path->rtt;
}

void Forwarder::on_opened(std::uint64_t id, Result<Stream, Error> stream) {
  const auto it = pending_.find(id);
  if (it == pending_.end()) return;  // already timed out; destroying `stream` closes it
  if (!stream) {
    const bool is_full = user_facing_code(stream.error().code) == Errc::kRefused;
    if (is_full && it->second.deadline - io::now() > open_timeout() * 2 / 3)
      return loop_.set(it->second.alarm, io::now() + kCapacityRetryDelay);
    const bool served = stream.error().code != Errc::kNotServed;
    return reject(id, served ? stream.error() : not_served(options_));
  }
  it->second.stream = *std::move(stream);
  it->second.stream->on_readable(
      [this, &tasks = tasks_, id] { tasks.post([this, id] { read_status(id); }); });
}

void Forwarder::read_status(std::uint64_t id) {
  const auto it = pending_.find(id);
  if (it == pending_.end()) return;
  std::array<std::byte, 1> status_byte{};
  const auto got = it->second.stream->read(status_byte);
  if (!got && got.error().code == Errc::kWouldBlock) return;
  if (!got) return reject(id, {Errc::kRefused, got.error().text, ""});
  const auto status = static_cast<ConnectStatus>(*got == 1 ? status_byte[0] : std::byte{1});
  const std::string prefix = "on " + options_.peer + ": ";
  switch (status) {
    case ConnectStatus::kConnected: return connect(id);
    case ConnectStatus::kNotAllowed:
      return reject(id, {Errc::kRefused, "`ginnel serve` on the peer does not allow this node",
                         prefix + "restart `ginnel serve` with this node in --allow"});
    case ConnectStatus::kUnreachable:
      return reject(id, {Errc::kRefused, "`ginnel serve` on the peer cannot reach its target",
                         prefix + "check the output of `ginnel serve`"});
    case ConnectStatus::kTooMany:
      return reject(id,
                    {Errc::kRefused,
                     "`ginnel serve` on the peer has reached its connection limit for this node",
                     prefix + "check that the target program is still reading"});
    case ConnectStatus::kNoListener: break;
  }
  reject(id, {Errc::kRefused, "the port is served, but nothing is listening on the target",
              prefix + "start the target program"});
}

void Forwarder::connect(std::uint64_t id) {
  PendingConnection pending = take(id);
  const auto bridge = std::make_shared<Bridge>(loop_, tasks_, *std::move(pending.client),
                                               *std::move(pending.stream));
  bridges_.emplace(id, bridge);
  bridge->start([this, id](const std::optional<Error>& error) {
    if (error) report({error->code, "connection broken: " + error->text, error->hint});
    bridges_.erase(id);
    resume_accepting();
  });
  resume_accepting();
}

void Forwarder::reject(std::uint64_t id, const Error& error) {
  if (!pending_.contains(id)) return;
  PendingConnection pending = take(id);
  if (pending.stream) pending.stream->reset();
  report(error);
  resume_accepting();
}

void Forwarder::report(const Error& error) {
  err_ << "ginnel: forward to " << options_.peer << ":" << options_.port << ": " << error.text
       << " [" << code_name(user_facing_code(error.code)) << "]\n"
       << (error.hint.empty() ? "" : "  -> " + error.hint + "\n") << std::flush;
}

Forwarder::PendingConnection Forwarder::take(std::uint64_t id) {
  const auto it = pending_.find(id);
  PendingConnection out = std::move(it->second);
  pending_.erase(it);
  loop_.remove(out.alarm);
  if (out.stream) out.stream->on_readable({});
  return out;
}

}  // namespace ginnel::apps

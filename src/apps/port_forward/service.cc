#include "apps/port_forward/service.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "apps/peer_name.h"
#include "base/token_bucket.h"
#include "io/clock.h"

namespace ginnel::apps {
namespace {

using namespace std::chrono_literals;

// Shorter than the timeout in `forward`.
constexpr Nanoseconds kDialTimeout = 1500ms;
// Maximum number of rejected streams kept open; beyond it, the oldest is reset. One `ginnel
// forward` can open this many streams while a lost status byte is being retransmitted.
constexpr std::size_t kRejectedMax = 256;
// Matches the per-peer stream limit. Enforced here too, because a connection to a stalled target
// outlives its stream.
constexpr std::ptrdiff_t kConnectionsPerPeerMax = 320;
// Keeps peers from flooding the log.
constexpr TokenBucket kRejectionLogLimit(10, 10s);

// Never blocks: a new stream always has buffer space for one byte.
bool send_status(Stream& stream, ConnectStatus status) {
  const std::array<std::byte, 1> byte{static_cast<std::byte>(status)};
  return stream.write(byte).has_value();
}

}  // namespace

bool Service::is_under_limit(const Id& peer) const {
  const auto dials = std::ranges::count(
      dials_, peer, [](const auto& entry) { return entry.second.stream->peer(); });
  const auto bridges =
      std::ranges::count(bridges_, peer, [](const auto& entry) { return entry.second->peer(); });
  return dials + bridges < kConnectionsPerPeerMax;
}

void Service::accept(Stream stream) {
  if (!allowed_.contains(stream.peer()))
    return reject(std::move(stream), ConnectStatus::kNotAllowed, "not in --allow");
  if (!is_under_limit(stream.peer()))
    return reject(std::move(stream), ConnectStatus::kTooMany, "too many connections");
  auto tcp = io::TcpStream::dial(options_.to);
  if (!tcp) return reject_with_errno(std::move(stream), errno);
  const std::uint64_t id = next_id_++;
  PendingDial& dial = dials_[id];
  dial.tcp = *std::move(tcp);
  dial.stream = std::move(stream);
  dial.alarm = loop_.add_alarm([this, id] { fail_dial(id, ETIMEDOUT); });
  loop_.set(dial.alarm, io::now() + kDialTimeout);
  const bool watched =
      loop_.watch(dial.tcp->fd(), {.write = true}, [this, id](io::Ready) { on_connected(id); })
          .has_value();
  if (!watched) fail_dial(id, ENOMEM);
}

// A reset could overtake the status byte, so keep the stream open until `forward` resets it.
void Service::reject(Stream stream, ConnectStatus status, const std::string& reason) {
  if (kRejectionLogLimit.try_consume(io::now(), log_limit_state_))
    err_ << "ginnel: serve: rejected " << peer_name(node_, stream.peer().text()) << ": " << reason
         << "\n"
         << std::flush;
  if (!send_status(stream, status) || !stream.finish()) return;
  const std::uint64_t id = next_id_++;
  stream.on_readable(
      [this, &tasks = tasks_, id] { tasks.post([this, id] { rejected_.erase(id); }); });
  if (rejected_.size() == kRejectedMax) rejected_.erase(rejected_.begin());
  rejected_.emplace(id, std::move(stream));
}

void Service::reject_with_errno(Stream stream, int error) {
  reject(std::move(stream),
         error == ECONNREFUSED ? ConnectStatus::kNoListener : ConnectStatus::kUnreachable,
         options_.to.text() + ": " + std::system_category().message(error));
}

void Service::on_connected(std::uint64_t id) {
  if (const int error = dials_.at(id).tcp->take_error()) return fail_dial(id, error);
  PendingDial dial = take_dial(id);
  if (!send_status(*dial.stream, ConnectStatus::kConnected)) return;  // the peer is gone
  const auto bridge =
      std::make_shared<Bridge>(loop_, tasks_, *std::move(dial.tcp), *std::move(dial.stream));
  bridges_.emplace(id, bridge);
  bridge->start([this, id](const std::optional<Error>&) { bridges_.erase(id); });
}

void Service::fail_dial(std::uint64_t id, int error) {
  PendingDial dial = take_dial(id);
  reject_with_errno(*std::move(dial.stream), error);
}

Service::PendingDial Service::take_dial(std::uint64_t id) {
  const auto it = dials_.find(id);
  PendingDial out = std::move(it->second);
  dials_.erase(it);
  loop_.unwatch(out.tcp->fd());
  loop_.remove(out.alarm);
  return out;
}

}  // namespace ginnel::apps

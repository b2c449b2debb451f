#include "daemon/api/ping_api.h"

#include "daemon/api/on_disconnect.h"
#include "io/clock.h"
#include "local_api/status/documents.h"
#include "local_api/status/peers.h"
#include "node/messaging/pings.h"
#include "node/node.h"

namespace ginnel::daemon {
namespace {

constexpr std::size_t kDefaultPadding = 56;
// Prevents flooding.
constexpr Nanoseconds kIntervalMin = 10ms;
// Minimum wait for the final reply, even with a shorter interval.
constexpr Nanoseconds kLastReplyTimeout = 1s;

}  // namespace

void PingApi::handle(const node::Event& event) {
  if (const auto* pong = std::get_if<node::PongReceived>(&event)) handle_pong(*pong);
}

void PingApi::start(const doc::PingRequest& request, const local_api::Responder& responder) {
  const auto id = resolve_remote_peer(engine_.node(), request.peer);
  if (!id) return responder.fail(id.error());
  PingJob job{.responder = responder, .peer = request.peer, .id = *id};
  job.count = request.count;
  job.size = request.size.value_or(kDefaultPadding);
  job.interval = std::max(request.interval, kIntervalMin);
  job.until_direct = request.until_direct;
  const std::uint64_t job_id = next_id_++;
  job.alarm = engine_.loop().add_alarm([this, job_id] { send(job_id); });
  jobs_.emplace(job_id, std::move(job));
  on_disconnect(engine_, responder, [this, job_id] { finish(job_id); });
  send(job_id);
}

void PingApi::send(std::uint64_t job_id) {
  const auto it = jobs_.find(job_id);
  if (it == jobs_.end()) return;
  PingJob& job = it->second;
  job.is_overdue = !job.answered && io::now() < job.reply_deadline;
  if (job.is_overdue) return engine_.loop().set(job.alarm, job.reply_deadline);
  if (job.sent > 0 && !job.answered) write(job, job.sent, std::nullopt);
  if (job.count > 0 && job.sent >= job.count) return finish(job_id);
  job.answered = false;
  ++job.sent;
  (void)engine_.node().pings().send(io::now(), job.peer, job_id, job.sent, job.size);
  // If the RTT exceeds the interval, the next ping waits for this reply.
  job.reply_deadline = io::now() + 2 * lookup_peer(engine_.node(), job.id).path.rtt.value_or(0ns);
  const bool last = job.count > 0 && job.sent == job.count;
  const Nanoseconds pause = last ? std::max(job.interval, kLastReplyTimeout) : job.interval;
  engine_.loop().set(job.alarm, io::now() + pause);
}

void PingApi::handle_pong(const node::PongReceived& pong) {
  const auto it = jobs_.find(pong.id);
  if (it == jobs_.end() || it->second.id != pong.from) return;
  PingJob& job = it->second;
  if (pong.sequence != job.sent || job.answered) return;
  job.answered = true;
  write(job, pong.sequence, pong.rtt);
  const bool direct = doc::is_direct(lookup_peer(engine_.node(), pong.from).path.kind);
  const bool last = job.count > 0 && job.sent >= job.count;
  if (last || (job.until_direct && direct)) return finish(pong.id);
  if (job.is_overdue) engine_.loop().set(job.alarm, io::now());
}

void PingApi::write(const PingJob& job, std::uint32_t sequence,
                    std::optional<Nanoseconds> rtt) const {
  const PeerInfo info = lookup_peer(engine_.node(), job.id);
  job.responder.write_line(
      doc::encode(doc::Pong{sequence, name_and_address(info), info.path, rtt}));
}

void PingApi::finish(std::uint64_t job_id) {
  const auto it = jobs_.find(job_id);
  if (it == jobs_.end()) return;
  it->second.responder.finish();
  engine_.loop().remove(it->second.alarm);
  jobs_.erase(it);
}

}  // namespace ginnel::daemon

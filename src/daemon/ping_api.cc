#include "daemon/ping_api.h"

#include "daemon/daemon.h"
#include "daemon/documents.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

constexpr std::size_t kDefaultPadding = 56;
constexpr Nanoseconds kDefaultInterval = 1s;
// A shorter interval would be a flood.
constexpr Nanoseconds kIntervalMin = 10ms;
// The last ping waits at least this long for its answer, even if the interval is shorter.
constexpr Nanoseconds kLastAnswerTime = 1s;

}  // namespace

bool PingApi::answer(const control_api::Request& request, const nlohmann::json& body,
                     const control_api::Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/ping") return false;
  begin(body, responder);
  return true;
}

void PingApi::handle(const node::Event& event) {
  if (const auto* pong = std::get_if<node::PongReceived>(&event)) take(*pong);
}

void PingApi::begin(const nlohmann::json& body, const control_api::Responder& responder) {
  const std::string peer = text_at(body, "peer");
  const auto id = resolve_other(daemon_.node(), peer);
  if (!id) return responder.fail(id.error());
  Run run{.responder = responder, .peer = peer, .id = *id};
  run.count = body.value("count", 0u);
  run.size = body.value("size", kDefaultPadding);
  run.interval = std::max(seconds_at(body, "interval", kDefaultInterval), kIntervalMin);
  run.until_direct = body.value("until_direct", false);
  const std::uint64_t number = next_++;
  run.alarm = daemon_.loop().add_alarm([this, number] { send(number); });
  runs_.emplace(number, std::move(run));
  daemon_.at_end_of(responder, [this, number] { end(number); });
  send(number);
}

void PingApi::send(std::uint64_t number) {
  const auto it = runs_.find(number);
  if (it == runs_.end()) return;
  Run& run = it->second;
  run.is_overdue = !run.answered && io::now() < run.answer_by;
  if (run.is_overdue) return daemon_.loop().set(run.alarm, run.answer_by);
  if (run.sent > 0 && !run.answered) write(run, run.sent, std::nullopt);
  if (run.count > 0 && run.sent >= run.count) return end(number);
  run.answered = false;
  ++run.sent;
  (void)daemon_.node().pings().send(io::now(), run.peer, number, run.sent, run.size);
  // A path may be longer than the interval. The next ping then waits for this one's answer.
  run.answer_by = io::now() + 2 * info_of(daemon_.node(), run.id).path.rtt.value_or(0ns);
  const bool last = run.count > 0 && run.sent == run.count;
  const Nanoseconds pause = last ? std::max(run.interval, kLastAnswerTime) : run.interval;
  daemon_.loop().set(run.alarm, io::now() + pause);
}

void PingApi::take(const node::PongReceived& pong) {
  const auto it = runs_.find(pong.id);
  if (it == runs_.end() || it->second.id != pong.from) return;
  Run& run = it->second;
  if (pong.sequence != run.sent || run.answered) return;
  run.answered = true;
  write(run, pong.sequence, pong.rtt);
  const bool direct = is_direct(info_of(daemon_.node(), pong.from).path.kind);
  const bool last = run.count > 0 && run.sent >= run.count;
  if (last || (run.until_direct && direct)) return end(pong.id);
  if (run.is_overdue) daemon_.loop().set(run.alarm, io::now());
}

void PingApi::write(const Run& run, std::uint32_t sequence,
                    std::optional<Nanoseconds> round_trip) const {
  const PeerInfo info = info_of(daemon_.node(), run.id);
  run.responder.write_line(dump({{"v", 1},
                                 {"seq", sequence},
                                 {"peer", peer_name_json(info)},
                                 {"path", path_json(info.path)},
                                 {"rtt", seconds_or_null(round_trip)}}));
}

void PingApi::end(std::uint64_t number) {
  const auto it = runs_.find(number);
  if (it == runs_.end()) return;
  it->second.responder.finish();
  daemon_.loop().remove(it->second.alarm);
  runs_.erase(it);
}

}  // namespace ginnel::runtime

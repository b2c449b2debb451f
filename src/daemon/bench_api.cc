#include "daemon/bench_api.h"

#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

constexpr Nanoseconds kTimeUsual = 5s;  // at least; a long path gets more
// In less time TCP does not find its rate. In more, the other end gives up (Counterpart).
constexpr Nanoseconds kTimeMin = 1s;
constexpr Nanoseconds kTimeMax = 30s;
constexpr Nanoseconds kTick = 100ms;

}  // namespace

BenchApi::BenchApi(Daemon& daemon)
    : daemon_(daemon), alarm_(daemon.loop().add_alarm([this] { tick(); })), counterpart_(daemon) {}

BenchApi::~BenchApi() { daemon_.loop().remove(alarm_); }

bool BenchApi::answer(const control_api::Request& request, const nlohmann::json& body,
                      const control_api::Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/bench") return false;
  begin(body, responder);
  return true;
}

void BenchApi::begin(const nlohmann::json& body, const control_api::Responder& responder) {
  const auto peer = resolve_other(daemon_.node(), text_at(body, "peer"));
  if (!peer) return responder.fail(peer.error());
  if (is_busy()) {
    return responder.fail(
        {Errc::kWouldBlock, "this node is in another measurement", "try again in a minute"});
  }
  const Nanoseconds trip = info_of(daemon_.node(), *peer).path.rtt.value_or(0ns);
  const Nanoseconds usual = std::max(kTimeUsual, bench::Measurement::kTripsUsual * trip);
  const Nanoseconds time = std::clamp(seconds_at(body, "seconds", usual), kTimeMin, kTimeMax);
  measurement_ = std::make_unique<bench::Measurement>(daemon_, responder, *peer, time);
  daemon_.at_end_of(responder, [this, number = ++number_] {
    if (number == number_) measurement_.reset();
  });
  tick();
}

bool BenchApi::handle(const node::Event& event) {
  bool is_ours = measurement_ && measurement_->handle(event);
  if (const auto* offered = std::get_if<node::StreamOffered>(&event)) {
    is_ours = offered->channel == bench::kChannel;
    if (is_ours) counterpart_.offer(*offered, !measurement_);
  } else if (const auto* readable = std::get_if<node::StreamReadable>(&event)) {
    is_ours = is_ours || counterpart_.handle_ready(readable->id);
  } else if (const auto* writable = std::get_if<node::StreamWritable>(&event)) {
    is_ours = is_ours || counterpart_.handle_ready(writable->id);
  }
  if (is_ours) settle();
  return is_ours;
}

void BenchApi::tick() {
  is_ticking_ = false;
  const Instant now = io::now();
  if (measurement_) measurement_->tick(now);
  counterpart_.tick(now);
  settle();
  daemon_.pump();
}

void BenchApi::settle() {
  if (measurement_ && measurement_->is_over()) measurement_.reset();
  if (!is_busy() || std::exchange(is_ticking_, true)) return;
  daemon_.loop().set(alarm_, io::now() + kTick);
}

}  // namespace ginnel::runtime

#include "daemon/api/bench_api.h"

#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kDefaultDuration = 5s;  // extended on high-RTT paths
// Limits on a benchmark's duration. TCP does not converge in a shorter run, and the remote
// BenchServer times out in a longer one.
constexpr Nanoseconds kDurationMin = 1s;
constexpr Nanoseconds kDurationMax = 30s;
constexpr Nanoseconds kTick = 100ms;

}  // namespace

BenchApi::BenchApi(Daemon& daemon)
    : daemon_(daemon), alarm_(daemon.loop().add_alarm([this] { tick(); })), bench_server_(daemon) {}

BenchApi::~BenchApi() { daemon_.loop().remove(alarm_); }

bool BenchApi::handle_request(const local_api::Request& request, const nlohmann::json& body,
                              const local_api::Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/bench") return false;
  start(body, responder);
  return true;
}

void BenchApi::start(const nlohmann::json& body, const local_api::Responder& responder) {
  const auto peer = resolve_remote_peer(daemon_.node(), string_at(body, "peer"));
  if (!peer) return responder.fail(peer.error());
  if (is_busy()) {
    return responder.fail({Errc::kWouldBlock, "a benchmark is already running on this node",
                           "try again in a minute"});
  }
  const Nanoseconds rtt = lookup_peer(daemon_.node(), *peer).path.rtt.value_or(0ns);
  const Nanoseconds default_duration =
      std::max(kDefaultDuration, bench::Measurement::kDefaultRoundTrips * rtt);
  const Nanoseconds duration =
      std::clamp(seconds_at(body, "seconds", default_duration), kDurationMin, kDurationMax);
  measurement_ = std::make_unique<bench::Measurement>(daemon_, responder, *peer, duration);
  daemon_.on_disconnect(responder, [this, measurement_id = ++measurement_id_] {
    if (measurement_id == measurement_id_) measurement_.reset();
  });
  tick();
}

bool BenchApi::handle(const node::Event& event) {
  bool is_ours = measurement_ && measurement_->handle(event);
  if (const auto* offered = std::get_if<node::StreamIncoming>(&event)) {
    is_ours = offered->channel == bench::kChannel;
    if (is_ours) bench_server_.handle_incoming(*offered, !measurement_);
  } else if (const auto* readable = std::get_if<node::StreamReadable>(&event)) {
    is_ours = is_ours || bench_server_.handle_ready(readable->id);
  } else if (const auto* writable = std::get_if<node::StreamWritable>(&event)) {
    is_ours = is_ours || bench_server_.handle_ready(writable->id);
  }
  if (is_ours) update_state();
  return is_ours;
}

void BenchApi::tick() {
  is_ticking_ = false;
  const Instant now = io::now();
  if (measurement_) measurement_->tick(now);
  bench_server_.tick(now);
  update_state();
  daemon_.pump();
}

void BenchApi::update_state() {
  if (measurement_ && measurement_->is_finished()) measurement_.reset();
  if (!is_busy() || std::exchange(is_ticking_, true)) return;
  daemon_.loop().set(alarm_, io::now() + kTick);
}

}  // namespace ginnel::daemon

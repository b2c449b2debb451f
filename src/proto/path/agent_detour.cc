// PathAgent: connects the PathComparator to the paths.
#include "proto/path/agent.h"

namespace ginnel::path {

Result<void, Drop> PathAgent::handle_measure(Instant now, PathId path, const Endpoint& from,
                                             ConstBytes body, const Address& reply_source) {
  const auto measure = Measure::parse(body);
  if (!measure) return Fail(measure.error());
  // Without a response, the leader cannot choose a relay that this node would not use.
  if (path == kSocket ? !find_pair(from) : !find_relay(path)) return Fail(Drop::kWrongAddress);
  outgoing_.push({.path = path,
                  .to = from,
                  .body = comparator_.handle_measure(now, path, *measure),
                  .source = path == kSocket ? reply_source : Address{}});
  on_measured(now);
  return {};
}

Result<void, Drop> PathAgent::handle_measure_ack(Instant now, PathId path, ConstBytes body) {
  const auto ack = MeasureAck::parse(body);
  if (!ack) return Fail(ack.error());
  if (!comparator_.handle_ack(now, path, *ack)) return Fail(Drop::kUnknownTransaction);
  on_measured(now);
  return {};
}

// A node that only receives must also maintain the direct path, so that it can be compared.
void PathAgent::on_measured(Instant now) {
  update_active(now);
  if (!comparator_.is_active(now)) return;
  timers_.set(Timer::kIdle, now + config_.idle_after);
  if (comparator_.detour()) request_direct(now);
}

void PathAgent::update_active(Instant now) {
  if (comparator_.detour() && find_relay(*comparator_.detour())->is_unresponsive())
    comparator_.detour_failed(now);
  std::optional<SelectedPath> next = selected_;
  if (comparator_.detour()) {
    const RelayPath& relay = *find_relay(*comparator_.detour());
    next = SelectedPath{relay.relay().path, relay.relay().endpoint, relay.path_kind()};
  }
  if (const auto previous = std::exchange(active_, next); previous != next) {
    if (next && next->path != kSocket) find_relay(next->path)->mtu().start(now);
    emit(next ? Event(PathSelected{*next}) : Event(PathLost{*previous, Reason::kNoPath}));
  }
  refresh_reason();
}

}  // namespace ginnel::path

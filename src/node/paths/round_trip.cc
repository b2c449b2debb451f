// RTT comes from the path agent between peers, from heartbeats toward a hub, and from PINGs on a
// hub.
#include "node/common/ping_ids.h"
#include "node/paths/path_manager.h"

namespace ginnel::node {
namespace {

// Upper limit for RTT samples, because the echoed timestamp is untrusted.
constexpr Nanoseconds kRttSampleMax = 5s;
// Bounds the work caused by repeated REGISTERs.
constexpr Nanoseconds kRttProbeInterval = 1s;

}  // namespace

std::optional<Nanoseconds> PathManager::rtt(const Session& session) const {
  if (session.path.agent && session.path.agent->rtt()) return session.path.agent->rtt();
  if (session.rtt()) return session.rtt();
  return session.path.rtt > 0ns ? std::optional(session.path.rtt) : std::nullopt;
}

void PathManager::probe_rtt(Instant now, Session& session) {
  if (session.path.agent || session.is_to_hub() || now < session.path.next_rtt_probe) return;
  session.path.next_rtt_probe = now + kRttProbeInterval;
  session.path.rtt_probe_pending = true;
  const wire::Ping ping{.id = kRttProbeId, .timestamp = static_cast<std::uint64_t>(now.ns)};
  (void)sessions_.push_frame(session, ping);
}

void PathManager::handle_rtt_probe_reply(Instant now, Session& session, const wire::Ping& echo) {
  const Nanoseconds sample(
      static_cast<std::int64_t>(static_cast<std::uint64_t>(now.ns) - echo.timestamp));
  if (sample < 0ns || sample > kRttSampleMax ||
      !std::exchange(session.path.rtt_probe_pending, false))
    return;
  session.path.rtt = std::max(sample, 1ns);
}

}  // namespace ginnel::node

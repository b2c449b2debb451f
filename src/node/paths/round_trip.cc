// How long the path to a node is. Between peers the path agent measures it, and toward a hub the
// heartbeats do. A hub asks each of its nodes with a PING.
#include "node/paths/paths.h"
#include "node/ping_ids.h"

namespace ginnel::node {
namespace {

// The node returns the time of our PING, and may return another one.
constexpr Nanoseconds kTripMax = 5s;
// A node that registers all the time makes no more work for it.
constexpr Nanoseconds kTestEach = 1s;

}  // namespace

std::optional<Nanoseconds> Paths::rtt(const Session& session) const {
  if (session.path.agent && session.path.agent->rtt()) return session.path.agent->rtt();
  if (session.rtt()) return session.rtt();
  return session.path.trip > 0ns ? std::optional(session.path.trip) : std::nullopt;
}

void Paths::measure_trip(Instant now, Session& session) {
  if (session.path.agent || session.is_to_hub() || now < session.path.next_trip_test) return;
  session.path.next_trip_test = now + kTestEach;
  session.path.awaits_trip = true;
  const control::Ping ping{.id = kTripTest, .stamp = static_cast<std::uint64_t>(now.ns)};
  (void)sessions_.push_frame(session, ping);
}

void Paths::handle_trip_answer(Instant now, Session& session, const control::Ping& echo) {
  const Nanoseconds trip(
      static_cast<std::int64_t>(static_cast<std::uint64_t>(now.ns) - echo.stamp));
  if (trip < 0ns || trip > kTripMax || !std::exchange(session.path.awaits_trip, false)) return;
  session.path.trip = std::max(trip, 1ns);
}

}  // namespace ginnel::node

// Packets go the way of repaired ones though their path is no bad one: why, and how long.
#include <algorithm>

#include "node/ping_ids.h"
#include "node/repair/repairs.h"

namespace ginnel::node {
namespace {

// TCP needs many round trips to recover from a loss, and on a shorter path they take no time.
constexpr Nanoseconds kLongTrip = 40ms;
// Without a loss among so many packets, the path counts as good.
constexpr std::uint64_t kTrialPackets = 1000;
// Bytes per second of a transfer. With this part of them the other end only answers it.
constexpr double kBulkRate = 100'000;
constexpr double kAnswersPart = 8;
// A path may be full between these rates. A call needs less; more is left to the forwarding
// threads.
constexpr double kFullRateMin = 32'000;
constexpr double kFullRateMax = 150e6 / 8;
// On a shorter path, what looks like a small queue is mostly a busy host.
constexpr Nanoseconds kBeyondLan = 5ms;

bool is_full(Instant now, const pace::Figures& path) {
  return now - path.full_at < 1s && path.rate < kFullRateMax;
}

// A longer path has more under way before it is busy, and some lose packets only then.
std::uint64_t trial_packets(Nanoseconds round_trip) {
  return kTrialPackets *
         static_cast<std::uint64_t>(std::max<std::int64_t>(round_trip / kLongTrip, 1));
}

}  // namespace

void Repairs::look_for_reasons(Instant now, Session& session, std::optional<Nanoseconds> rtt) {
  session.repair->demand.note(now, session.tx_total(), session.rx_total());
  if (answers_bulk(now, session) && rtt >= kLongTrip)
    keep_pacing(now, session, rtt, Pacing::kAnswers, kReviewEach);
  // The lanes' own window would leave a path idle that pauses.
  if (session.is_repaired() ? session.repair->link->path().has_pauses
                            : session.known_path().has_pauses)
    keep_pacing(now, session, rtt, Pacing::kPauses, kGoodFor);
  watch_queue(now, session, rtt);
}

// TCP finds the rate of a path by filling its queue, where small packets then wait and are lost.
// Under the pace that queue is here, and they pass it.
void Repairs::watch_queue(Instant now, Session& session, std::optional<Nanoseconds> rtt) {
  const Demand& demand = session.repair->demand;
  const bool may_fill =
      demand.out >= std::max(kFullRateMin, demand.in / kAnswersPart) && demand.out < kFullRateMax;
  if (!may_fill || session.is_repaired() || !can_repair(session)) return;
  if (session.repair->queue && session.repair->queue->rests(now)) return;
  // The lanes' own window keeps any share that it has once. Only paced senders even theirs out.
  if (const pace::Known lanes = session.known_path();
      lanes.is_full && lanes.shortest_trip >= kBeyondLan && lanes.rate < kFullRateMax) {
    return keep_pacing(now, session, lanes.shortest_trip, Pacing::kFull, QueueWatch::kForgets);
  }
  if (!session.repair->queue) session.repair->queue = std::make_unique<QueueWatch>();
  if (!session.repair->queue->asks(now, rtt)) return;
  (void)sessions_.push_frame(
      session, control::Ping{.id = kQueueTest, .stamp = static_cast<std::uint64_t>(now.ns)});
  wake(session);
}

void Repairs::handle_queue_answer(Instant now, Session& session, const control::Ping& echo) {
  const std::uint64_t trip = static_cast<std::uint64_t>(now.ns) - echo.stamp;
  const bool is_late = trip > static_cast<std::uint64_t>(QueueWatch::kForgets.count());
  if (is_late || !session.repair || !session.repair->queue || session.is_repaired()) return;
  const auto path = session.repair->queue->answer(now, Nanoseconds(trip), session.tx_total());
  if (!path) return;
  keep_pacing(now, session, path->shortest_trip, Pacing::kFull, QueueWatch::kForgets);
  if (session.is_repaired()) session.repair->link->take_over(now, *path);
}

// Repair sends one of many acknowledgements of TCP. That is worth it on a clean way back, too,
// which may be a thin one.
bool Repairs::answers_bulk(Instant now, const Session& session) {
  const SessionRepair& repair = *session.repair;
  const bool comes_repaired = repair.link && now - repair.link->last_repaired() < LossMeter::kEach;
  return comes_repaired &&
         repair.demand.in >= std::max<double>(kAnswersPart * repair.demand.out, kBulkRate);
}

void Repairs::keep_pacing(Instant now, Session& session, std::optional<Nanoseconds> rtt, Pacing why,
                          Nanoseconds time) {
  SessionRepair& repair = *session.repair;
  if (!session.is_repaired() && can_repair(session) && !session.is_repair_held(now)) {
    begin_pacing(now, session, rtt, why);
    out_.forwarding_changed();
  }
  if (repair.pacing == Pacing::kNone || now + time < repair.paced_until) return;
  repair.pacing = why;
  repair.paced_until = now + time;
}

bool Repairs::needs_trial(const Session& session, std::optional<Nanoseconds> rtt) const {
  if (!session.is_ready() || session.is_repaired() || !can_repair(session)) return false;
  return (!session.was_tried && rtt >= kLongTrip) || rates_.shapes_ip(session);
}

bool Repairs::wants_packets(const Session& session, std::optional<Nanoseconds> rtt) const {
  return session.is_repaired() || needs_trial(session, rtt) || rates_.shapes_ip(session);
}

void Repairs::try_out(Instant now, Session& session, std::optional<Nanoseconds> rtt) {
  if (needs_trial(session, rtt) && !session.is_repair_held(now))
    begin_pacing(now, session, rtt, first_reason(session));
}

Pacing Repairs::first_reason(const Session& session) const {
  return rates_.shapes_ip(session) ? Pacing::kHubRate : Pacing::kTrial;
}

void Repairs::begin_pacing(Instant now, Session& session, std::optional<Nanoseconds> rtt,
                           Pacing why) {
  LinkRepair& link = link_of(session);
  SessionRepair& repair = *session.repair;
  link.begin_sending(now, rtt, 0, session.known_path());
  if (!std::exchange(session.was_tried, true)) repair.sent_before = link.path().packets_sent;
  repair.pacing = why;
  repair.paced_until = now;
  repair.lossy_reviews = 0;
  repair.lost = link.path().packets_lost;
  review_soon(now, session);
}

void Repairs::review_pacing(Instant now, Session& session) {
  SessionRepair& repair = *session.repair;
  const pace::Figures path = repair.link->path();
  if (path.packets_lost > std::exchange(repair.lost, path.packets_lost)) {
    ++repair.lossy_reviews;
    repair.needed = now;
  }
  if (repair.pacing == Pacing::kFull && is_full(now, path)) {
    if (repair.queue && repair.queue->has_slowed(now, path.rate)) return end(now, session);
    keep_pacing(now, session, std::nullopt, Pacing::kFull, kGoodFor);
  }
  if (now - repair.needed > LossMeter::kLongest) repair.lossy_reviews = 0;
  const bool is_idle = now - repair.link->last_push() >= LinkRepair::kIdle;
  const bool has_grown = repair.pacing == Pacing::kFull && path.rate > kFullRateMax * 1.25;
  if (now >= repair.paced_until || is_idle || has_grown) {
    repair.pacing = first_reason(session);
    repair.paced_until = now;
  }
  if (repair.lossy_reviews >= LossMeter::kLooksLeast && hurts(path.loss, path.usual_trip)) {
    begin(now, session, path.loss, std::nullopt);
  } else if (repair.pacing == Pacing::kTrial && repair.lossy_reviews == 0 &&
             path.packets_sent - repair.sent_before >= trial_packets(path.shortest_trip)) {
    end_unless_full(now, session);
  } else if (is_idle) {
    repair.link->rest();  // it goes on with the next packet
    repair.next_review.reset();
  }
}

// What waits here would go into the path's queue at once, and overflow it.
void Repairs::end_unless_full(Instant now, Session& session) {
  end(now, session);
  if (is_full(now, session.repair->link->path()))
    keep_pacing(now, session, std::nullopt, Pacing::kFull, kGoodFor);
}

}  // namespace ginnel::node

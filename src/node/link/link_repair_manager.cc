#include "node/link/link_repair_manager.h"

#include <algorithm>
#include <cmath>

#include "base/timers.h"
#include "proto/wire/hello.h"

namespace ginnel::node {
namespace {

using wire::FrameType;

// Repair is not worthwhile if TCP achieves this many bytes per second unaided.
constexpr double kTcpRateEnough = 300e6 / 8;
constexpr double kSegmentBytes = 1400;
// The RTT assumed for an unmeasured path. Link repair then measures the path, and stops if it is
// not needed.
constexpr Nanoseconds kDefaultRtt = 50ms;
// Higher loss indicates an outage or a path switch.
constexpr double kOutageLoss = 0.4;
// Until this many packets have been sent, report the peer's loss measurement instead of our own.
constexpr std::uint64_t kMeasuredPacketsMin = 1000;
// An idle path is assumed to stay lossy for this long.
constexpr Nanoseconds kIdleRepairLifetime = 1h;

// TCP throughput model from Mathis et al., "The macroscopic behavior of the TCP congestion
// avoidance algorithm", 1997.
double tcp_rate(double loss, Nanoseconds rtt) {
  const double seconds = std::max(std::chrono::duration<double>(rtt).count(), 1e-5);
  return 1.22 * kSegmentBytes / (seconds * std::sqrt(loss));
}

}  // namespace

bool LinkRepairManager::loss_limits_tcp(double loss, Nanoseconds rtt) {
  return loss > 0 && tcp_rate(loss, rtt) < kTcpRateEnough;
}

bool LinkRepairManager::should_repair(double loss, std::optional<Nanoseconds> rtt) {
  return loss <= kOutageLoss && loss_limits_tcp(loss, rtt.value_or(kDefaultRtt));
}

bool LinkRepairManager::push(Instant now, Session& session, ConstBytes packet) {
  if (!session.is_repaired() || !session.is_ready()) return false;
  schedule_review(now, session);
  grant_capacity(now, *session.repair->link, LinkRepair::Direction::kOut);
  if (!session.repair->link->push(now, packet)) ++sessions_.losses_of(session).ip_packets;
  return true;
}

std::size_t LinkRepairManager::poll(Instant now, Session& session, bool defer_bulk, Bytes out,
                                    std::size_t overhead_bytes) {
  if (!session.has_repair()) return 0;
  return session.repair->link->poll(now, out, overhead_bytes, defer_bulk);
}

std::optional<congestion::SendPermit> LinkRepairManager::send_permit(Instant now,
                                                                     Session& session) {
  return session.is_repaired() ? std::optional(session.repair->link->send_permit(now))
                               : std::nullopt;
}

std::size_t LinkRepairManager::number_stream_packet(Instant now, Session& session, std::size_t size,
                                                    bool streams_backlogged,
                                                    std::size_t overhead_bytes, Bytes out) {
  schedule_review(now, session);
  return session.repair->link->number_stream_packet(now, size, streams_backlogged, overhead_bytes,
                                                    out);
}

bool LinkRepairManager::take_ip_turn(Session& session) {
  if (!session.has_repair()) return false;
  return std::exchange(session.repair->is_ip_next, !session.repair->is_ip_next);
}

void LinkRepairManager::handle_frame(Instant now, Session& session, const wire::Frame& frame,
                                     std::optional<Nanoseconds> rtt,
                                     const LinkRepair::Deliver& deliver) {
  if (frame.type == FrameType::kLossReport) {
    const auto losses = wire::parse_loss_report(frame.body);
    const double loss = losses ? losses->loss_rate() : 0;
    if (!should_repair(loss, rtt)) return;
    return config_.repair ? start_repair(now, session, loss, rtt)
                          : mark_repair_wanted(now, session, loss);
  }
  if (frame.type == FrameType::kAck && !session.has_repair()) return;
  LinkRepair& link = ensure_link(session);
  link.handle_frame(now, frame, deliver);
  grant_capacity(now, link, LinkRepair::Direction::kIn);
}

LinkRepair& LinkRepairManager::ensure_link(Session& session) {
  if (!session.repair) session.repair = std::make_unique<SessionRepair>();
  if (!session.repair->link) session.repair->link = std::make_unique<LinkRepair>();
  session.repair->link->set_overhead_max(config_.overhead_max);  // it may have been reloaded
  return *session.repair->link;
}

void LinkRepairManager::grant_capacity(Instant now, LinkRepair& link,
                                       LinkRepair::Direction direction) const {
  if (!link.needs_capacity(now, direction)) return;
  std::size_t left = kTotalCapacity;
  for (const auto& [handle, session] : sessions_.all()) {
    if (!session->has_repair() || session->repair->link.get() == &link) continue;
    left -= std::min(
        left, session->repair->link->capacity(direction) - LinkRepair::min_capacity(direction));
  }
  link.grant_capacity(now, direction, std::min(2 * link.capacity(direction), left / 4));
}

void LinkRepairManager::check_path(Instant now, Session& session, std::optional<Nanoseconds> rtt) {
  if (session.wg_client || !session.is_ready() || sessions_.egresses_over_tcp(session)) return;
  if (!session.repair) {  // allocated lazily, since most sessions are idle
    const auto is_busy = [](const wireguard::KeyPair* pair) {
      return pair->receive_stats().packets >= LossMeter::kPacketsMin;
    };
    if (std::ranges::none_of(session.key_pairs, is_busy)) return;
    session.repair = std::make_unique<SessionRepair>();
  }
  if (!session.repair->meter.is_due(now)) return;
  check_pacing_triggers(now, session, rtt);
  const auto losses = session.repair->meter.sample(now, session.key_pairs);
  if (losses && session.hello.was_ever_accepted()) {
    (void)sessions_.push_frame(session, *losses);
    wake(session);
  }
}

void LinkRepairManager::start_repair(Instant now, Session& session, double loss,
                                     std::optional<Nanoseconds> rtt) {
  if (!can_repair(session) || session.is_repair_suspended(now)) return;
  LinkRepair& link = ensure_link(session);
  session.repair->last_needed = now;
  if (link.is_sending() && session.repair->pacing == Pacing::kNone) return;
  link.start_sending(now, rtt, loss, session.path_estimate());
  link.reset_stats();
  session.repair->last_loss = now;
  session.repair->sent_before = link.path_stats().packets_sent;
  session.repair->pacing = Pacing::kNone;
  session.repair->info = {.is_on = true, .loss = loss};
  schedule_review(now, session);
  notify_changed(session);
}

void LinkRepairManager::mark_repair_wanted(Instant now, Session& session, double loss) {
  if (session.is_repaired()) return;
  if (!session.repair) session.repair = std::make_unique<SessionRepair>();
  session.repair->last_needed = now;
  session.repair->info = {.loss = loss, .is_recommended = true};
}

// The TCP transport is already reliable.
bool LinkRepairManager::can_repair(const Session& session) const {
  return config_.repair && session.hello.was_ever_accepted() &&
         !sessions_.egresses_over_tcp(session);
}

void LinkRepairManager::stop(Instant now, Session& session) {
  SessionRepair& repair = *session.repair;
  const bool was_on = std::exchange(repair.pacing, Pacing::kNone) == Pacing::kNone;
  if (was_on) repair.info = info(now, session);
  repair.info.is_on = false;
  repair.link->stop_sending();
  repair.next_evaluation = now + LinkRepair::kIdleTimeout;
  was_on ? notify_changed(session) : out_.forwarding_changed();
}

void LinkRepairManager::suspend(Instant now, const Id& peer, Nanoseconds time) {
  Session* const session = find(peer);
  if (!session) return;
  if (!session->repair) session->repair = std::make_unique<SessionRepair>();
  if (session->is_repaired()) {
    session->repair->was_on = session->repair->pacing == Pacing::kNone;
    stop(now, *session);
  }
  session->loss_probed = true;
  session->repair->suspended_until = now + time;
}

bool LinkRepairManager::resume(Instant now, const Id& peer, const wire::LossReport& losses,
                               std::optional<Nanoseconds> rtt) {
  Session* const session = find(peer);
  if (!session || !session->repair) return false;
  session->repair->suspended_until = now;
  const bool restores = std::exchange(session->repair->was_on, false) && losses.sent == 0;
  const double loss = restores ? session->repair->info.loss : losses.loss_rate();
  if (restores || should_repair(loss, rtt)) start_repair(now, *session, loss, rtt);
  return session->is_repaired();
}

LossMeter::Snapshot LinkRepairManager::loss_snapshot(const Id& peer) const {
  const Session* const session = find(peer);
  return session ? LossMeter::snapshot(session->key_pairs) : LossMeter::Snapshot();
}

void LinkRepairManager::notify_changed(const Session& session) {
  out_.forwarding_changed();
  if (session.id) emit(PeerChanged{*session.id});
}

void LinkRepairManager::handle_timeout(Instant now, Session& session,
                                       const LinkRepair::Deliver& deliver) {
  if (!session.has_repair()) return;
  LinkRepair& link = *session.repair->link;
  if (const auto due = link.next_timeout(); due && *due <= now) link.handle_timeout(now, deliver);
  auto& review = session.repair->next_evaluation;
  if (!review || *review > now) return;
  review = now + kReviewInterval;
  link.shrink();
  if (!link.is_sending()) {
    review.reset();
    return link.reset_sender();
  }
  if (session.repair->pacing != Pacing::kNone) return review_pacing(now, session);
  const congestion::PathStats path = link.path_stats();
  if (std::exchange(session.repair->lost_total, path.packets_lost) < path.packets_lost)
    session.repair->last_loss = now;
  if (loss_limits_tcp(path.loss, path.min_rtt)) session.repair->last_needed = now;
  const Nanoseconds idle = now - link.last_push();
  if (idle >= LinkRepair::kIdleTimeout) {
    link.reset_sender();
    review = link.last_push() + kIdleRepairLifetime;
  }
  if (idle >= kIdleRepairLifetime || now - session.repair->last_needed >= kCleanPeriod + idle)
    stop_unless_saturated(now, session);
}

void LinkRepairManager::schedule_review(Instant now, Session& session) {
  auto& review = session.repair->next_evaluation;
  review = std::min(review.value_or(now + kReviewInterval), now + kReviewInterval);
}

void LinkRepairManager::reset_session(Session& session) {
  const bool had_repair = session.has_repair();
  session.repair.reset();
  if (had_repair) notify_changed(session);
}

RepairInfo LinkRepairManager::info(Instant now, const Session& session) {
  if (!session.repair) return {};
  if (session.repair->info.is_recommended && now - session.repair->last_needed > kCleanPeriod)
    return {};
  RepairInfo out = session.repair->info;
  out.pacing = session.repair->pacing;
  out.is_paused = session.is_repair_suspended(now);
  if (!session.is_repaired() || out.pacing != Pacing::kNone) return out;
  const congestion::PathStats path = session.repair->link->path_stats();
  const bool is_measured = path.packets_sent - session.repair->sent_before >= kMeasuredPacketsMin;
  return {.is_on = true,
          .rate = is_measured ? path.rate : 0,
          .loss = is_measured ? path.loss : out.loss,
          .overhead = session.repair->link->overhead(),
          .repaired = session.repair->link->recovered()};
}

std::optional<Instant> LinkRepairManager::next_deadline(const Session& session) {
  if (!session.has_repair()) return std::nullopt;
  return earlier(session.repair->link->next_timeout(), session.repair->next_evaluation);
}

void LinkRepairManager::handle_rtt_change(const Session& session, std::optional<Nanoseconds> before,
                                          std::optional<Nanoseconds> rtt) {
  if (needs_slow_path(session, before) != needs_slow_path(session, rtt)) out_.forwarding_changed();
}

void LinkRepairManager::handle_route_change(Instant now, Session& session, bool is_validated) {
  session.loss_probed = false;
  if (session.repair) session.repair->queue.reset();
  if (!session.has_repair()) return;
  if (session.is_repaired() && (!is_validated || sessions_.egresses_over_tcp(session)))
    stop(now, session);
  if (!is_validated) session.repair->link->reset_sender();
  session.repair->link->restart(now);
}

}  // namespace ginnel::node

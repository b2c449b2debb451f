#include "node/paths/link/link_repair_manager.h"

#include <algorithm>

#include "base/timers.h"
#include "proto/recovery/tunables.h"
#include "proto/tunnel_arq/sender.h"

namespace ginnel::node {
namespace {

using wire::FrameType;

bool loss_limits_tcp(double loss, std::optional<Nanoseconds> rtt) {
  return loss > 0 && loss <= kTunables.mode.outage_loss &&
         plain_tcp_rate(loss, rtt.value_or(kTunables.mode.default_rtt)) <
             kTunables.mode.tcp_rate_enough;
}

// The first packets must be managed too, so until the RTT is measured, the handshake stands in.
bool has_high_rtt(const Session& session, std::optional<Nanoseconds> rtt) {
  return rtt ? *rtt >= kTunables.mode.high_rtt : session.had_slow_handshake;
}

SessionLoad* load_of(const Session& session) {
  return session.repair ? session.repair->load.get() : nullptr;
}

bool is_overruled(const Session& session, IpMode::Reason reason) {
  return load_of(session) && load_of(session)->step_aside.overrules(reason);
}

SessionRepair& repair_of(Session& session) {
  if (!session.repair) session.repair = std::make_unique<SessionRepair>();
  return *session.repair;
}

// The peer may remember packet numbers from an earlier session, so they follow the clock.
recovery::PacketNumber first_packet_number(Instant now, const Session& session) {
  const auto ticks = static_cast<recovery::PacketNumber>(std::max(now - Instant{}, 4000ns) / 4us);
  const recovery::PacketNumber next = session.repair ? session.repair->next_number : 0;
  // After hours of idling, the low 32 bits could otherwise land just behind the last number.
  constexpr auto kJumpMax = recovery::ReceivedPacketTracker::kRestartThreshold;
  return next == 0 ? ticks : std::clamp(ticks, next, next + kJumpMax);
}

std::optional<Instant> link_expiry(const Session& session) {
  const auto since = session.is_managed() ? std::nullopt : session.link()->idle_since();
  if (!since) return std::nullopt;
  const Instant expiry = *since + kTunables.link.idle_timeout;
  // A new link needs several round trips to measure the rate and the loss again. On a long path, an
  // application's transfers therefore keep their link for as long as IP packets would.
  const congestion::PathStats path = session.link()->path().stats();
  const bool is_worth_keeping =
      path.min_rtt >= kTunables.mode.high_rtt && path.packets_sent >= kTunables.meter.packets_min;
  if (!is_worth_keeping) return expiry;
  return std::max(expiry, session.data_at + kTunables.link.ip_idle_timeout);
}

void retire_link(SessionTable& sessions, SessionRepair& repair) {
  repair.next_number = repair.link->path().next_number();
  sessions.retire(std::move(repair.link));
  repair.next_review.reset();
  // The measurements are as stale as the link's, unless the traffic was only unmanaged.
  if (repair.load && !repair.load->step_aside.is_aside()) repair.load.reset();
}

}  // namespace

// --- packets

bool LinkRepairManager::push(Instant now, Session& session, ConstBytes packet,
                             std::optional<Nanoseconds> rtt) {
  if (!session.is_ready()) return false;
  if (SessionLoad* load = load_of(session)) load->ip_bytes += packet.size();
  if (shaper_.shapes_ip(session)) add_reason(now, session, IpMode::kHubRate, rtt);
  if (needs_precaution(session, rtt)) add_reason(now, session, IpMode::kPrecaution, rtt);
  if (!session.is_managed() || packet.size() > tunnel_arq::Sender::kPacketBytesMax) return false;
  PeerLink& link = use_link(now, session, rtt);
  if (link.push(now, packet)) return true;
  ++sessions_.losses_of(session).ip_packets;
  out_.count_drop(DropReason::kCongestion);
  return true;
}

Channels::Packet LinkRepairManager::next_packet(Instant now, const Session& session) {
  if (!session.link()) return {.number = first_packet_number(now, session)};
  const congestion::PathTransport& path = session.link()->path();
  Channels::Packet packet{.number = path.next_number(),
                          .permit = path.permit(now),
                          .is_probe = path.wants_data_in_probe()};
  if (packet.permit.is_lossy)
    packet.tail_fec = {session.link()->tail_fec_loss(), session.link()->overhead_max()};
  return packet;
}

PeerLink& LinkRepairManager::use_link(Instant now, Session& session,
                                      std::optional<Nanoseconds> rtt) {
  SessionRepair& repair = repair_of(session);
  if (!repair.link) {
    repair.link = std::make_unique<PeerLink>(now, rtt, first_packet_number(now, session),
                                             &sessions_.window_budget());
  }
  repair.link->set_overhead_max(config_.overhead_max);  // it may have been reloaded
  const bool is_metered = idle_.is_metered() || session.hello.is_peer_metered();
  repair.link->allow_tail_fec(config_.repair && !is_metered);
  if (session.is_managed() && !repair.next_review) repair.next_review = now + 1s;
  return *repair.link;
}

std::optional<recovery::PacketOutcome> LinkRepairManager::poll_outcome(Instant now,
                                                                       Session& session) {
  const auto outcome = session.link() ? session.link()->poll_outcome(now) : std::nullopt;
  if (!outcome) return outcome;
  session.repair->lost += outcome->is_lost;
  if (outcome->is_lost) session.repair->last_loss = now;
  return outcome;
}

void LinkRepairManager::handle_frame(Instant now, Session& session, const wire::Frame& frame,
                                     std::optional<Nanoseconds> rtt,
                                     const PeerLink::Deliver& deliver) {
  if (frame.type == FrameType::kLossReport) {
    const auto losses = out_.parsed(wire::parse<wire::LossReport>(frame.body));
    if (losses) handle_loss_report(now, session, *losses, rtt);
    return;
  }
  // A late ACK for a link that has been freed acknowledges nothing, and must not allocate a new
  // one.
  if (frame.type == FrameType::kAck && !session.link())
    return out_.count_drop(DropReason::kNotReady);
  PeerLink& link = use_link(now, session, rtt);
  out_.parsed(link.handle_frame(now, frame, deliver));
}

// --- reasons to manage IP packets

// The TCP transport is already reliable.
bool LinkRepairManager::can_manage(const Session& session) const {
  return config_.repair && session.hello.was_ever_accepted() &&
         !sessions_.egresses_over_tcp(session);
}

// Loss can start at any time. At a high RTT, TCP needs many seconds to recover from the first few
// losses, so a loss report would come too late.
bool LinkRepairManager::needs_precaution(const Session& session,
                                         std::optional<Nanoseconds> rtt) const {
  if (is_overruled(session, IpMode::kPrecaution)) return false;
  return has_high_rtt(session, rtt) && session.is_ready() && can_manage(session);
}

bool LinkRepairManager::needs_slow_path(const Session& session,
                                        std::optional<Nanoseconds> rtt) const {
  return session.is_managed() || needs_precaution(session, rtt) || shaper_.shapes_ip(session);
}

void LinkRepairManager::check_path(Instant now, Session& session, std::optional<Nanoseconds> rtt) {
  if (session.wg_client || !session.is_ready() || sessions_.egresses_over_tcp(session)) return;
  // Most sessions are idle and need no meter. The first packets also include hole punching.
  const auto is_busy = [](const wireguard::KeyPair* pair) {
    return pair->receive_stats().packets >= kTunables.meter.packets_min;
  };
  // A one-way sender receives little more than loss reports, which must bring repair back.
  const bool is_aside = load_of(session) && load_of(session)->step_aside.is_aside();
  if (!is_aside && std::ranges::none_of(session.key_pairs, is_busy)) return;
  SessionRepair& repair = repair_of(session);
  if (!repair.meter.is_due(now)) return;
  repair.demand.update(now, session.tx_total());
  const bool has_load =
      session.is_managed() || repair.demand.rate >= kTunables.mode.saturation_rate_min;
  if (has_load && !repair.load) repair.load = std::make_unique<SessionLoad>();
  if (repair.load) {
    check_benefit(now, session, rtt);
    check_saturation(now, session, rtt);
  }
  const auto losses =
      repair.meter.sample(now, session.key_pairs, std::max(overflow_at_, session.last_trial()),
                          session.has_detour() ? kTunables.meter.stray_loss_rate : 0);
  if (losses && session.hello.was_ever_accepted()) {
    (void)sessions_.push_frame(session, *losses);
    wake(session);
  }
}

void LinkRepairManager::check_benefit(Instant now, Session& session,
                                      std::optional<Nanoseconds> rtt) {
  SessionRepair& repair = *session.repair;
  StepAsidePolicy& step_aside = repair.load->step_aside;
  measure_offloaded_rate(now);
  const StepAsidePolicy::Sample sample{.total_bytes = session.tx_total() + session.rx_total(),
                                       .rtt = rtt.value_or(kTunables.mode.default_rtt),
                                       .is_managed = session.is_managed(),
                                       .is_repairing = repair.mode.has(IpMode::kLoss),
                                       .last_loss = repair.last_loss,
                                       .loss_reported_at = repair.loss_reported_at,
                                       .bulk = sample_bulk(now, session)};
  apply(now, session, step_aside.update(now, sample, load_, slowdown_), rtt);
  if (const auto limit = step_aside.rate_limit(); limit && session.link())
    session.link()->path().limit_rate(limit->rate, limit->until);
}

BenefitMonitor::Sample LinkRepairManager::sample_bulk(Instant now, Session& session) {
  SessionLoad& load = *session.repair->load;
  const std::uint64_t bytes = load.ip_bytes + session.traffic->sent_bytes.load();
  ip_bytes_ += bytes - std::min(bytes, std::exchange(load.counted_bytes, bytes).value_or(bytes));
  const PeerLink* link = session.link();
  // Packets for a rate-limited relay stay managed, whatever the verdict would be.
  const bool may_step_aside = link && !session.repair->mode.has(IpMode::kHubRate);
  return {.session = session.handle.value(),
          .ip_bytes = bytes,
          .node_ip_bytes = ip_bytes_,
          .all_bytes = session.tx_total(),
          .has_backlog = may_step_aside && link->has_ip_backlog(now),
          .path = link ? link->path().stats() : congestion::PathStats()};
}

void LinkRepairManager::apply(Instant now, Session& session, StepAsidePolicy::Change change,
                              std::optional<Nanoseconds> rtt) {
  SessionRepair& repair = *session.repair;
  const StepAsidePolicy& step_aside = repair.load->step_aside;
  switch (change) {
    case StepAsidePolicy::Change::kNone: return;
    case StepAsidePolicy::Change::kStepAside: {
      IpMode mode = repair.mode;
      for (const IpMode::Reason reason : {IpMode::kLoss, IpMode::kSaturated, IpMode::kPrecaution}) {
        if (step_aside.overrules(reason)) mode.remove(reason);
      }
      set_mode(now, session, mode);
      break;
    }
    case StepAsidePolicy::Change::kRepair: handle_loss(now, session, repair.info.loss, rtt); break;
    case StepAsidePolicy::Change::kResume: break;
  }
  // The precaution diverts packets from the fast path before it has become a reason.
  if (!rtt || has_high_rtt(session, rtt)) out_.forwarding_changed(session.handle);
}

void LinkRepairManager::measure_offloaded_rate(Instant now) {
  if (!load_.is_relieved(now) || now - offloaded_rate_at_ < kTunables.step_aside.speed_interval)
    return;
  offloaded_rate_at_ = now;
  double total = 0;
  for (const auto& [handle, session] : sessions_.all()) {
    if (const SessionLoad* load = load_of(*session)) total += load->step_aside.offloaded_rate(now);
  }
  load_.set_offloaded_rate(now, total);
}

// TCP fills the bottleneck queue, which delays and drops interactive packets. Managing it moves
// that queue here, where they can overtake.
void LinkRepairManager::check_saturation(Instant now, Session& session,
                                         std::optional<Nanoseconds> rtt) {
  SessionRepair& repair = *session.repair;
  const Instant since = std::exchange(repair.load->saturated_since, std::nullopt).value_or(now);
  if (repair.demand.rate < kTunables.mode.saturation_rate_min ||
      repair.demand.rate > kTunables.mode.saturation_rate_max || rtt < kTunables.mode.lan_rtt_max ||
      !can_manage(session) || is_overruled(session, IpMode::kSaturated))
    return;
  PeerLink& link = use_link(now, session, rtt);
  // Unmanaged packets are not acknowledged, so it takes an empty numbered one to see their queue.
  if (!session.is_managed()) link.request_rtt_sample();
  const congestion::PathStats path = link.path().stats();
  const bool is_saturated = path.smoothed_rtt - path.min_rtt >= kTunables.mode.standing_queue_min ||
                            now - path.saturated_at < kTunables.meter.sample_interval;
  if (!is_saturated || path.min_rtt < kTunables.mode.lan_rtt_max) return;
  repair.load->saturated_since = since;
  if (session.is_managed() || now - since >= kTunables.mode.saturation_time_min)
    add_reason(now, session, IpMode::kSaturated, rtt);
}

// The peer reports only recurring gaps, but stray probes make a single outage look like those. What
// they do not explain therefore takes a second report, and packets are managed in the meantime.
void LinkRepairManager::handle_loss_report(Instant now, Session& session, wire::LossReport report,
                                           std::optional<Nanoseconds> rtt) {
  const std::uint32_t strays = session.path.stray_probes.covered_by(report, session.key_pairs);
  report.lost -= std::min(report.lost, strays);
  if (!loss_limits_tcp(report.loss_rate(), rtt)) return;
  const auto previous = std::exchange(repair_of(session).loss_suspected_at, now);
  if (strays == 0 || previous > now - kTunables.meter.window) {
    handle_loss(now, session, report.loss_rate(), rtt);
  } else {
    add_reason(now, session, IpMode::kPrecaution, rtt);
  }
}

void LinkRepairManager::handle_loss(Instant now, Session& session, double loss,
                                    std::optional<Nanoseconds> rtt) {
  SessionRepair& repair = repair_of(session);
  repair.loss_reported_at = repair.last_loss = now;
  if (is_overruled(session, IpMode::kLoss)) {
    repair.load->step_aside.on_loss_report();
    repair.info.loss = loss;  // in case the traffic slows down
    return;
  }
  if (!config_.repair) repair.info = {.loss = loss, .is_recommended = true};
  const bool was_on = repair.mode.has(IpMode::kLoss), was_managed = session.is_managed();
  add_reason(now, session, IpMode::kLoss, rtt);
  if (was_on || !repair.mode.has(IpMode::kLoss)) return;
  // The link has not seen the unmanaged packets. Without the reported rate, FEC and copies would
  // start only after it had lost enough packets of its own.
  if (!was_managed) repair.link->path().set_initial_loss(loss);
  repair.link->reset_stats();
  repair.sent_before = repair.link->path().stats().packets_sent;
  repair.info = {.loss = loss};
}

void LinkRepairManager::add_reason(Instant now, Session& session, IpMode::Reason reason,
                                   std::optional<Nanoseconds> rtt) {
  if (!can_manage(session) || is_overruled(session, reason)) return;
  use_link(now, session, rtt);
  IpMode mode = session.repair->mode;
  mode.add(reason);
  set_mode(now, session, mode);
}

// Runs once per second while there is traffic.
void LinkRepairManager::review(Instant now, Session& session) {
  SessionRepair& repair = *session.repair;
  const bool had_traffic =
      repair.link->last_push() + 1s >= *std::exchange(repair.next_review, std::nullopt);
  if (!had_traffic) return;
  IpMode mode = repair.mode;
  mode.on_second_with_traffic();
  // The peer does not report the loss of very sparse traffic.
  const congestion::PathStats path = repair.link->path().stats();
  if (mode.has(IpMode::kLoss) && loss_limits_tcp(path.loss, path.min_rtt)) mode.add(IpMode::kLoss);
  // To avoid switching back and forth, the reason lasts until the rate is 25% above the limit.
  if (repair.demand.rate >
      kTunables.mode.saturation_rate_max * kTunables.mode.saturation_exit_ratio)
    mode.remove(IpMode::kSaturated);
  set_mode(now, session, mode);
  repair.next_review = now + 1s;
}

// Packets that are already queued are still sent after the session has become unmanaged.
void LinkRepairManager::set_mode(Instant now, Session& session, IpMode mode) {
  SessionRepair& repair = *session.repair;
  const bool was_on = repair.mode.has(IpMode::kLoss), is_on = mode.has(IpMode::kLoss);
  if (was_on && !is_on) repair.info = info(now, session);
  if (std::exchange(repair.mode, mode).is_managed() != mode.is_managed())
    out_.forwarding_changed(session.handle);
  if (was_on != is_on && session.id) emit(PeerChanged{*session.id});
}

RepairInfo LinkRepairManager::info(Instant now, const Session& session) {
  if (!session.repair) return {};
  const SessionRepair& repair = *session.repair;
  if (repair.info.is_recommended &&
      now - repair.loss_reported_at > kTunables.link.recommendation_lifetime)
    return {};
  if (repair.mode.has(IpMode::kLoss)) {
    const congestion::PathStats path = repair.link->path().stats();
    const std::uint64_t sent = path.packets_sent - repair.sent_before;
    return {.is_on = true,
            .rate = sent >= kTunables.link.rate_packets_min ? path.rate : 0,
            .loss = sent >= kTunables.meter.packets_min ? path.loss : repair.info.loss,
            .overhead = repair.link->overhead(),
            .repaired = repair.link->recovered()};
  }
  RepairInfo out = repair.info;
  out.is_on = false;
  if (repair.mode.has(IpMode::kPrecaution)) out.pacing = Pacing::kProbing;
  if (repair.mode.has(IpMode::kSaturated)) out.pacing = Pacing::kSaturated;
  if (repair.mode.has(IpMode::kHubRate)) out.pacing = Pacing::kHubRate;
  return out;
}

// --- time and session events

std::optional<Instant> LinkRepairManager::next_deadline(const Session& session) {
  if (!session.link()) return std::nullopt;
  return earlier(session.link()->next_timeout(),
                 earlier(session.repair->next_review, link_expiry(session)));
}

void LinkRepairManager::handle_timeout(Instant now, Session& session,
                                       const PeerLink::Deliver& deliver) {
  if (!session.link()) return;
  const auto is_due = [now](std::optional<Instant> at) { return at && *at <= now; };
  if (is_due(link_expiry(session))) return retire_link(sessions_, *session.repair);
  if (is_due(session.link()->next_timeout())) session.link()->handle_timeout(now, deliver);
  if (is_due(session.repair->next_review)) review(now, session);
  // Lets the link and its stale estimates expire. The next packet restores the reason.
  if (is_due(session.link()->last_push() + kTunables.link.ip_idle_timeout)) {
    IpMode mode = session.repair->mode;
    mode.remove(IpMode::kPrecaution);
    set_mode(now, session, mode);
  }
}

void LinkRepairManager::reset_session(Instant now, Session& session) {
  if (!session.link()) return;
  set_mode(now, session, {});
  session.repair->info = {};
  retire_link(sessions_, *session.repair);
}

// At either end, the first HELLO arrives about one RTT after its key pair was created.
void LinkRepairManager::handle_hello(Instant now, Session& session) {
  if (session.is_ready()) return;
  session.had_slow_handshake = now - session.key_pair_created >= kTunables.mode.high_rtt;
}

void LinkRepairManager::handle_route_change(Instant now, Session& session, bool is_validated) {
  if (SessionLoad* load = load_of(session))
    apply(now, session, load->step_aside.on_route_change(), std::nullopt);
  if (!session.link()) return;
  if (sessions_.egresses_over_tcp(session)) set_mode(now, session, {});
  session.link()->restart(is_validated);
}

}  // namespace ginnel::node

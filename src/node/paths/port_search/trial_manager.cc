#include "node/paths/port_search/trial_manager.h"

#include <algorithm>

#include "node/core/sockets.h"
#include "proto/path/trial_budget.h"
#include "proto/stun/request.h"

namespace ginnel::node {
namespace {

using TrialState = path::Trial::State;
using TrialStep = path::TrialFrame::Step;

constexpr TokenBucket kTrialsPerPeer{12, 1s};
// Each socket takes up to two NAT entries. Trials beyond these limits count as lost.
constexpr TokenBucket kTrialSocketsPerPeer{4, 10s}, kTrialSocketsPerNode{8, 2s};
constexpr int kTrialBurstMax = 64;  // frames per call, so that they fit the send queue
constexpr Nanoseconds kTrialStunInterval = 300ms;
constexpr std::uint8_t kTrialPrimerTtl = 2;
constexpr double kCheckExchangeBytes = 160;  // a check and its reply, with headers
constexpr int kKeptFrames = 3;  // if all are lost, the peer moves when the old path times out
// A direct path that has worked for the minimum starts a new backoff.
constexpr Nanoseconds kOutageRetryMin = 5s, kOutageRetryMax = 10min;
constexpr TokenBucket kTcpTrialsPerPeer{1, 15s};
constexpr std::uint32_t kLegTrialRateMax = 1'250'000;  // which makes up to 9 MB of filler
// A policer may drop DIAL_ME, so this leaves time for three attempts.
constexpr Nanoseconds kTrialDialTimeout = 11s, kTrialDialInterval = 100ms;

bool is_tcp_trial(const path::TrialPlan& plan) { return plan.goal == path::TrialPlan::Goal::kTcp; }

bool is_cost_trial(const path::TrialPlan& plan) {
  return plan.goal == path::TrialPlan::Goal::kCost;
}

std::optional<Endpoint> direct_endpoint_of(const Session& session) {
  if (session.udp_endpoint()) return session.udp_endpoint();
  if (PathManager::has_agent(session)) return session.path.agent->direct_endpoint();
  if (!session.is_to_hub()) return std::nullopt;
  const std::vector<Endpoint> endpoints = HubClient::endpoints_of(session);
  // Prefer the address at which TCP reaches the hub.
  for (const Endpoint& at : endpoints) {
    if (session.uses_path(kTcp) && at.address == session.route->endpoint.address) return at;
  }
  return endpoints.empty() ? std::nullopt : std::optional(endpoints.front());
}

bool has_filler(const path::Trial& trial) {
  return trial.plan().goal != path::TrialPlan::Goal::kReach && !is_cost_trial(trial.plan());
}

// Whether a trial uses up this node's budget, and makes other trials wait. Any member can request
// trials all the time, so those count only if its session carries a real part of the traffic. A hub
// does not add up the traffic of its nodes at all.
bool counts_against_node(Instant now, const Session& session, const auto& run) {
  if (run.is_requested_here) return true;
  return PathManager::has_agent(session) && !session.path.agent->has_minor_traffic(now);
}

// The long trains of one session slow down the others on the same uplink for some seconds. Any
// alternative would beat that rate, so their trials must wait.
bool is_disturbed(Instant now, const Session& session, const auto& histories,
                  const SessionTable& sessions) {
  constexpr Nanoseconds kDisturbanceTime = 5s;
  for (const auto& [handle, history] : histories) {
    const Session* const other = sessions.find(handle);
    if (!other || other == &session || !history.run) continue;
    if (!counts_against_node(now, *other, *history.run)) continue;
    const bool was_short = history.run->is_finished && history.run->trial.result().trains <= 1;
    if (!was_short && now - other->last_trial() < kDisturbanceTime) return true;
  }
  return false;
}

// Where a node's sessions overload one policer, filler displaces the others, so any alternative
// looks wider. It would also cause loss in the joint slowdown that detects this situation.
bool would_displace_own_traffic(const Session& session, const path::TrialPlan& plan) {
  if (plan.goal != path::TrialPlan::Goal::kCompare && !is_tcp_trial(plan)) return false;
  const SessionLoad* const load = session.repair ? session.repair->load.get() : nullptr;
  return load && load->step_aside.may_share_bottleneck();
}

// Without keys, STUN takes the place of a trial's frames.
bool is_unreachable_hub(const Session& session) {
  return session.is_to_hub() && !session.has_key_pair && !session.rejection();
}

bool is_direct_path_down(const Session& session) {
  if (PathManager::has_agent(session)) return session.path.agent->suspects_blocked_flow();
  return session.is_to_hub() && !session.uses_path(kSocket);
}

}  // namespace

// --- starting

void TrialManager::review(Instant now, Session& session) {
  if (is_unreachable_hub(session) && session.expected_id()) return review_outage(now, session);
  if (!session.id || !session.is_ready()) return;
  if (is_direct_path_down(session)) {
    if (session.last_data() >= now - 2s) review_outage(now, session);
  } else if (const auto found = histories_.find(session.handle); found != histories_.end()) {
    History& history = found->second;
    if (session.udp_endpoint() && now - history.down_at > kOutageRetryMin) {
      history.retry_interval = 0s;
      history.retry_at = now;
    }
  }
  if (!PathManager::has_agent(session)) return;
  const auto wanted = session.path.agent->poll_trial();
  if (!wanted) return;
  if (would_displace_own_traffic(session, wanted->plan)) return session.path.agent->cancel_trial();
  if (is_tcp_trial(wanted->plan)) {
    // The result goes to the transport selector, which may belong to another session.
    request_tcp(now, session, wanted->plan);
  } else if (request(now, session, *wanted)) {
    return;
  }
  session.path.agent->handle_trial_result(now, {});
}

// Either leg of a relayed path may be throttled, so each end tries its own.
void TrialManager::request_tcp(Instant now, Session& session, const path::TrialPlan& plan) {
  try_tcp_on_first_hop(now, session, plan);
  if (!session.is_relayed()) return;
  if (!is_running(histories_[session.handle]))
    begin(now, session, TrialState::kInviting, rng_.u32(), plan);
}

void TrialManager::try_tcp_on_first_hop(Instant now, const Session& session,
                                        const path::TrialPlan& plan) {
  const Session& hop = sessions_.first_hop(session);
  if (!transports_.can_try_tcp(hop)) return;
  History& history = histories_[hop.handle];
  if (!kTcpTrialsPerPeer.try_consume(now, history.tcp_full_at)) return;
  history.awaiting_tcp = plan;
  history.dial_deadline = now + kTrialDialTimeout;
  next_timeout_ = now;
}

void TrialManager::await_tcp(Instant now, Session& session, History& history) {
  if (now >= history.dial_deadline || !transports_.can_try_tcp(session))
    return history.awaiting_tcp.reset();
  if (now >= history.next_dial) {
    history.next_dial = now + kTrialDialInterval;
    const auto connection = transports_.connect(now, session);
    if (connection && !is_running(history)) {
      Run& run = begin(now, session, TrialState::kStarting, rng_.u32(), *history.awaiting_tcp);
      run.alternative = connection;
      run.is_requested_here = true;
      return history.awaiting_tcp.reset();
    }
  }
  next_timeout_ = earlier(next_timeout_, history.next_dial);
}

void TrialManager::review_outage(Instant now, Session& session) {
  if (!may_use_fresh_port()) return;
  History& history = histories_[session.handle];
  history.down_at = now;
  if (now < history.retry_at || is_running(history)) return;
  const bool is_first = history.retry_interval == 0s;
  history.retry_interval = std::clamp(3 * history.retry_interval, kOutageRetryMin, kOutageRetryMax);
  history.retry_at = now + history.retry_interval;
  if (is_first && is_unreachable_hub(session)) return;  // the handshake needs time
  request(now, session, {.plan = {.is_fresh_port = true}});
}

// The end that is harder to reach changes its port.
bool TrialManager::should_invite(const Session& session, const History& history) const {
  if (session.expected_id()->is_hub() != self_.id.is_hub()) return self_.id.is_hub();
  if (!PathManager::has_agent(session)) return false;
  return session.path.agent->is_peer_harder_to_reach() != history.swaps_roles;
}

bool TrialManager::request(Instant now, Session& session, const path::TrialRequest& request) {
  History& history = histories_[session.handle];
  if (is_running(history)) return false;
  const bool sends_filler = request.plan.goal != path::TrialPlan::Goal::kReach;
  if (sends_filler && is_disturbed(now, session, histories_, sessions_)) return false;
  const std::uint32_t id = rng_.u32();
  if (!request.plan.is_fresh_port) {
    Run& run = begin(now, session, TrialState::kStarting, id, request.plan);
    run.alternative = {request.route.path, request.route.endpoint};
  } else if (should_invite(session, history)) {
    begin(now, session, TrialState::kInviting, id, request.plan);
  } else if (!begin_with_socket(now, session, id, request.plan)) {
    return false;
  }
  history.run->is_requested_here = true;
  return true;
}

bool TrialManager::accept(Instant now, Session& session, const path::TrialFrame& frame) {
  const bool is_invitation = frame.step == TrialStep::kInvite;
  if (!is_invitation && frame.step != TrialStep::kOffer && frame.step != TrialStep::kStart)
    return false;
  History& history = histories_[session.handle];
  if (is_running(history) && history.run->is_requested_here) return false;
  if (socket_ && socket_->session == session.handle) return false;
  // Several peers may ask at once, and only this node sees what that costs its uplink.
  const bool is_charged =
      frame.plan.goal != path::TrialPlan::Goal::kReach && PathManager::has_agent(session);
  if (is_charged && !path::affords_trial(&paths_.measurement_budget(), frame.plan.goal))
    return false;
  if (is_charged && is_disturbed(now, session, histories_, sessions_)) return false;
  if (would_displace_own_traffic(session, frame.plan)) return false;
  path::TrialPlan plan = frame.plan;
  plan.is_sender = !plan.is_sender;
  // The peer finds our relayed path throttled, and asks us to try TCP on our own leg. That trial
  // runs in the session with the relay, so none begins in this one.
  if (is_tcp_trial(plan) && is_invitation) {
    // The peer names the rate, so it must have exchanged at least a second of such traffic.
    const bool is_plausible =
        plan.rate <= (plan.is_sender ? session.tx_total() : session.rx_total());
    if (is_charged && session.is_relayed() && is_plausible)
      try_tcp_on_first_hop(now, session, plan);
    return false;
  }
  if (!kTrialsPerPeer.try_consume(now, history.requests_full_at)) return false;
  const auto runs_tcp_trial = [](const auto& entry) {
    return is_running(entry.second) && is_tcp_trial(entry.second.run->trial.plan());
  };
  if (is_tcp_trial(plan) && std::ranges::any_of(histories_, runs_tcp_trial)) return false;
  if (is_tcp_trial(plan) && !kTcpTrialsPerPeer.try_consume(now, history.tcp_full_at)) return false;
  if (is_invitation) return begin_with_socket(now, session, frame.id, plan);
  begin(now, session, TrialState::kListening, frame.id, plan);
  return true;
}

TrialManager::Run& TrialManager::begin(Instant now, Session& session, TrialState state,
                                       std::uint32_t id, const path::TrialPlan& plan) {
  History& history = histories_[session.handle];
  next_timeout_ = now;
  return history.run.emplace(Run{{now, state, id, plan, rng_.u32() | 1}, session.route});
}

bool TrialManager::begin_with_socket(Instant now, Session& session, std::uint32_t id,
                                     const path::TrialPlan& plan) {
  const Id peer = *session.expected_id();
  if (self_.id.is_hub() && !peer.is_hub()) return false;  // nodes know only its main port
  const auto remote = direct_endpoint_of(session);
  if (!may_use_fresh_port() || socket_ || !remote) return false;
  if (remote->address.is_loopback()) return false;
  if (!sockets_.can_keep(peer, *remote)) return false;
  if (!kTrialSocketsPerPeer.try_consume(now, histories_[session.handle].sockets_full_at) ||
      !kTrialSocketsPerNode.try_consume(now, sockets_full_at_))
    return false;
  socket_ = Socket{session.handle, peer, stun::make_transaction(rng_.array<12>())};
  if (is_unreachable_hub(session)) socket_->hub_endpoints = HubClient::endpoints_of(session);
  begin(now, session, TrialState::kMapping, id, plan).alternative = {kTrialSocket, *remote};
  return true;
}

// --- opening the peer's NAT

void TrialManager::map_socket(Instant now, Run& run) {
  if (!std::exchange(socket_->is_open, true)) sockets_.open_trial_socket();
  if (!socket_->hub_endpoints.empty()) return send_stun(now, kTrialSocket, socket_->hub_endpoints);
  if (socket_->peer.is_hub()) return run.trial.start(now);
  std::optional<Endpoint> server;
  for (const auto& [handle, hub] : sessions_.hubs()) {
    const auto at = hub->is_to_online_hub() ? hub->udp_endpoint() : std::nullopt;
    if (!at || at->address.is_v4() != run.alternative->endpoint.address.is_v4()) continue;
    if (!server || server->address.is_private()) server = at;  // which may be inside our NAT
  }
  if (!server) return run.trial.start(now);
  send_stun(now, kTrialSocket, {*server});
}

void TrialManager::send_stun(Instant now, PathId path, const std::vector<Endpoint>& servers) {
  if (now < socket_->next_request) return;
  socket_->next_request = now + kTrialStunInterval;
  std::array<std::byte, stun::kRequestBytes> bytes;
  stun::write_request({.transaction = socket_->transaction}, bytes);
  for (const Endpoint& to : servers) {
    if (socket_->hub_endpoints.empty() || paths_.consume_probe_budget(now, to.address))
      out_.send({.path = path, .to = to}, bytes);
  }
}

void TrialManager::handle_stun_response(Instant now, const Endpoint& from, ConstBytes bytes) {
  Session* const session = socket_ ? find(socket_->session) : nullptr;
  if (!session) return;
  Run& run = *histories_.at(session->handle).run;
  const auto message = stun::Message::parse(bytes);
  const auto mapped = message ? stun::mapped_address(*message, socket_->transaction) : std::nullopt;
  if (!mapped) return;
  next_timeout_ = now;
  if (!socket_->hub_endpoints.empty()) return handle_hub_response(now, run, from);
  if (run.trial.state() != TrialState::kMapping) return;
  send(now, *session, *run.alternative, run.trial.frame(TrialStep::kAnswer), kTrialPrimerTtl);
  run.trial.offer(now, mapped->port);
}

void TrialManager::handle_hub_response(Instant now, Run& run, const Endpoint& from) {
  if (std::ranges::count(socket_->hub_endpoints, from) == 0) return;
  if (run.trial.state() != TrialState::kMapping) return run.trial.abort(now);  // both ports work
  run.alternative->endpoint = from;
  socket_->hub_endpoints = {from};
  socket_->transaction = stun::make_transaction(rng_.array<12>());
  run.trial.check_old_port(now);
}

void TrialManager::punch(Instant now, Session& session, const path::Trial& trial,
                         std::uint16_t port) {
  const auto remote = direct_endpoint_of(session);
  if (!remote || !config_.punch || !PathManager::has_agent(session)) return;
  const Endpoint to{remote->address, port};
  if (!kTrialsPerPeer.try_consume(now, histories_[session.handle].requests_full_at)) return;
  if (PathManager::is_acceptable(session, to) && paths_.consume_probe_budget(now, to.address))
    send(now, session, {kSocket, to}, trial.frame(TrialStep::kAnswer));
}

// --- running

void TrialManager::handle_frame(Instant now, Session& session, const wireguard::Route& from,
                                ConstBytes body) {
  const auto frame = out_.parsed(wire::parse<path::TrialFrame>(body));
  if (!frame) return;
  session.rx_bytes -= std::min<std::uint64_t>(body.size(), session.rx_bytes);  // it is not traffic
  std::optional<Run>& run = histories_[session.handle].run;
  const bool is_known = run && run->trial.id() == frame->id;
  if (!is_known && !accept(now, session, *frame)) return;
  switch (frame->step) {
    case TrialStep::kOffer:
      punch(now, session, run->trial, static_cast<std::uint16_t>(frame->value));
      break;
    case TrialStep::kStart:
      if (!run->alternative) run->alternative = from;
      break;
    case TrialStep::kReady:
      if (!run->alternative || from.endpoint != run->alternative->endpoint) return;
      break;
    case TrialStep::kFiller:
      if (run->trial.state() == TrialState::kReceiving) charge_filler(now, session, *run);
      break;
    case TrialStep::kCheck:
      return send(now, session, from, run->trial.frame(TrialStep::kCheckReply, frame->value));
    case TrialStep::kKept:
      if (from == run->alternative && from.path == kSocket && PathManager::has_agent(session))
        session.path.agent->handle_port_change(now, from.endpoint);
      return;
    default: break;
  }
  run->trial.handle_frame(now, *frame);
  if (frame->step != TrialStep::kFiller) next_timeout_ = now;
}

// Sockets open and close only here, so that the driver sees the commands before the datagrams.
Session* TrialManager::handle_timeout(Instant now) {
  if (!next_timeout_ || now < next_timeout_) return nullptr;
  next_timeout_.reset();
  if (socket_ && !find(socket_->session)) close_socket();
  std::erase_if(histories_, [&](const auto& entry) { return !find(entry.first); });
  Session* moved = nullptr;
  for (auto& [handle, history] : histories_) {
    Session& session = *find(handle);
    if (history.awaiting_tcp) await_tcp(now, session, history);
    if (!history.run) continue;
    advance(now, session, history);
    const bool has_ended = is_running(history) && history.run->trial.state() == TrialState::kDone;
    if (has_ended && finish(now, session, history)) moved = &session;
    next_timeout_ = earlier(next_timeout_, history.run->trial.next_timeout());
  }
  return moved;
}

void TrialManager::advance(Instant now, Session& session, History& history) {
  Run& run = *history.run;
  if (is_running(history) && has_filler(run.trial)) session.path.trial_at = now;
  if (run.trial.state() == TrialState::kMapping) map_socket(now, run);
  for (int i = 0; i < kTrialBurstMax; ++i) {
    const auto output = run.trial.poll(now);
    if (!output) return;
    auto route = output->via == path::Trial::Via::kCurrent ? session.route : run.alternative;
    if (!route) continue;
    if (output->via == path::Trial::Via::kDirect) route->path = kSocket;
    if (output->frame.step == TrialStep::kCheck && socket_ && !socket_->hub_endpoints.empty()) {
      send_stun(now, kSocket, socket_->hub_endpoints);
      continue;
    }
    if (output->frame.step == TrialStep::kCheck && is_cost_trial(run.trial.plan()))
      paths_.measurement_budget().spend(kCheckExchangeBytes);
    if (output->frame.step == TrialStep::kFiller) {
      if (!may_send_filler(session, history)) return run.trial.abort(now);
      charge_filler(now, session, run);
      if (history.filler_bytes <= 2 * session.tx_total())
        history.filler_bytes += path::TrialFrame::kFillerBytes;
      // The short train often shares the bottleneck, where it would leave a standing queue.
      const bool is_full = run.trial.plan().goal == path::TrialPlan::Goal::kCompare;
      if (is_full && output->frame.train == 0 && session.link())
        session.link()->path().yield(now, path::TrialFrame::kFillerBytes);
    }
    const bool is_unproven =
        route->path == kTrialSocket && !session.uses_path(kSocket) && !session.has_direct_path();
    if (is_unproven && !paths_.consume_probe_budget(now, route->endpoint.address)) continue;
    send(now, session, *route, output->frame);
  }
}

// A peer cannot move a running train, or obtain much more filler than it has obtained data.
bool TrialManager::may_send_filler(const Session& session, const History& history) {
  const Run& run = *history.run;
  if (session.route != run.current) return false;
  if (history.filler_bytes <= 2 * session.tx_total()) return true;
  // A session with a relay does not count the data that is relayed. Its TCP trials are limited in
  // number and size instead, and the connection proves that the filler does not go to a third
  // party.
  if (!is_tcp_trial(run.trial.plan()) || !run.alternative || !session.uses_path(kSocket))
    return false;
  if (run.trial.plan().rate > kLegTrialRateMax) return false;
  if (run.is_requested_here) return true;
  return run.alternative->path == kTcp &&
         run.alternative->endpoint.address == run.current->endpoint.address;
}

// The filler that we send always counts. A member that has finished a large download could
// otherwise have us send twice as much again, without congestion control.
void TrialManager::charge_filler(Instant now, const Session& session, const Run& run) {
  const bool is_sent = run.trial.plan().is_sender && PathManager::has_agent(session);
  if (is_sent || counts_against_node(now, session, run))
    paths_.measurement_budget().spend(path::TrialFrame::kFillerBytes);
}

// Returns true if the session's route now starts at another port.
bool TrialManager::finish(Instant now, Session& session, History& history) {
  Run& run = *history.run;
  run.is_finished = true;
  const path::TrialResult& result = run.trial.result();
  // The fresh port did not get through, so the other end opens it next time.
  if (run.trial.plan().is_fresh_port && !result.is_answered)
    history.swaps_roles = !history.swaps_roles;
  if (run.is_requested_here && is_tcp_trial(run.trial.plan())) {
    if (result.trains > 0) transports_.handle_trial_result(now, session, result.is_better);
  } else if (run.is_requested_here && run.trial.plan().goal != path::TrialPlan::Goal::kReach &&
             PathManager::has_agent(session)) {
    session.path.agent->handle_trial_result(now, result);
    paths_.process_events(now, session);
  }
  if (!socket_ || socket_->session != session.handle) return false;
  const wireguard::Route direct{kSocket, run.alternative->endpoint};
  const bool keeps = result.is_better && session.expected_id() == socket_->peer &&
                     sockets_.can_keep(socket_->peer, direct.endpoint);
  if (keeps) {
    sockets_.keep_trial_socket(now, session, direct.endpoint);
    idle_.record_use(now);  // ends the backoff of handshakes
    for (int i = 0; i < kKeptFrames; ++i)
      send(now, session, direct, run.trial.frame(TrialStep::kKept));
    const char* const fault = is_cost_trial(run.trial.plan()) ? "slow or lossy"
                              : result.trains > 0             ? "throttled"
                                                              : "blocked";
    out_.notice(Notice::Level::kInfo, {},
                "moved to a new source port, because the UDP flow to " + direct.endpoint.text() +
                    " was " + fault);
  }
  close_socket();
  return keeps && session.route == direct;
}

void TrialManager::close_socket() {
  sockets_.close_trial_socket();
  socket_.reset();
}

void TrialManager::send(Instant now, Session& session, const wireguard::Route& route,
                        const path::TrialFrame& frame, std::uint8_t ttl) {
  std::array<std::byte, path::TrialFrame::kFillerBytes> bytes;
  frame_sender_->seal_and_send(now, session, route, {},
                               Bytes(bytes).first(wire::write_frame(frame, bytes)), ttl);
}

}  // namespace ginnel::node

#include "api/broker/distributor.h"

#include <algorithm>

#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel::broker {
namespace {

using node::KcpStreamKind;
using Outcome = Settle::Outcome;

// Marks the flow of a channel's datagrams, which must not use up the window of its messages.
constexpr std::uint64_t kDatagramFlow = 1;
// Likewise for what observers get, so that a slow one cannot delay a consumer.
constexpr std::uint64_t kObserverFlow = 2;

node::Flow observer_window(node::Flow flow) {
  flow.key.stream = kObserverFlow;
  return flow;
}

Outcome outcome_of(const wire::Reply& reply) {
  using Code = wire::ReplyCode;
  if (reply.code == Code::kOk) return Outcome::kHandled;
  if (reply.code != Code::kFailed) return Outcome::kDeclined;
  return reply.is_handler_failure() ? Outcome::kFailed : Outcome::kRejected;
}

std::size_t delivery_cost(const node::IncomingParcel& parcel) {
  return parcel.buffer->size() + parcel.headers.size() +
         (parcel.is_call() ? kCallOverheadBytes : wire::kParcelOverheadBytes);
}

}  // namespace

std::string peer_name(const node::Node& core, Instant now, const Id& id) {
  if (id == core.self().id) return core.self().name;
  if (const node::Peer* peer = core.directory().find(id)) return peer->record.name;
  const auto info = core.status().peer_info(now, id);
  return info ? info->name : std::string();
}

// --- Subscriptions

bool Distributor::subscribe(Instant now, ClientId client, const Subscribe& command) {
  auto& subscribers = clients_[client].subscribers;
  const node::KcpStreamKey pattern{
      command.topic.is_requests() ? KcpStreamKind::kRequests : KcpStreamKind::kMessages,
      command.topic.channel};
  if (subscribers.contains(command.subscription)) return true;  // repeated after a reconnection
  if (subscribers.size() == kSubscriptionsMax || node::is_reserved_channel(pattern.channel))
    return false;
  subscribers[command.subscription] = {client, command.subscription, pattern,
                                       command.topic.is_observer, ++last_serial_};
  Subscriber& added = subscribers[command.subscription];
  added.concurrency = command.topic.concurrency;
  added.max_running_time = command.topic.max_running_time;
  subscribers_[pattern].push_back(&added);
  grant_soon(now);
  if (command.topic.is_observer) {
    core_.receiver().add_observer(pattern.channel);
  } else {
    core_.receiver().subscribe(pattern.channel, pattern.kind);
  }
  return true;
}

void Distributor::unsubscribe(Instant now, ClientId client, std::uint64_t subscription) {
  Client& state = clients_[client];
  const auto entry = state.subscribers.extract(subscription);
  if (entry.empty()) return;
  const node::KcpStreamKey& pattern = entry.mapped().pattern;
  state.with_missed.erase(subscription);
  grant_soon(now);
  std::erase(subscribers_[pattern], &entry.mapped());
  if (subscribers_[pattern].empty()) subscribers_.erase(pattern);
  if (entry.mapped().is_observer) return core_.receiver().remove_observer(pattern.channel);
  core_.receiver().unsubscribe(pattern.channel, pattern.kind);
  if (pattern.kind == KcpStreamKind::kRequests || entry.mapped().open_deliveries == 0) return;
  for (const auto& [flow, bytes] : state.consumed.owners()) {
    if (flow.key.kind != pattern.kind) continue;
    FlowState& open = flows_.at(flow);
    if (subscribers_of({flow.key.kind, flow.key.channel}).consumers.empty())
      open.is_draining |= open.open_parcels > open.unordered_parcels;
  }
}

void Distributor::disconnect(Instant now, ClientId client) {
  const Client& state = clients_[client];
  while (!state.subscribers.empty()) unsubscribe(now, client, state.subscribers.begin()->first);
  while (!state.deliveries.empty())
    settle(now, client, {state.deliveries.begin()->first, Outcome::kAborted});
  clients_.erase(client);
}

Distributor::Subscribers Distributor::subscribers_of(const node::KcpStreamKey& key) const {
  Subscribers out;
  subscribers_.for_each_match(key, [&](const auto& list) {
    // Only the longest match gets requests.
    if (key.kind == KcpStreamKind::kRequests && !out.consumers.empty()) return;
    for (Subscriber* subscriber : list)
      (subscriber->is_observer ? out.observers : out.consumers).push_back(subscriber);
  });
  return out;
}

// --- Delivery

void Distributor::handle(Instant now, const node::Event& event) {
  if (const auto* message = std::get_if<node::MessageReady>(&event)) {
    resume(now, {message->from, {KcpStreamKind::kMessages, message->channel}});
  } else if (const auto* request = std::get_if<node::RequestReady>(&event)) {
    resume(now, {request->from, {KcpStreamKind::kRequests, request->channel}});
  } else if (const auto* datagram = std::get_if<node::DatagramReceived>(&event)) {
    deliver_datagram(now, *datagram);
  } else if (const auto* reduced = std::get_if<node::AccessReduced>(&event)) {
    retract_denied(*reduced);
  } else if (const auto* recalled = std::get_if<node::JobRecalled>(&event)) {
    recall(*recalled);
  } else if (std::holds_alternative<node::ReceiverAlarm>(event)) {
    handle_job_alarm(now);
  } else if (const auto* canceled = std::get_if<node::RequestCanceled>(&event)) {
    cancel_requests(*canceled);
  }
}

void Distributor::cancel_requests(const node::RequestCanceled& canceled) {
  auto it = requests_.lower_bound({canceled.from, canceled.id.value_or(0)});
  while (it != requests_.end() && it->from == canceled.from &&
         it->id == canceled.id.value_or(it->id)) {
    OpenParcel& open = *clients_.at(it->client).deliveries.at(it->delivery).open;
    if (open.parcel.arrival > canceled.last_arrival) {
      ++it;
      continue;
    }
    open.is_canceled = true;
    notify_(it->client, Abandoned{it->delivery});
    it = requests_.erase(it);
  }
}

void Distributor::retract_denied(const node::AccessReduced& change) {
  std::set<node::Flow> denied;
  for (const auto& [flow, state] : flows_) {
    if (change.evicted ? flow.peer == *change.evicted : !core_.receiver().is_allowed(flow))
      denied.insert(flow);
  }
  for (const auto& [id, client] : clients_) {
    std::set<Retract> retractions;
    for (const auto& [number, delivery] : client.deliveries) {
      const node::Flow& flow = delivery.open->window;
      if (!denied.contains(flow)) continue;
      delivery.open->is_denied = true;
      retractions.insert({delivery.subscription, flow.peer, flow.key.channel});
    }
    for (const Retract& retraction : retractions) notify_(id, retraction);
  }
}

bool Distributor::has_capacity(const Subscriber& subscriber, const node::Flow& flow,
                               std::size_t window) const {
  const Client& client = clients_.at(subscriber.client);
  // Observers have a separate total, of half the size.
  if (subscriber.is_observer)
    return fits_window({client.observed.usage(flow), 2 * client.observed.total_usage()}, window, 1);
  return fits_window({client.consumed.usage(flow), client.consumed.total_usage()}, window, 1);
}

Distributor::Subscriber* Distributor::choose_responder(Instant now,
                                                       const std::vector<Subscriber*>& responders,
                                                       const node::Flow& flow) {
  if (responders.size() == 1) return responders.front();
  std::vector<decltype(selector_)::Candidate> candidates;
  for (const Subscriber* responder : responders) {
    candidates.push_back({.member = responder->serial,
                          .penalty = !has_capacity(*responder, flow, kCallWindowBytes),
                          .load = responder->open_deliveries});
  }
  return responders[selector_.choose(now, flow.key, candidates)];
}

// A sender sees only this node. If one of several programs here fails each call, the answers of the
// others hide that from the sender, so this node must eject the program itself. As in
// MessageSender::fail_listener(), a durable message that has failed before does not count.
void Distributor::count_outcome(Instant now, const Subscriber& responder,
                                const node::IncomingParcel& parcel, Outcome outcome) {
  if (responder.is_observer || (!parcel.is_request() && !parcel.is_to_any())) return;
  const node::KcpStreamKey& key = parcel.flow.key;
  if (outcome == Outcome::kHandled || outcome == Outcome::kRejected)
    return selector_.handle_answer(now, key, responder.serial);
  if (outcome != Outcome::kFailed || parcel.durable.deliveries > 0) return;
  selector_.handle_failure(now, key, responder.serial, Errc::kReplyFailed,
                           subscribers_of(key).consumers, &Subscriber::serial);
}

void Distributor::resume(Instant now, const node::Flow& flow) {
  const Subscribers subscribers = subscribers_of(flow.key);
  const auto& [consumers, observers] = subscribers;
  const bool is_request = flow.key.kind == KcpStreamKind::kRequests;
  const auto is_ready = [&](const Subscriber* subscriber) {
    // Credit limits durable messages. Running ones must not keep the next from a free slot.
    const bool has_calls = is_request || job_flows_.contains(flow);
    return has_capacity(*subscriber, flow, has_calls ? kCallWindowBytes : kMessageWindowBytes);
  };
  const auto state = flows_.find(flow);
  const bool is_draining = state != flows_.end() && state->second.is_draining;
  if (state != flows_.end()) state->second.is_blocked = false;
  if (consumers.empty() && observers.empty()) return;
  while (!is_draining && (consumers.empty() || std::ranges::any_of(consumers, is_ready))) {
    auto parcel = core_.receiver().take(now, flow.peer, flow.key.channel, flow.key.kind);
    if (!parcel) return;
    distribute(now, *std::move(parcel), subscribers);
  }
  if (flows_.contains(flow)) flows_.at(flow).is_blocked = true;
}

void Distributor::distribute(Instant now, node::IncomingParcel parcel,
                             const Subscribers& subscribers) {
  // The format lets a request claim to be durable, but adoption would change the ID by which
  // `requests_` knows it.
  if (parcel.is_request()) parcel.durable = {};
  if (parcel.durable && adopt_job(now, parcel)) return;
  const auto& [consumers, observers] = subscribers;
  if (!observers.empty() && !parcel.is_observed) {
    OpenParcel copy{.parcel = parcel, .window = observer_window(parcel.flow), .needs_ack = false};
    // An observer is subject to neither the order nor the count of deliveries.
    copy.parcel.durable = {parcel.durable.id, parcel.durable.deliveries};
    deliver(now, std::move(copy), observers);
    parcel.is_observed = true;
  }
  if (consumers.empty()) return core_.receiver().set_aside(now, std::move(parcel));
  auto candidates = consumers;
  if (parcel.durable && !narrow_for_job(now, parcel, candidates))
    return core_.receiver().reject(parcel, wire::MessageNack::Code::kOverloaded);
  if (!parcel.is_request() && !parcel.is_to_any())
    return deliver(now, {std::move(parcel)}, consumers);
  Subscriber* const chosen = choose_responder(now, candidates, parcel.flow);
  deliver(now, {std::move(parcel)}, {chosen});
}

void Distributor::deliver_datagram(Instant now, const node::DatagramReceived& datagram) {
  const auto batch = std::make_shared<ByteVector>();
  wire::append_message(*batch, datagram.data);
  const node::Flow flow{datagram.from, {KcpStreamKind::kMessages, datagram.channel, kDatagramFlow}};
  auto [recipients, observers] = subscribers_of({KcpStreamKind::kMessages, datagram.channel});
  recipients.insert(recipients.end(), observers.begin(), observers.end());
  deliver(now, {.parcel = {.flow = flow, .buffer = batch, .data = *batch}, .needs_ack = false},
          recipients);
}

void Distributor::deliver(Instant now, OpenParcel next,
                          const std::vector<Subscriber*>& subscribers) {
  const auto open = std::make_shared<OpenParcel>(std::move(next));
  const node::IncomingParcel& parcel = open->parcel;
  const node::Flow& window = open->window;
  const ConstBytes data = parcel.data;
  // Decided in advance, since the subscriptions of one program share its window.
  auto recipients = subscribers;
  std::erase_if(recipients, [&](Subscriber* subscriber) {
    const std::size_t lag_max =
        window.key.stream == kDatagramFlow ? kMessageWindowBytes : kCallWindowBytes;
    if (has_capacity(*subscriber, window, lag_max)) return false;
    subscriber->missed += parcel.is_call() ? 1 : wire::count_messages(data);
    clients_.at(subscriber->client).with_missed.insert(subscriber->id);
    return true;
  });
  // resume() takes a parcel only if some subscription has space, but that need not be the one that
  // was chosen for it. Copies and datagrams are not flow-controlled at all.
  if (recipients.empty()) {
    if (open->needs_ack && parcel.is_call())
      core_.receiver().reject(parcel, wire::MessageNack::Code::kOverloaded);
    return;
  }
  open->is_incomplete = recipients.size() < subscribers.size();
  ++flows_[window].open_parcels;
  if (parcel.durable && parcel.is_to_any()) ++flows_[window].unordered_parcels;
  // One subscriber's acknowledgment must not let the message expire for another.
  const bool may_expire = parcel.is_call() && open->needs_ack && recipients.size() == 1;
  wire::Durable durable = parcel.durable;
  if (parcel.is_to_any()) durable.label = 0;  // a program needs labels only to keep the order
  for (Subscriber* subscriber : recipients) {
    Client& client = clients_.at(subscriber->client);
    ++last_delivery_;
    ++subscriber->open_deliveries;
    open->pending.push_back(subscriber->client);
    client.deliveries.emplace(
        last_delivery_,
        OpenDelivery{open, subscriber->id, subscriber->is_observer, subscriber->max_running_time});
    if (parcel.durable && !subscriber->is_observer)
      open_job(now, *subscriber, open, last_delivery_);
    client.windows(subscriber->is_observer).add(window, delivery_cost(parcel));
    if (parcel.is_request())
      requests_.insert({parcel.flow.peer, parcel.id, subscriber->client, last_delivery_});
    notify_(subscriber->client,
            Deliver{.delivery = last_delivery_,
                    .subscription = subscriber->id,
                    .from = parcel.flow.peer,
                    .from_name = peer_name(core_, now, parcel.flow.peer),
                    .channel = parcel.flow.key.channel,
                    .is_call = parcel.is_call(),
                    .deadline = may_expire ? *parcel.deadline : now + kTimeoutMax,
                    .durable = durable,
                    .buffer = parcel.buffer,
                    .offset = parcel.buffer->size() - data.size(),
                    .headers = parcel.headers});
  }
}

// --- Settlement

std::optional<node::IncomingParcel> Distributor::take_request(Instant now, ClientId client,
                                                              std::uint64_t delivery,
                                                              const wire::Reply& reply) {
  const auto& deliveries = clients_[client].deliveries;
  const auto it = deliveries.find(delivery);
  if (it == deliveries.end() || !it->second.open->parcel.is_request()) return std::nullopt;
  const auto open = it->second.open;
  open->needs_ack = false;
  settle(now, client, {delivery, outcome_of(reply)});
  return std::move(open->parcel);
}

bool Distributor::report_failure(ClientId client, const HandlerFailed& command) {
  const auto& deliveries = clients_[client].deliveries;
  const auto it = deliveries.find(command.delivery);
  if (it == deliveries.end()) return false;
  const OpenParcel& open = *it->second.open;
  if (open.needs_ack) core_.receiver().report_failure(open.parcel, command.reason, command.indexes);
  return true;
}

bool Distributor::settle(Instant now, ClientId client, const Settle& command) {
  Client& state = clients_[client];
  const auto entry = state.deliveries.extract(command.delivery);
  if (entry.empty()) return false;
  OpenParcel& open = *entry.mapped().open;
  const node::Flow& flow = open.window;
  if (open.parcel.is_request())
    requests_.erase({flow.peer, open.parcel.id, client, command.delivery});
  const bool was_full = state.consumed.total_usage() >= kProgramBytesMax;
  state.windows(entry.mapped().is_to_observer).remove(flow, delivery_cost(open.parcel));
  if (entry.mapped().is_job()) close_job(now, client, entry.mapped(), command);
  const auto subscriber = state.subscribers.find(entry.mapped().subscription);
  if (subscriber != state.subscribers.end()) {
    --subscriber->second.open_deliveries;
    count_outcome(now, subscriber->second, open.parcel, command.outcome);
  }
  for (const std::uint64_t id : std::exchange(state.with_missed, {}))
    notify_(client, Missed{id, std::exchange(state.subscribers.at(id).missed, 0)});

  open.pending.erase(std::ranges::find(open.pending, client));
  // One consumer of a durable message must not hide the failure of another.
  const bool needs_all = static_cast<bool>(open.parcel.durable);
  open.result.outcome = std::max(open.result.outcome, command.outcome);
  open.is_incomplete |= command.outcome != Outcome::kHandled;
  if (needs_all && open.is_incomplete && open.result.outcome == Outcome::kHandled)
    open.result.outcome = Outcome::kAborted;
  open.result.handled = std::max(open.result.handled, command.handled);
  // For an ordinary message, the first program that has finished with it decides the outcome.
  // Waiting for the others would let one suspended process block the sender.
  const bool is_program_done = !needs_all && open.result.outcome >= Outcome::kHandled &&
                               std::ranges::count(open.pending, client) == 0;
  if ((is_program_done || open.pending.empty()) && std::exchange(open.needs_ack, false))
    send_ack(now, open);

  FlowState& flow_state = flows_.at(flow);
  const bool is_blocked = flow_state.is_blocked;
  if (open.pending.empty() && open.parcel.durable && open.parcel.is_to_any())
    --flow_state.unordered_parcels;
  if (open.pending.empty() && --flow_state.open_parcels == 0) flows_.erase(flow);
  if (was_full) {
    core_.receiver().schedule_review();  // other flows are waiting too
  } else if (is_blocked) {
    resume(now, open.parcel.flow);
  }
  return true;
}

void Distributor::send_ack(Instant now, const OpenParcel& open) {
  using Code = wire::MessageNack::Code;
  node::MessageReceiver& receiver = core_.receiver();
  const Outcome outcome = open.result.outcome;
  if (outcome == Outcome::kHandled) ledger_.record_success(open.parcel);
  if (outcome == Outcome::kHandled) return receiver.acknowledge(open.parcel);
  if (outcome == Outcome::kFailed) return receiver.reject(open.parcel, Code::kHandlerFailed);
  if (outcome == Outcome::kRejected) return receiver.reject(open.parcel, Code::kRejected);
  if (outcome == Outcome::kShed) return receiver.reject(open.parcel, Code::kOverloaded);
  node::IncomingParcel rest = open.parcel;
  if (!rest.is_call()) {
    rest.data = wire::skip_messages(rest.data, open.result.handled);
    rest.handled += static_cast<std::uint32_t>(open.result.handled);
    if (rest.data.empty()) return receiver.acknowledge(rest);
  }
  if (open.is_denied)
    return receiver.reject(rest, outcome == Outcome::kAborted ? Code::kAborted : Code::kDenied);
  if (outcome == Outcome::kAborted) return receiver.reject(rest, Code::kAborted);
  if (open.is_canceled || (rest.is_call() && *rest.deadline <= now)) return;  // nobody waits
  if (open.is_recalled) return receiver.reject(rest, Code::kReturned);
  // The subscription has ended without handling the parcel. Requests have no order, and a draining
  // flow has delivered nothing since, so the next subscriber can have it.
  if (rest.is_request() || flows_.at(open.window).is_draining)
    return receiver.put_back(now, std::move(rest));
  receiver.reject(rest, Code::kNoSubscriber);  // later messages may have been handled
}

}  // namespace ginnel::broker

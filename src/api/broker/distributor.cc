#include "api/broker/distributor.h"

#include <algorithm>

namespace ginnel::broker {
namespace {

using node::KcpStreamKind;
using Outcome = Settle::Outcome;

// Marks the flow of a channel's datagrams, which must not use up the window of its messages.
constexpr std::uint64_t kDatagramFlow = 1;

std::size_t delivery_cost(const node::IncomingRecord& record) {
  return record.buffer->size() +
         (record.is_call() ? kCallOverheadBytes : wire::kRecordOverheadBytes);
}

}  // namespace

std::string peer_name(const node::Node& core, Instant now, const Id& id) {
  if (id == core.self().id) return core.self().name;
  if (const node::Peer* peer = core.directory().find(id)) return peer->record.name;
  const auto info = core.status().peer_info(now, id);
  return info ? info->name : std::string();
}

// --- Subscriptions

bool Distributor::subscribe(ClientId client, const Subscribe& command) {
  auto& subscribers = clients_[client].subscribers;
  const node::KcpStreamKey pattern{
      command.topic.is_requests() ? KcpStreamKind::kRequests : KcpStreamKind::kMessages,
      command.topic.channel};
  if (subscribers.contains(command.subscription)) return true;  // repeated after a reconnection
  if (subscribers.size() == kSubscriptionsMax || node::is_reserved_channel(pattern.channel))
    return false;
  subscribers[command.subscription] = {client, command.subscription, pattern};
  subscribers_[pattern].push_back(&subscribers[command.subscription]);
  core_.receiver().subscribe(pattern.channel, pattern.kind);
  return true;
}

void Distributor::unsubscribe(ClientId client, std::uint64_t subscription) {
  Client& state = clients_[client];
  const auto entry = state.subscribers.extract(subscription);
  if (entry.empty()) return;
  const node::KcpStreamKey& pattern = entry.mapped().pattern;
  state.with_missed.erase(subscription);
  std::erase(subscribers_[pattern], &entry.mapped());
  if (subscribers_[pattern].empty()) subscribers_.erase(pattern);
  core_.receiver().unsubscribe(pattern.channel, pattern.kind);
  if (pattern.kind == KcpStreamKind::kRequests || entry.mapped().open_deliveries == 0) return;
  for (const auto& [flow, bytes] : state.windows.owners()) {
    if (flow.key.kind == pattern.kind && !subscribers_.matches(flow.key))
      flows_.at(flow).is_draining = true;
  }
}

void Distributor::disconnect(Instant now, ClientId client) {
  const Client& state = clients_[client];
  while (!state.subscribers.empty()) unsubscribe(client, state.subscribers.begin()->first);
  while (!state.deliveries.empty())
    settle(now, client, {state.deliveries.begin()->first, Outcome::kAborted});
  clients_.erase(client);
}

std::vector<Distributor::Subscriber*> Distributor::subscribers_of(
    const node::KcpStreamKey& key) const {
  std::vector<Subscriber*> out;
  subscribers_.for_each_match(key, [&](const auto& list) {
    // Only the longest match gets requests.
    if (out.empty() || key.kind != KcpStreamKind::kRequests)
      out.insert(out.end(), list.begin(), list.end());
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
      const node::Flow& flow = delivery.open->record.flow;
      if (!denied.contains(flow)) continue;
      delivery.open->is_denied = true;
      retractions.insert({delivery.subscription, flow.peer, flow.key.channel});
    }
    for (const Retract& retraction : retractions) notify_(id, retraction);
  }
}

bool Distributor::has_capacity(const Subscriber& subscriber, const node::Flow& flow,
                               std::size_t window) const {
  const auto& windows = clients_.at(subscriber.client).windows;
  return fits_window({windows.usage(flow), windows.total_usage()}, window, 1);
}

// Chooses the least busy responder. Equals take turns.
Distributor::Subscriber* Distributor::choose_responder(const std::vector<Subscriber*>& responders,
                                                       const node::Flow& flow) const {
  return *std::ranges::min_element(responders, {}, [&](const Subscriber* responder) {
    return std::tuple(!has_capacity(*responder, flow, kCallWindowBytes), responder->open_deliveries,
                      responder->last_delivery);
  });
}

void Distributor::resume(Instant now, const node::Flow& flow) {
  const auto subscribers = subscribers_of(flow.key);
  const bool is_request = flow.key.kind == KcpStreamKind::kRequests;
  const auto is_ready = [&](const Subscriber* subscriber) {
    return has_capacity(*subscriber, flow, is_request ? kCallWindowBytes : kMessageWindowBytes);
  };
  const auto state = flows_.find(flow);
  const bool is_draining = state != flows_.end() && state->second.is_draining;
  if (state != flows_.end()) state->second.is_blocked = false;
  if (subscribers.empty()) return;
  while (!is_draining && std::ranges::any_of(subscribers, is_ready)) {
    auto record = core_.receiver().take(now, flow.peer, flow.key.channel, flow.key.kind);
    if (!record) return;
    deliver(now, {*std::move(record)},
            is_request ? std::vector{choose_responder(subscribers, flow)} : subscribers);
  }
  if (flows_.contains(flow)) flows_.at(flow).is_blocked = true;
}

void Distributor::deliver_datagram(Instant now, const node::DatagramReceived& datagram) {
  const auto batch = std::make_shared<ByteVector>();
  wire::append_message(*batch, datagram.data);
  const node::Flow flow{datagram.from, {KcpStreamKind::kMessages, datagram.channel, kDatagramFlow}};
  deliver(now, {.record = {.flow = flow, .buffer = batch, .data = *batch}, .needs_ack = false},
          subscribers_of({KcpStreamKind::kMessages, datagram.channel}));
}

void Distributor::deliver(Instant now, OpenRecord next,
                          const std::vector<Subscriber*>& subscribers) {
  const auto open = std::make_shared<OpenRecord>(std::move(next));
  const node::IncomingRecord& record = open->record;
  // Decided in advance, since the subscriptions of one program share its window.
  auto recipients = subscribers;
  std::erase_if(recipients, [&](Subscriber* subscriber) {
    const std::size_t lag_max = open->needs_ack ? kCallWindowBytes : kMessageWindowBytes;
    if (has_capacity(*subscriber, record.flow, lag_max)) return false;
    subscriber->missed += record.is_call() ? 1 : wire::count_messages(record.data);
    clients_.at(subscriber->client).with_missed.insert(subscriber->id);
    return true;
  });
  if (recipients.empty()) return;
  open->is_incomplete = recipients.size() < subscribers.size();
  ++flows_[record.flow].open_records;
  // One subscriber's acknowledgment must not let the message expire for another.
  const bool may_expire = record.is_call() && recipients.size() == 1;
  for (Subscriber* subscriber : recipients) {
    Client& client = clients_.at(subscriber->client);
    subscriber->last_delivery = ++last_delivery_;
    ++subscriber->open_deliveries;
    open->pending.push_back(subscriber->client);
    client.deliveries.emplace(last_delivery_, OpenDelivery{open, subscriber->id});
    client.windows.add(record.flow, delivery_cost(record));
    notify_(subscriber->client,
            Deliver{.delivery = last_delivery_,
                    .subscription = subscriber->id,
                    .from = record.flow.peer,
                    .from_name = peer_name(core_, now, record.flow.peer),
                    .channel = record.flow.key.channel,
                    .is_call = record.is_call(),
                    .deadline = may_expire ? *record.deadline : now + kTimeoutMax,
                    .message_id = record.durable_id,
                    .buffer = record.buffer,
                    .offset = record.buffer->size() - record.data.size()});
  }
}

// --- Settlement

std::optional<node::IncomingRecord> Distributor::take_request(Instant now, ClientId client,
                                                              std::uint64_t delivery) {
  const auto& deliveries = clients_[client].deliveries;
  const auto it = deliveries.find(delivery);
  if (it == deliveries.end() || !it->second.open->record.is_request()) return std::nullopt;
  const auto open = it->second.open;
  open->needs_ack = false;
  settle(now, client, {delivery});
  return std::move(open->record);
}

bool Distributor::settle(Instant now, ClientId client, const Settle& command) {
  Client& state = clients_[client];
  const auto entry = state.deliveries.extract(command.delivery);
  if (entry.empty()) return false;
  OpenRecord& open = *entry.mapped().open;
  const node::Flow& flow = open.record.flow;
  const bool was_full = state.windows.total_usage() >= kProgramBytesMax;
  state.windows.remove(flow, delivery_cost(open.record));
  const auto subscriber = state.subscribers.find(entry.mapped().subscription);
  if (subscriber != state.subscribers.end()) --subscriber->second.open_deliveries;
  for (const std::uint64_t id : std::exchange(state.with_missed, {}))
    notify_(client, Missed{id, std::exchange(state.subscribers.at(id).missed, 0)});

  open.pending.erase(std::ranges::find(open.pending, client));
  // A program that merely observes a durable message must not hide the failure of another.
  const bool needs_all = !open.record.durable_id.empty();
  open.result.outcome = std::max(open.result.outcome, command.outcome);
  open.is_incomplete |= command.outcome != Outcome::kHandled;
  if (needs_all && open.is_incomplete && open.result.outcome == Outcome::kHandled)
    open.result.outcome = Outcome::kAborted;
  open.result.handled = std::max(open.result.handled, command.handled);
  const bool is_program_done = !needs_all && open.result.outcome >= Outcome::kHandled &&
                               std::ranges::count(open.pending, client) == 0;
  if ((is_program_done || open.pending.empty()) && std::exchange(open.needs_ack, false))
    send_ack(now, open);

  FlowState& flow_state = flows_.at(flow);
  const bool is_blocked = flow_state.is_blocked;
  if (open.pending.empty() && --flow_state.open_records == 0) flows_.erase(flow);
  if (was_full) {
    core_.receiver().schedule_review();  // other flows are waiting too
  } else if (is_blocked) {
    resume(now, flow);
  }
  return true;
}

void Distributor::send_ack(Instant now, const OpenRecord& open) {
  using Code = wire::MessageNack::Code;
  node::MessageReceiver& receiver = core_.receiver();
  const Outcome outcome = open.result.outcome;
  if (outcome == Outcome::kHandled) return receiver.acknowledge(open.record);
  if (outcome == Outcome::kFailed) return receiver.reject(open.record, Code::kHandlerFailed);
  if (outcome == Outcome::kShed) return receiver.reject(open.record, Code::kOverloaded);
  node::IncomingRecord rest = open.record;
  if (!rest.is_call()) {
    rest.data = wire::skip_messages(rest.data, open.result.handled);
    rest.handled += static_cast<std::uint32_t>(open.result.handled);
    if (rest.data.empty()) return receiver.acknowledge(rest);
  }
  if (open.is_denied)
    return receiver.reject(rest, outcome == Outcome::kAborted ? Code::kAborted : Code::kDenied);
  // A durable message may be handled twice, so it keeps its position for the next subscriber.
  const bool may_repeat =
      !rest.durable_id.empty() && !rest.is_request() && flows_.at(rest.flow).is_draining;
  if (outcome == Outcome::kAborted && !may_repeat) return receiver.reject(rest, Code::kAborted);
  if (rest.is_call() && *rest.deadline <= now) return;  // its sender has timed out
  if (rest.is_request() || flows_.at(rest.flow).is_draining)
    return receiver.put_back(now, std::move(rest));
  receiver.reject(rest, Code::kNoSubscriber);  // later messages may have been handled
}

}  // namespace ginnel::broker

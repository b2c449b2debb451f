#include "api/broker/distributor.h"

#include <algorithm>

namespace ginnel::broker {

std::string peer_name(const node::Node& core, Instant now, const Id& id) {
  if (id == core.self().id) return core.self().name;
  if (const node::Peer* peer = core.directory().find(id)) return peer->record.name;
  const auto info = core.status().peer_info(now, id);
  return info ? info->name : std::string();
}

void Distributor::add(const Topic& topic, Subscriber& subscriber) {
  subscribers_[topic].push_back(&subscriber);
  if (topic.kind == Topic::Kind::kRequests) return core_.requests().subscribe(topic.channel);
  if (topic.channel.empty()) return core_.messages().subscribe_all();
  core_.messages().subscribe(topic.channel);
}

void Distributor::remove(const Topic& topic, Subscriber& subscriber) {
  std::erase(subscribers_.at(topic), &subscriber);
  if (subscribers_.at(topic).empty()) subscribers_.erase(topic);
  std::erase_if(waiting_, [&](const auto& entry) { return subscribers_of(entry.first).empty(); });
  if (topic.kind == Topic::Kind::kRequests) return core_.requests().unsubscribe(topic.channel);
  if (topic.channel.empty()) return core_.messages().unsubscribe_all();
  core_.messages().unsubscribe(topic.channel);
}

std::vector<Subscriber*> Distributor::subscribers_of(const Topic& topic) const {
  std::vector<Subscriber*> out;
  for (const auto it : {subscribers_.find(topic), subscribers_.find({topic.kind, ""})}) {
    if (it != subscribers_.end()) out.insert(out.end(), it->second.begin(), it->second.end());
  }
  return out;
}

void Distributor::handle(Instant now, const node::Event& event) {
  if (const auto* message = std::get_if<node::MessageReady>(&event)) {
    handle_ready(now, {Topic::Kind::kMessages, message->channel}, message->from);
  } else if (const auto* request = std::get_if<node::RequestReady>(&event)) {
    handle_ready(now, {Topic::Kind::kRequests, request->channel}, request->from);
  } else if (const auto* datagram = std::get_if<node::DatagramReceived>(&event)) {
    ByteVector batch;
    wire::append_message(batch, 0, datagram->data);
    const Deliver delivery{{Topic::Kind::kDatagrams, datagram->channel},
                           datagram->from,
                           peer_name(core_, now, datagram->from),
                           make_payload(std::move(batch))};
    for (Subscriber* subscriber : subscribers_of({Topic::Kind::kMessages, datagram->channel})) {
      subscriber->deliver(delivery);
    }
  }
}

void Distributor::handle_ready(Instant now, const Topic& topic, const Id& from) {
  waiting_[topic].ready.insert(from);
  resume(now, topic);
}

void Distributor::resume(Instant now, const Topic& topic) {
  const auto waiting = waiting_.find(topic);
  if (waiting == waiting_.end()) return;
  Senders& senders = waiting->second;
  const auto subscribers = subscribers_of(topic);
  const auto has_capacity = [&](const Subscriber* s) { return s->has_capacity(topic); };
  while (!senders.ready.empty() && std::ranges::any_of(subscribers, has_capacity)) {
    const auto next = senders.ready.upper_bound(senders.last_served);
    const Id from = senders.last_served =
        next == senders.ready.end() ? *senders.ready.begin() : *next;
    ByteVector batch = take(topic, from);
    if (batch.empty()) {
      senders.ready.erase(from);
      continue;
    }
    const Deliver delivery{topic, from, peer_name(core_, now, from),
                           make_payload(std::move(batch))};
    if (topic.kind == Topic::Kind::kRequests) {
      deliver_request(delivery);
    } else {
      for (Subscriber* subscriber : subscribers) subscriber->deliver(delivery);
    }
  }
  if (senders.ready.empty() || subscribers.empty()) waiting_.erase(waiting);
}

// Starts at a different channel each time, since they may compete for one subscriber's capacity.
void Distributor::resume_all(Instant now) {
  std::vector<Topic> topics;
  for (const auto& [topic, senders] : waiting_) topics.push_back(topic);
  ++rotation_;
  for (std::size_t i = 0; i < topics.size(); ++i)
    resume(now, topics[(i + rotation_) % topics.size()]);
}

ByteVector Distributor::take(const Topic& topic, const Id& from) {
  if (topic.kind == Topic::Kind::kMessages)
    return core_.messages().take_batch(from, topic.channel, kBatchBytes);
  ByteVector batch;
  if (const auto request = core_.requests().take(from, topic.channel))
    wire::append_message(batch, request->id, request->data);
  return batch;
}

// Chooses the least busy responder, and moves it to the back so that equals take turns.
void Distributor::deliver_request(const Deliver& delivery) {
  auto& responders = subscribers_.at(delivery.topic);
  const auto best = std::ranges::min_element(responders, {}, [&](const Subscriber* responder) {
    return std::pair(!responder->has_capacity(delivery.topic), responder->open_requests());
  });
  std::rotate(best, best + 1, responders.end());
  responders.back()->deliver(delivery);
}

}  // namespace ginnel::broker

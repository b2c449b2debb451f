#include "daemon/api/subscription_api.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>

#include "base/rfc3339.h"
#include "daemon/daemon.h"
#include "io/clock.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

// Unacknowledged message bytes at which a subscriber counts as full. It still receives any message
// that another subscriber accepts.
constexpr std::size_t kSubscriberBytes = std::size_t{1} << 20;
// Unacknowledged datagram bytes beyond which datagrams are dropped. Both limits plus one
// maximum-size message fit in the server's per-stream buffer.
constexpr std::size_t kDatagramBytes = std::size_t{4} << 20;
// Delivery is retried on a timer when the server-wide stream buffer is full, because there may be
// no ACK to trigger a retry.
constexpr Nanoseconds kDeliveryRetryDelay = std::chrono::milliseconds(100);
// Minimum interval between warnings about one subscriber's dropped lines.
constexpr Nanoseconds kDropWarningInterval = std::chrono::minutes(1);

}  // namespace

SubscriptionApi::SubscriptionApi(Daemon& daemon)
    : daemon_(daemon), retry_alarm_(daemon.loop().add_alarm([this] {
        deliver();
        daemon_.pump();
      })) {}

SubscriptionApi::~SubscriptionApi() { daemon_.loop().remove(retry_alarm_); }

bool SubscriptionApi::handle_request(const local_api::Request& request, const nlohmann::json& body,
                                     const Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/sub") return false;
  const std::string channel = string_at(body, "channel");
  subscribe(channel.empty() ? std::nullopt : std::optional(channel), responder);
  return true;
}

void SubscriptionApi::handle(const node::Event& event) {
  if (const auto* ready = std::get_if<node::MessageReady>(&event)) {
    ready_.emplace(ready->from, ready->channel);
    deliver();
  } else if (const auto* datagram = std::get_if<node::DatagramReceived>(&event)) {
    deliver(*datagram);
  }
}

void SubscriptionApi::subscribe(std::optional<std::string> channel, const Responder& responder) {
  const std::uint64_t subscriber_id = next_id_++;
  responder.begin();
  subscribers_.emplace(subscriber_id, Subscriber{responder, channel});
  daemon_.on_disconnect(responder, [this, subscriber_id] { unsubscribe(subscriber_id); });
  // Coalesce ACKs so that at most one task is queued on the loop.
  const auto acked = std::make_shared<std::atomic<std::size_t>>(0);
  responder.on_acked([this, &loop = daemon_.loop(), subscriber_id, acked](std::size_t lines) {
    if (acked->fetch_add(lines) != 0) return;
    loop.post_unbounded([this, subscriber_id, acked] {
      handle_acks(subscriber_id, acked->exchange(0));
      daemon_.pump();
    });
  });
  if (channel) {
    daemon_.node().messages().subscribe(*channel);
  } else {
    daemon_.node().messages().subscribe_all();
  }
}

void SubscriptionApi::unsubscribe(std::uint64_t subscriber_id) {
  const auto it = subscribers_.find(subscriber_id);
  if (it == subscribers_.end()) return;
  if (it->second.channel) {
    daemon_.node().messages().unsubscribe(*it->second.channel);
  } else {
    daemon_.node().messages().unsubscribe_all();
  }
  subscribers_.erase(it);
}

// Round-robin, one message per sender, so that none is starved.
void SubscriptionApi::deliver() {
  bool more = deliver_pending();
  while (more) {
    more = false;
    std::vector<Source> order(ready_.upper_bound(last_served_), ready_.end());
    order.insert(order.end(), ready_.begin(), ready_.upper_bound(last_served_));
    for (const Source& source : order) {
      more = deliver_one(source) || more;
      if (pending_) return;
    }
  }
}

// Returns false if the source is empty or no subscriber has capacity.
bool SubscriptionApi::deliver_one(const Source& source) {
  const auto& [from, channel] = source;
  if (is_subscribed(channel) && !has_capacity(channel)) return false;
  const auto message =
      is_subscribed(channel) ? daemon_.node().messages().take(from, channel) : std::nullopt;
  if (!message) {
    ready_.erase(source);
    return false;
  }
  last_served_ = source;
  pending_ = Line{from, message->id, false, channel, format_line(from, channel, message->data)};
  return deliver_pending();
}

// Returns false if a line is still pending.
bool SubscriptionApi::deliver_pending() {
  if (!pending_) return true;
  // With no subscriber left, the line is dropped like any other unacknowledged line.
  if (!is_subscribed(pending_->channel) || deliver(*pending_)) pending_.reset();
  daemon_.loop().set(retry_alarm_,
                     pending_ ? std::optional(io::now() + kDeliveryRetryDelay) : std::nullopt);
  return !pending_;
}

// Returns false if no subscriber has capacity. A full subscriber can miss a message only if another
// one receives it.
bool SubscriptionApi::deliver(const Line& line) {
  std::vector<Subscriber*> lagging;
  bool delivered = false;
  for (auto& [subscriber_id, subscriber] : subscribers_) {
    if (!subscriber.matches(line.channel)) continue;
    const bool has_capacity = subscriber.message_bytes < kSubscriberBytes;
    if (has_capacity && subscriber.responder.try_write_line(line.text)) {
      record_written(subscriber, line);
      delivered = true;
    } else {
      lagging.push_back(&subscriber);
    }
  }
  if (!delivered) return false;
  for (Subscriber* subscriber : lagging) write(*subscriber, line);
  return true;
}

void SubscriptionApi::deliver(const node::DatagramReceived& datagram) {
  if (!is_subscribed(datagram.channel)) return;
  const Line line{datagram.from, 0, true, datagram.channel,
                  format_line(datagram.from, datagram.channel, datagram.data)};
  for (auto& [subscriber_id, subscriber] : subscribers_) {
    if (!subscriber.matches(line.channel)) continue;
    if (subscriber.datagram_bytes < kDatagramBytes) {
      write(subscriber, line);
    } else {
      subscriber.responder.drop_line();
      ++subscriber.dropped;
    }
  }
}

bool SubscriptionApi::is_subscribed(const std::string& channel) const {
  return std::ranges::any_of(subscribers_,
                             [&](const auto& entry) { return entry.second.matches(channel); });
}

bool SubscriptionApi::has_capacity(const std::string& channel) const {
  return std::ranges::any_of(subscribers_, [&](const auto& entry) {
    const Subscriber& subscriber = entry.second;
    return subscriber.matches(channel) && subscriber.message_bytes < kSubscriberBytes;
  });
}

void SubscriptionApi::write(Subscriber& subscriber, const Line& line) {
  if (subscriber.responder.write_line(line.text)) return record_written(subscriber, line);
  ++subscriber.dropped;
}

void SubscriptionApi::record_written(Subscriber& subscriber, const Line& line) {
  if (subscriber.dropped > 0 && io::now() >= subscriber.next_warning) {
    spdlog::warn("slow subscriber on channel {} missed {} messages",
                 subscriber.channel.value_or("*"), std::exchange(subscriber.dropped, 0));
    subscriber.next_warning = io::now() + kDropWarningInterval;
  }
  subscriber.unacked.push_back({line.from, line.id, line.text.size(), line.is_datagram});
  subscriber.unacked_bytes(line.is_datagram) += line.text.size();
}

std::string SubscriptionApi::format_line(const Id& from, const std::string& channel,
                                         ConstBytes data) const {
  nlohmann::json line{{"v", 1},
                      {"at", rfc3339(io::wall())},
                      {"from", sender_json(daemon_.node(), from)},
                      {"channel", channel}};
  put_data(line, data);
  return dump(line);
}

void SubscriptionApi::handle_acks(std::uint64_t subscriber_id, std::size_t lines) {
  const auto it = subscribers_.find(subscriber_id);
  if (it == subscribers_.end()) return;
  Subscriber& subscriber = it->second;
  for (; lines > 0 && !subscriber.unacked.empty(); --lines) {
    const Subscriber::Written& line = subscriber.unacked.front();
    daemon_.node().messages().acknowledge(line.from, line.id);
    subscriber.unacked_bytes(line.is_datagram) -= line.bytes;
    subscriber.unacked.pop_front();
  }
  if (subscriber.message_bytes < kSubscriberBytes) deliver();
}

}  // namespace ginnel::daemon

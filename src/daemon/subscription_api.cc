#include "daemon/subscription_api.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>

#include "base/rfc3339.h"
#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

// A subscriber has no room if it has not confirmed this many bytes of messages. It still gets each
// message that another subscriber has room for.
constexpr std::size_t kSubscriberBytes = std::size_t{1} << 20;
// The same for datagrams: a subscriber misses further ones. Both together, with one message of the
// largest size, are less than a stream may be behind.
constexpr std::size_t kDatagramBytes = std::size_t{4} << 20;
// All streams together are too far behind, so no confirmation may come that says when to try again.
constexpr Nanoseconds kTryAgain = std::chrono::milliseconds(100);
// One subscriber causes no more than one warning in this time.
constexpr Nanoseconds kWarnEvery = std::chrono::minutes(1);

}  // namespace

SubscriptionApi::SubscriptionApi(Daemon& daemon)
    : daemon_(daemon), kept_alarm_(daemon.loop().add_alarm([this] {
        deliver();
        daemon_.pump();
      })) {}

SubscriptionApi::~SubscriptionApi() { daemon_.loop().remove(kept_alarm_); }

bool SubscriptionApi::answer(const control_api::Request& request, const nlohmann::json& body,
                             const Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/sub") return false;
  const std::string channel = text_at(body, "channel");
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
  const std::uint64_t number = next_++;
  responder.begin();
  subscribers_.emplace(number, Subscriber{responder, channel});
  daemon_.at_end_of(responder, [this, number] { unsubscribe(number); });
  // Only one task waits in the loop at a time, however many pieces the client's confirmations
  // arrive in.
  const auto taken = std::make_shared<std::atomic<std::size_t>>(0);
  responder.on_taken([this, &loop = daemon_.loop(), number, taken](std::size_t lines) {
    if (taken->fetch_add(lines) != 0) return;
    loop.post_end([this, number, taken] {
      confirm(number, taken->exchange(0));
      daemon_.pump();
    });
  });
  if (channel) {
    daemon_.node().messages().subscribe(*channel);
  } else {
    daemon_.node().messages().subscribe_all();
  }
}

void SubscriptionApi::unsubscribe(std::uint64_t number) {
  const auto it = subscribers_.find(number);
  if (it == subscribers_.end()) return;
  if (it->second.channel) {
    daemon_.node().messages().unsubscribe(*it->second.channel);
  } else {
    daemon_.node().messages().unsubscribe_all();
  }
  subscribers_.erase(it);
}

// One message of each sender in turn, so that none of them keeps the others out.
void SubscriptionApi::deliver() {
  bool more = deliver_kept();
  while (more) {
    more = false;
    std::vector<Lane> turns(ready_.upper_bound(last_), ready_.end());
    turns.insert(turns.end(), ready_.begin(), ready_.upper_bound(last_));
    for (const Lane& lane : turns) {
      more = deliver_one(lane) || more;
      if (kept_) return;
    }
  }
}

// False: the lane has no message, or nobody has room for one.
bool SubscriptionApi::deliver_one(const Lane& lane) {
  const auto& [from, channel] = lane;
  if (is_subscribed(channel) && !has_room(channel)) return false;
  const auto message =
      is_subscribed(channel) ? daemon_.node().messages().take(from, channel) : std::nullopt;
  if (!message) {
    ready_.erase(lane);
    return false;
  }
  last_ = lane;
  kept_ = Line{from, message->id, false, channel, text_of_line(from, channel, message->data)};
  return deliver_kept();
}

// False: there still is a line that waits for room.
bool SubscriptionApi::deliver_kept() {
  if (!kept_) return true;
  // Without a subscriber it is lost like all lines that the last one had not confirmed.
  if (!is_subscribed(kept_->channel) || deliver(*kept_)) kept_.reset();
  daemon_.loop().set(kept_alarm_, kept_ ? std::optional(io::now() + kTryAgain) : std::nullopt);
  return !kept_;
}

// False: no subscriber has room for this message. The ones without room miss it only if another one
// gets it.
bool SubscriptionApi::deliver(const Line& line) {
  std::vector<Subscriber*> others;
  bool delivered = false;
  for (auto& [number, subscriber] : subscribers_) {
    if (!subscriber.takes(line.channel)) continue;
    const bool has_room = subscriber.message_bytes < kSubscriberBytes;
    if (has_room && subscriber.responder.offer_line(line.text)) {
      note_written(subscriber, line);
      delivered = true;
    } else {
      others.push_back(&subscriber);
    }
  }
  if (!delivered) return false;
  for (Subscriber* subscriber : others) write(*subscriber, line);
  return true;
}

void SubscriptionApi::deliver(const node::DatagramReceived& datagram) {
  if (!is_subscribed(datagram.channel)) return;
  const Line line{datagram.from, 0, true, datagram.channel,
                  text_of_line(datagram.from, datagram.channel, datagram.data)};
  for (auto& [number, subscriber] : subscribers_) {
    if (!subscriber.takes(line.channel)) continue;
    if (subscriber.datagram_bytes < kDatagramBytes) {
      write(subscriber, line);
    } else {
      subscriber.responder.miss_line();
      ++subscriber.missed;
    }
  }
}

bool SubscriptionApi::is_subscribed(const std::string& channel) const {
  return std::ranges::any_of(subscribers_,
                             [&](const auto& entry) { return entry.second.takes(channel); });
}

bool SubscriptionApi::has_room(const std::string& channel) const {
  return std::ranges::any_of(subscribers_, [&](const auto& entry) {
    const Subscriber& subscriber = entry.second;
    return subscriber.takes(channel) && subscriber.message_bytes < kSubscriberBytes;
  });
}

void SubscriptionApi::write(Subscriber& subscriber, const Line& line) {
  if (subscriber.responder.write_line(line.text)) return note_written(subscriber, line);
  ++subscriber.missed;
}

void SubscriptionApi::note_written(Subscriber& subscriber, const Line& line) {
  if (subscriber.missed > 0 && io::now() >= subscriber.next_warning) {
    spdlog::warn("a program that takes channel {} did not read on and missed {} messages",
                 subscriber.channel.value_or("*"), std::exchange(subscriber.missed, 0));
    subscriber.next_warning = io::now() + kWarnEvery;
  }
  subscriber.unconfirmed.push_back({line.from, line.id, line.text.size(), line.is_datagram});
  subscriber.bytes_of(line.is_datagram) += line.text.size();
}

std::string SubscriptionApi::text_of_line(const Id& from, const std::string& channel,
                                          ConstBytes data) const {
  nlohmann::json line{{"v", 1},
                      {"at", rfc3339(io::wall())},
                      {"from", sender_json(daemon_.node(), from)},
                      {"channel", channel}};
  put_data(line, data);
  return dump(line);
}

void SubscriptionApi::confirm(std::uint64_t number, std::size_t lines) {
  const auto it = subscribers_.find(number);
  if (it == subscribers_.end()) return;
  Subscriber& subscriber = it->second;
  for (; lines > 0 && !subscriber.unconfirmed.empty(); --lines) {
    const Subscriber::Written& line = subscriber.unconfirmed.front();
    daemon_.node().messages().taken(line.from, line.id);
    subscriber.bytes_of(line.is_datagram) -= line.bytes;
    subscriber.unconfirmed.pop_front();
  }
  if (subscriber.message_bytes < kSubscriberBytes) deliver();
}

}  // namespace ginnel::runtime

#include "daemon/api/subscription_api.h"

#include <spdlog/spdlog.h>

#include <atomic>
#include <deque>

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

// One invocation of `ginnel sub`.
class SubscriptionApi::LineSubscriber final : public broker::Subscriber {
 public:
  LineSubscriber(SubscriptionApi& api, Responder responder, const std::string& channel)
      : api_(api), responder_(std::move(responder)), label_(channel.empty() ? "*" : channel) {}

  bool has_capacity(const broker::Topic&) const override {
    return backlog_.empty() && message_bytes_ < kSubscriberBytes;
  }

  void deliver(const broker::Deliver& delivery) override {
    const bool is_datagram = delivery.topic.kind == broker::Topic::Kind::kDatagrams;
    const bool must_keep = !is_datagram && has_capacity(delivery.topic);
    const nlohmann::json common{{"v", 1},
                                {"at", rfc3339(io::wall())},
                                {"from", sender_json(api_.daemon_.node(), delivery.from)},
                                {"channel", delivery.topic.channel}};
    ConstBytes rest = *delivery.batch;
    while (const auto message = wire::pop_message(rest)) {
      nlohmann::json document = common;
      put_data(document, message->data);
      std::string text = dump(document);
      const Line line{delivery.from, message->id, text.size(), is_datagram};
      if (must_keep) {
        backlog_.emplace_back(line, std::move(text));
      } else {
        write_or_drop(line, std::move(text));
      }
    }
    write_backlog();
  }

  void write_backlog() {
    for (; !backlog_.empty() && responder_.try_write_line(backlog_.front().second);
         backlog_.pop_front()) {
      record_written(backlog_.front().first);
    }
    if (!backlog_.empty())
      api_.daemon_.loop().set_if_earlier(api_.retry_alarm_, io::now() + kDeliveryRetryDelay);
  }

  void handle_acks(std::size_t lines) {
    for (; lines > 0 && !unacked_.empty(); --lines, unacked_.pop_front()) {
      const Line& line = unacked_.front();
      api_.daemon_.node().messages().acknowledge(line.from, line.id);
      unacked_bytes(line) -= line.bytes;
    }
  }

 private:
  struct Line {
    Id from;
    std::uint64_t id = 0;  // message ID; 0 if no ACK was requested
    std::size_t bytes = 0;
    bool is_datagram = false;
  };

  std::size_t& unacked_bytes(const Line& line) {
    return line.is_datagram ? datagram_bytes_ : message_bytes_;
  }

  void write_or_drop(const Line& line, std::string text) {
    if (line.is_datagram ? datagram_bytes_ >= kDatagramBytes : !backlog_.empty()) {
      responder_.drop_line();
    } else if (responder_.write_line(std::move(text))) {
      return record_written(line);
    }
    ++dropped_;
  }

  void record_written(const Line& line) {
    if (dropped_ > 0 && io::now() >= next_warning_) {
      spdlog::warn("slow subscriber on channel {} missed {} messages", label_,
                   std::exchange(dropped_, 0));
      next_warning_ = io::now() + kDropWarningInterval;
    }
    unacked_.push_back(line);
    unacked_bytes(line) += line.bytes;
  }

  SubscriptionApi& api_;
  const Responder responder_;
  const std::string label_;
  std::deque<std::pair<Line, std::string>> backlog_;  // at most one batch
  std::deque<Line> unacked_;
  std::size_t message_bytes_ = 0;   // unacknowledged
  std::size_t datagram_bytes_ = 0;  // unacknowledged
  std::size_t dropped_ = 0;         // lines since the last warning
  Instant next_warning_;
};

SubscriptionApi::SubscriptionApi(Daemon& daemon, broker::Distributor& distributor)
    : daemon_(daemon), distributor_(distributor), retry_alarm_(daemon.loop().add_alarm([this] {
        resume();
        daemon_.pump();
      })) {}

SubscriptionApi::~SubscriptionApi() { daemon_.loop().remove(retry_alarm_); }

bool SubscriptionApi::handle_request(const local_api::Request& request, const nlohmann::json& body,
                                     const Responder& responder) {
  if (request.method != "POST" || request.target != "/v1/sub") return false;
  subscribe({broker::Topic::Kind::kMessages, string_at(body, "channel")}, responder);
  return true;
}

void SubscriptionApi::subscribe(const broker::Topic& topic, const Responder& responder) {
  const std::uint64_t subscriber_id = next_id_++;
  responder.begin();
  subscribers_[subscriber_id] = std::make_unique<LineSubscriber>(*this, responder, topic.channel);
  distributor_.add(topic, *subscribers_[subscriber_id]);
  daemon_.on_disconnect(responder, [this, topic, subscriber_id] {
    distributor_.remove(topic, *subscribers_.at(subscriber_id));
    subscribers_.erase(subscriber_id);
  });
  // Coalesce ACKs so that at most one task is queued on the loop.
  const auto acked = std::make_shared<std::atomic<std::size_t>>(0);
  responder.on_acked([this, &loop = daemon_.loop(), subscriber_id, acked](std::size_t lines) {
    if (acked->fetch_add(lines) != 0) return;
    loop.post_unbounded([this, subscriber_id, acked] {
      const auto it = subscribers_.find(subscriber_id);
      if (it == subscribers_.end()) return;
      it->second->handle_acks(acked->exchange(0));
      resume();
      daemon_.pump();
    });
  });
}

void SubscriptionApi::resume() {
  for (const auto& [subscriber_id, subscriber] : subscribers_) subscriber->write_backlog();
  distributor_.resume_all(io::now());
}

}  // namespace ginnel::daemon

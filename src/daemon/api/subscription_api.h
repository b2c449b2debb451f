// Handles `POST /v1/sub`, which streams the messages of one or all channels to local clients.
//
// A message is acknowledged to its sender once a subscriber acknowledges its line. If no subscriber
// has capacity, it stays in its KCP stream, which applies backpressure instead of losing it.
// Senders are served round-robin.
//
// Datagrams have a separate budget and are dropped when it is exhausted, so a flood cannot starve
// messages. Event loop thread only.
#pragma once
#include <deque>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "io/event_loop.h"
#include "node/events.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class SubscriptionApi {
 public:
  explicit SubscriptionApi(Daemon& daemon);
  ~SubscriptionApi();
  SubscriptionApi(const SubscriptionApi&) = delete;
  SubscriptionApi& operator=(const SubscriptionApi&) = delete;

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using Responder = local_api::Responder;

  struct Line {
    Id from;
    std::uint64_t id = 0;  // message ID; 0 if no ACK was requested
    bool is_datagram = false;
    std::string channel;
    std::string text;
  };
  // One invocation of `ginnel sub`.
  struct Subscriber {
    Responder responder;
    std::optional<std::string> channel;  // unset for all channels
    struct Written {
      Id from;
      std::uint64_t id = 0;
      std::size_t bytes = 0;
      bool is_datagram = false;
    };
    std::deque<Written> unacked = {};
    std::size_t message_bytes = 0;   // unacknowledged
    std::size_t datagram_bytes = 0;  // unacknowledged
    std::size_t dropped = 0;         // lines since the last warning
    Instant next_warning = {};

    bool matches(const std::string& name) const { return !channel || *channel == name; }
    std::size_t& unacked_bytes(bool is_datagram) {
      return is_datagram ? datagram_bytes : message_bytes;
    }
  };
  using Source = std::pair<Id, std::string>;  // sender and channel

  void subscribe(std::optional<std::string> channel, const Responder& responder);
  void unsubscribe(std::uint64_t subscriber_id);
  void deliver();
  bool deliver_one(const Source& source);
  bool deliver_pending();
  bool deliver(const Line& line);
  void deliver(const node::DatagramReceived& datagram);
  bool is_subscribed(const std::string& channel) const;
  bool has_capacity(const std::string& channel) const;
  static void write(Subscriber& subscriber, const Line& line);
  static void record_written(Subscriber& subscriber, const Line& line);
  std::string format_line(const Id& from, const std::string& channel, ConstBytes data) const;
  void handle_acks(std::uint64_t subscriber_id, std::size_t lines);

  Daemon& daemon_;
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, Subscriber> subscribers_;
  std::set<Source> ready_;  // may have undelivered messages
  Source last_served_;      // round-robin position
  // A dequeued message that no subscriber could accept. Blocks further dequeuing until delivered.
  std::optional<Line> pending_;
  io::Alarm retry_alarm_;
};

}  // namespace ginnel::daemon

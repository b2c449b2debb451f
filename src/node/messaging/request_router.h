// Chooses the destination of outgoing requests, and resends those that no responder handled.
#pragma once
#include "node/messaging/messages.h"

namespace ginnel::node {

// The peer name that selects any one responder.
inline constexpr std::string_view kAnyAlias = "@any";

enum class WhenUnserved : std::uint8_t { kFail, kWait };

class RequestRouter final : Component, public RequestObserver {
 public:
  RequestRouter(const NodeContext& node, const Subscriptions& subscriptions, Messages& messages)
      : Component(node), subscriptions_(subscriptions), messages_(messages) {
    messages_.set_request_observer(*this);
  }

  void send(Instant now, AckedSend request, ConstBytes data, WhenUnserved unserved);
  void cancel(std::uint64_t call);
  void handle_outcome(RequestCompleted outcome, bool was_rejected) override;
  // Makes the attempts that are due.
  void pump(Instant now);
  std::optional<Instant> next_timeout() const { return retries_.next(); }

 private:
  static constexpr Nanoseconds kBackoffInitial = 20ms;
  static constexpr Nanoseconds kBackoffMax = 500ms;

  // A request that may need more than one attempt.
  struct Routed {
    AckedSend request;
    ByteVector data;
    WhenUnserved unserved;
    Error error;                    // of the last attempt
    std::set<Id> rejected = {};     // since the last backoff
    std::optional<Id> chosen = {};  // counted in loads_
    Nanoseconds backoff = kBackoffInitial;
    std::size_t cost() const { return std::max(data.size(), kPendingBytesMax / kAckedSendsMax); }
  };
  struct Load {
    std::size_t in_flight = 0;
    std::uint64_t last_choice = 0;
  };

  void attempt(Instant now, Routed& routed);
  void back_off(Instant now, Routed& routed);
  std::optional<Id> choose(const Routed& routed);
  bool is_unresponsive(const Id& id) const;
  void release_load(Routed& routed);

  const Subscriptions& subscriptions_;
  Messages& messages_;
  std::map<std::uint64_t, Routed> routed_;  // by call
  PerPeerQuota<std::string> quota_{
      {.total = kPendingBytesMax, .per_owner = kPendingBytesPerPeerMax}};
  std::vector<std::uint64_t> rejected_calls_;
  DeadlineQueue<std::uint64_t> retries_;
  std::map<Id, Load> loads_;
  std::uint64_t choices_ = 0;
};

}  // namespace ginnel::node

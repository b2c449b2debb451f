// Handles `POST /v1/sub`, which streams the messages of one or all channels to local clients.
//
// A message is acknowledged to its sender once a subscriber acknowledges its line. The Distributor
// applies backpressure while no subscriber has capacity.
//
// Datagrams have a separate budget and are dropped when it is exhausted, so a flood cannot starve
// messages. Event loop thread only.
#pragma once
#include <map>
#include <nlohmann/json.hpp>

#include "api/broker/distributor.h"
#include "io/event_loop.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class SubscriptionApi {
 public:
  SubscriptionApi(Daemon& daemon, broker::Distributor& distributor);
  ~SubscriptionApi();
  SubscriptionApi(const SubscriptionApi&) = delete;
  SubscriptionApi& operator=(const SubscriptionApi&) = delete;

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);

 private:
  using Responder = local_api::Responder;

  class LineSubscriber;

  void subscribe(const broker::Topic& topic, const Responder& responder);
  void resume();

  Daemon& daemon_;
  broker::Distributor& distributor_;
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, std::unique_ptr<LineSubscriber>> subscribers_;
  io::Alarm retry_alarm_;
};

}  // namespace ginnel::daemon

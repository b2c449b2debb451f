// Request/reply over the control socket (`ginnel req`, `ginnel reply`).
//
//   POST /v1/req       sends a request and returns the reply
//   POST /v1/replier   streams incoming requests, each after the previous one was acknowledged
//                      and while fewer than `jobs` are outstanding
//   POST /v1/reply     replies to one of them, on a separate connection
//
// When a replier disconnects, its outstanding requests fail. They are not redelivered, because they
// may already have been executed. Event loop thread only.
#pragma once
#include <deque>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "io/clock.h"
#include "node/events.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class RequestApi {
 public:
  explicit RequestApi(Daemon& daemon) : daemon_(daemon) {}

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using json = nlohmann::json;
  using Responder = local_api::Responder;

  // One invocation of `ginnel reply`.
  struct Replier {
    Responder responder;
    std::string channel;
    std::size_t jobs = 1;
    bool awaiting_ack = false;            // for the last line written
    std::set<std::uint64_t> outstanding;  // keys of open_
  };
  struct OpenRequest {
    std::uint64_t replier = 0;
    Id from;
    std::uint64_t id = 0;  // the node's request ID
  };

  void send_request(const json& body, const Responder& responder);
  void add_replier(const json& body, const Responder& responder);
  void reply(const json& body, const Responder& responder);
  void complete_request(const node::RequestCompleted& result);
  void deliver();
  bool deliver_one(std::uint64_t replier_id, Replier& replier);
  void write(std::uint64_t replier_id, Replier& replier, const Id& from, const json& line,
             std::uint64_t id);
  void remove_replier(std::uint64_t replier_id);

  Daemon& daemon_;
  // Seeded with the time in microseconds, so that replies from before a daemon restart cannot match
  // new requests.
  std::uint64_t next_id_ = static_cast<std::uint64_t>(io::wall().ns / 1000);
  std::map<std::uint64_t, Responder> pending_;  // by call ID; bounded by the node
  std::map<std::uint64_t, Replier> repliers_;
  std::map<std::uint64_t, OpenRequest> open_;   // by the ID sent to the replier
  std::set<std::pair<std::string, Id>> ready_;  // channels that may have a request
};

}  // namespace ginnel::daemon

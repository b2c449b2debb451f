// Handles `POST /v1/msg`, which has three modes:
//
//   default       responds once the node accepts the message, waiting for buffer space or for
//                 an unknown peer to appear
//   `ack`         responds once the receiving applications have consumed it, or on timeout
//   `wait` false  responds immediately, like an embedded node
//
// Event loop thread only.
#pragma once
#include <deque>
#include <map>
#include <nlohmann/json.hpp>

#include "io/event_loop.h"
#include "node/node.h"
#include "runtime/api_server/message.h"

namespace ginnel::daemon {

class Daemon;

class MessageApi {
 public:
  explicit MessageApi(Daemon& daemon);
  ~MessageApi();
  MessageApi(const MessageApi&) = delete;
  MessageApi& operator=(const MessageApi&) = delete;

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using json = nlohmann::json;
  using Responder = local_api::Responder;

  struct Message {
    std::vector<std::string> peers;
    std::string channel;
    ByteVector data;
  };
  struct AckedCall {
    Responder responder;
    std::size_t outstanding = 0;  // peers without a result
    json failed = json::array();
  };
  // A message waiting for buffer space or for peer resolution.
  struct BlockedSend {
    Responder responder;
    Message message;                   // lists only the remaining peers
    Instant resolve_deadline;          // unresolved peers fail after this
    std::optional<Instant> notify_at;  // when to explain the delay; unset once done
    json failed = json::array();
  };

  void send(const json& body, Message message, const Responder& responder);
  void send_acked(const json& body, const Message& message, const Responder& responder);
  void send_now(const json& body, const Message& message, const Responder& responder);
  bool try_all(BlockedSend& waiting);
  std::optional<Error> try_peer(const BlockedSend& waiting, const std::string& peer);
  std::optional<Error> check_queue_limit(const Message& message) const;
  void notify_unresolved(const BlockedSend& waiting) const;
  void notify_blocked(BlockedSend& waiting) const;
  void retry();
  void schedule_retry();
  void handle_ack_result(const node::AckCompleted& result);

  Daemon& daemon_;
  std::map<std::uint64_t, AckedCall> acked_;
  std::deque<BlockedSend> waiting_;
  io::Alarm retry_alarm_;
};

}  // namespace ginnel::daemon

// A hub's side of the store. It authorizes requests, answers watches from memory, and passes
// everything else to the driver, which runs a kv::Store on another thread. While a client is at one
// of its limits, its further requests wait in their KCP stream.
#pragma once
#include <list>

#include "node/coordination/kv/kv_client.h"
#include "node/trust/record_service.h"
#include "proto/kv/change_log.h"

namespace ginnel::node {

struct KvJob {
  std::uint64_t ticket = 0;
  kv::StoreAddress store;
  kv::Operation operation;
};

class KvServer : Component {
 public:
  KvServer(const NodeContext& context, MessageSender& sender, MessageReceiver& receiver,
           const records::Authority& authority, const RecordService& records,
           const std::optional<records::StoreLocation>& location);

  // The store that this hub is meant to serve now.
  const std::optional<kv::StoreAddress>& served() const { return served_; }
  // Why it cannot serve that store, or could not apply the latest write.
  std::optional<Error> problem() const;
  // Whether any request has arrived since the node started.
  bool is_used() const { return is_used_; }

  // --- Driver
  // Checks the backend periodically, even while nobody uses it.
  void enable_monitoring(Instant now);
  // Each job needs exactly one result.
  std::optional<KvJob> poll_job();
  void handle_result(std::uint64_t ticket, kv::Response response);
  void handle_feed(const kv::StoreAddress& store, kv::Feed feed);

  // --- Node
  void handle_ready(const RequestReady& ready);
  void handle_reply_settled(std::uint64_t call);
  // Sends replies and takes requests. Returns false if there was nothing to do.
  bool pump(Instant now);
  void drop_polls(const Id& peer);
  void handle_location(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return earlier(next_tick_, paused_.next()); }

 private:
  struct Poll {
    std::uint64_t id = 0;  // of the request's parcel
    kv::Request request;
    Instant expiry;
    kv::Changes& query() { return std::get<kv::Changes>(request.operation); }
  };
  // One node on one channel.
  struct Client {
    std::size_t jobs = 0;
    std::size_t reply_bytes = 0;  // not yet acknowledged by the node
    std::list<Poll> waiting;
    std::list<Poll> ready;  // each reply is built when it can be sent
  };
  struct Running {
    Flow client;  // its peer is nil for this hub's own probe
    std::uint64_t id = 0;
    std::size_t bytes = 0;
    bool is_write = false;
  };

  std::optional<kv::Response> check(Instant now, const Id& from, const kv::Request& request);
  std::optional<kv::Response> check_transfer(const Id& from, const kv::Request& request) const;
  void serve(Instant now, const Flow& flow);
  void handle_request(Instant now, const IncomingParcel& parcel);
  void add_poll(Instant now, const IncomingParcel& parcel, kv::Request request);
  void release_polls(const std::function<bool(Poll&)>& is_ready);
  bool has_reply_space(const Client& client) const;
  void reply(Instant now, const Flow& to, std::uint64_t id, const kv::Response& response);
  void charge_denial(Instant now, const IncomingParcel& parcel);
  void probe();

  Service<SharedStateAcl> acl_;
  MessageSender& sender_;
  MessageReceiver& receiver_;
  const records::Authority& authority_;
  const RecordService& records_;
  const std::optional<records::StoreLocation>& location_;
  std::optional<kv::StoreAddress> served_;
  kv::ChangeLog log_;
  std::optional<kv::Response> write_problem_;
  std::map<Flow, Client> clients_;
  DeadlineQueue<Flow> paused_;  // by the work budget
  std::set<Flow> runnable_;     // for pump()
  std::list<KvJob> jobs_;
  std::map<std::uint64_t, Running> running_;                       // by ticket
  std::vector<std::pair<Running, kv::Response>> finished_;         // for pump()
  std::map<std::uint64_t, std::pair<Flow, std::size_t>> replies_;  // their costs, by call
  std::uint64_t last_reply_ = kKvReplyCalls;
  std::size_t running_bytes_ = 0;
  std::size_t reply_bytes_ = 0;
  std::uint64_t last_ticket_ = 0;
  bool is_used_ = false;
  bool is_probing_ = false;
  bool is_monitoring_ = false;
  std::optional<Instant> next_tick_;
};

}  // namespace ginnel::node

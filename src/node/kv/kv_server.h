// A hub's side of the store. It authorizes requests, answers watches from memory, and passes
// everything else to the driver, which runs a kv::Store on another thread.
#pragma once
#include <list>

#include "node/kv/kv_client.h"
#include "node/replication/record_service.h"
#include "proto/kv/change_log.h"

namespace ginnel::node {

struct KvJob {
  std::uint64_t ticket = 0;
  kv::StoreAddress store;
  kv::Operation operation;
};

class KvServer : Component {
 public:
  KvServer(const NodeContext& context, const records::Authority& authority,
           const RecordService& records, const std::optional<records::StoreLocation>& location)
      : Component(context),
        acl_(context.services.shared_acl),
        authority_(authority),
        records_(records),
        location_(location) {}

  // The store that this hub is meant to serve now.
  const std::optional<kv::StoreAddress>& served() const { return served_; }
  // Why it cannot serve that store, or could not apply the latest write.
  std::optional<Error> problem() const;

  // --- Driver
  // Checks the backend periodically, even while nobody uses it.
  void enable_monitoring(Instant now);
  // Each job needs exactly one result.
  std::optional<KvJob> poll_job();
  void handle_result(std::uint64_t ticket, kv::Response response);
  void handle_feed(const kv::StoreAddress& store, kv::Feed feed);

  // --- Node
  void handle_request(Instant now, const Id& from, kv::Request request);
  std::optional<kv::Reply> poll_reply(Instant now, const Id& to);
  void handle_session_down(const Id& peer);
  void handle_location(Instant now);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return next_tick_; }

 private:
  struct Poll {
    kv::Request request;
    Instant expiry;
    kv::Changes& query() { return std::get<kv::Changes>(request.operation); }
  };
  struct Client {
    std::size_t jobs = 0;
    std::list<kv::Reply> replies;
    std::size_t reply_bytes = 0;
    std::list<Poll> waiting;
    std::list<Poll> ready;  // each reply is built when it can be sent
    bool is_polls_turn = false;
  };
  struct Running {
    Id client;  // nil for this hub's own probe
    kv::Attempt attempt{};
    std::size_t bytes = 0;
    bool is_write = false;
  };

  std::optional<kv::Response> check(Instant now, const Id& from, const kv::Request& request);
  std::optional<kv::Response> check_transfer(const Id& from, const kv::Request& request) const;
  void submit(const Id& from, kv::Request request);
  void add_poll(Instant now, const Id& from, kv::Request request);
  void release_polls(const std::function<bool(Poll&)>& is_ready);
  void reply(const Id& to, kv::Reply reply);
  void probe();
  void wake_client(const Id& id);

  Service<SharedStateAcl> acl_;
  const records::Authority& authority_;
  const RecordService& records_;
  const std::optional<records::StoreLocation>& location_;
  std::optional<kv::StoreAddress> served_;
  kv::ChangeLog log_;
  std::optional<kv::Response> write_problem_;
  std::map<Id, Client> clients_;
  std::list<KvJob> jobs_;
  std::map<std::uint64_t, Running> running_;  // by ticket
  std::size_t running_bytes_ = 0;
  std::size_t reply_bytes_ = 0;
  std::uint64_t last_ticket_ = 0;
  bool is_probing_ = false;
  bool is_monitoring_ = false;
  std::optional<Instant> next_tick_;
};

}  // namespace ginnel::node

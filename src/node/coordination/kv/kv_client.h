// Sends each operation as a request to a hub that serves the store. It is sent again only after
// that hub has rejected it or was lost.
#pragma once
#include "node/core/identity/local_identity.h"
#include "node/messaging/message_sender.h"
#include "proto/kv/messages.h"

namespace ginnel::node {

// A hub answers a long poll after this time at the latest.
inline constexpr Nanoseconds kKvPollTimeout = 30s;

struct KvCall {
  kv::Operation operation;
  Nanoseconds timeout{};                    // without progress, if kv::is_paged()
  Nanoseconds delay{};                      // before the first attempt
  std::optional<kv::StoreAddress> store{};  // by default the current one
  Id hub{};                                 // by default any that serves it
};

class KvClient : Component {
 public:
  KvClient(const NodeContext& context, MessageSender& sender, const LocalIdentity& own,
           const records::Authority& authority,
           const std::optional<records::StoreLocation>& location, Rng rng)
      : Component(context),
        opener_(context.services.opener),
        sender_(sender),
        own_(own),
        authority_(authority),
        location_(location),
        rng_(std::move(rng)) {}

  // Emits KvCompleted, and KvProgressed before it whenever the deadline moves. The response is kOk
  // or kGap, or any status for an admin's operation. That of a Probe has a new request id as its
  // detail.
  void start(Instant now, std::uint64_t call, KvCall options);
  // Emits no event. A write may still be applied.
  void cancel(std::uint64_t call);
  // The connected hubs that are meant to serve a store, by default the current one. Fails with
  // kUnavailable if there is none.
  Result<std::vector<Id>, Error> find_hubs(
      const std::optional<kv::StoreAddress>& chosen = {}) const;
  // Whether any operation was started since the node started.
  bool is_used() const { return is_used_; }

  void handle_result(Instant now, const RequestCompleted& result);
  void handle_hub_offline(Instant now, const Id& hub);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return timers_.next(); }

 private:
  struct Pending : KvCall {
    std::uint64_t call = 0;
    Instant deadline{};
    bool has_caller_id = false;  // the application chose the write's id
    kv::StoreAddress destination{};
    Id assigned_hub{};
    std::uint64_t request = 0;  // the call of the attempt in flight, or 0
    Instant sent_at{};
    bool is_probing = false;  // that attempt fetches a revision for the write's id
    int failures = 0;
    int unresolved = 0;  // the attempts of a write that may have an effect
    std::optional<Error> last_error{};

    // Records that the latest attempt had no effect, or has a verdict.
    void resolve() { unresolved -= std::holds_alternative<kv::Write>(operation) && !is_probing; }
  };

  Result<void, Error> assign_hub(Instant now, Pending& pending);
  void send(Instant now, Pending& pending);
  void prepare(Pending& pending, kv::Write& write) const;
  void await_reply(Instant now, Pending& pending);
  bool should_fail_over(Instant now, const Pending& pending) const;
  void extend_deadline(Pending& pending);
  void handle_response(Instant now, Pending& pending, kv::Response response);
  void end_attempt(Pending& pending);
  void retry(Instant now, Pending& pending, std::optional<Error> reason);
  void fail(Pending& pending, const Error& reason);
  void complete(Pending& pending, Result<ByteVector, Error> response);

  Service<SessionOpener> opener_;
  MessageSender& sender_;
  const LocalIdentity& own_;
  const records::Authority& authority_;
  const std::optional<records::StoreLocation>& location_;
  Rng rng_;
  std::map<std::uint64_t, Pending> pending_;
  std::map<std::uint64_t, std::uint64_t> calls_by_request_;
  std::uint64_t last_request_ = kKvRequestCalls;
  DeadlineQueue<std::uint64_t> timers_;
  std::map<Id, Instant> last_failure_;  // by hub
  kv::Revision last_seen_ = 0;
  bool is_used_ = false;
};

}  // namespace ginnel::node

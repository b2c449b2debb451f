// Sends each operation to a hub that serves the store, and retries it until its deadline.
#pragma once
#include "node/core/component.h"
#include "node/identity/local_identity.h"
#include "proto/kv/messages.h"

namespace ginnel::node {

// A hub answers a long poll after this time at the latest.
inline constexpr Nanoseconds kKvPollTimeout = 30s;
// The operations of one node that a hub executes at once, not counting long polls.
inline constexpr std::size_t kKvWindow = 64;

struct KvCall {
  kv::Operation operation;
  Nanoseconds timeout{};
  Nanoseconds delay{};                      // before the first attempt
  std::optional<kv::StoreAddress> store{};  // by default the current one
  Id hub{};                                 // by default any that serves it
};

class KvClient : Component {
 public:
  KvClient(const NodeContext& context, const LocalIdentity& own,
           const records::Authority& authority,
           const std::optional<records::StoreLocation>& location, Rng rng)
      : Component(context),
        opener_(context.services.opener),
        own_(own),
        authority_(authority),
        location_(location),
        rng_(std::move(rng)) {}

  // Emits KvCompleted. Its response is kOk or kGap, or any status for an admin's operation. That of
  // a Probe has a new request id as its detail.
  void start(Instant now, std::uint64_t call, KvCall options);
  // Emits no event. A write may still be applied.
  void cancel(std::uint64_t call);
  // The connected hubs that are meant to serve a store, by default the current one. Fails with
  // kUnavailable if there is none.
  Result<std::vector<Id>, Error> find_hubs(
      const std::optional<kv::StoreAddress>& chosen = {}) const;

  std::optional<kv::Request> poll_request(Instant now, const Id& hub);
  void handle_reply(Instant now, const Id& hub, kv::Reply reply);
  // Retries what was sent to a hub that has restarted or is offline.
  void handle_hub_lost(Instant now, const Id& hub);
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const { return timers_.next(); }

 private:
  struct Pending : KvCall {
    std::uint64_t call = 0;
    Instant deadline{};
    bool has_caller_id = false;  // the application chose the write's id
    kv::StoreAddress destination{};
    Id assigned_hub{};
    bool is_in_flight = false;
    std::uint32_t attempts = 0;
    int failures = 0;
    int timeouts = 0;
    std::set<Id> tried{};
    std::set<std::uint32_t> unresolved{};  // the attempts of a write that may have an effect
    std::optional<Error> last_error{};
  };

  Result<void, Error> assign_hub(Instant now, Pending& pending);
  void enqueue(Instant now, Pending& pending);
  void prepare(Pending& pending, kv::Write& write);
  void end_attempt(Pending& pending);
  void retry(Instant now, Pending& pending, Error reason);
  void fail(Pending& pending, const Error& reason);
  void complete(Pending& pending, Result<ByteVector, Error> response);
  void wake_hub(const Id& hub);

  Service<SessionOpener> opener_;
  const LocalIdentity& own_;
  const records::Authority& authority_;
  const std::optional<records::StoreLocation>& location_;
  Rng rng_;
  // Added to calls on the wire, so that a reply to an earlier incarnation matches none.
  const std::uint64_t call_offset_ = rng_.u64();
  std::map<std::uint64_t, Pending> pending_;
  DeadlineQueue<std::uint64_t> timers_;
  std::map<Id, std::set<std::uint64_t>> queued_;  // by hub
  std::size_t in_window_ = 0;
  std::map<Id, Instant> last_failure_;  // by hub
  kv::Revision last_seen_ = 0;
};

}  // namespace ginnel::node

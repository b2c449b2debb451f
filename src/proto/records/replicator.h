// Reconciles a record set with those of other nodes, over reliable ordered links. Sans-I/O.
//
//   SYNC      the sender's digest; asks for an inventory unless the receiver's is the same
//   HAVE      offers hashes, from an inventory or as records arrive
//   WANT      asks for the ones that are missing
//   TRANSFER  the records, also sent unasked where latency matters
//   STORED    a hub's receipt for the records of a peer
//   NARROWED  the inventory that follows lacks the history, so the receiver must ask again
//
// This is the inventory exchange of NNTP (RFC 3977, IHAVE) and Bitcoin. No link is trusted: a
// record that one withholds arrives over any other.
#pragma once
#include <list>
#include <variant>
#include "base/timers.h"
#include "base/token_bucket.h"
#include "base/work_budget.h"
#include "proto/records/authority.h"

namespace ginnel::records {

namespace message {

struct Sync {
  Audience scope{};
  SetDigest digest{};
  bool has_lost_records = false;
  static auto fields(auto& x) { return std::tie(x.scope, x.digest, x.has_lost_records); }
};
// `is_last` marks the end of the response to a SYNC.
struct Have {
  std::vector<Hash> hashes;
  bool is_last = false;
  static auto fields(auto& x) { return std::tie(x.hashes, x.is_last); }
};
struct Want : Have {};
struct Transfer {
  struct Item {
    ByteVector record;
    std::optional<std::uint32_t> age_ms;  // lets a pending policy roll back without a common clock
    static auto fields(auto& x) { return std::tie(x.record, x.age_ms); }
  };
  std::vector<Item> items;
  bool is_last = false;
  static auto fields(auto& x) { return std::tie(x.items, x.is_last); }
};
struct Stored {
  std::vector<Hash> hashes;
  static auto fields(auto& x) { return std::tie(x.hashes); }
};
struct Narrowed {
  static auto fields(auto&) { return std::tie(); }
};
using Message = std::variant<Sync, Have, Want, Transfer, Stored, Narrowed>;

}  // namespace message

class Replicator {
 public:
  struct Status {
    bool is_durable = true;   // the peer's records are on disk; otherwise STORED is withheld
    bool is_complete = true;  // two nodes that have lost records must not reassure each other
  };

  // `authority` and `work` must outlive this object. A peer is charged for what its messages cause,
  // and the caller must hold them back while its budget is exhausted.
  Replicator(Authority& authority, const Id& self, WorkBudget& work)
      : authority_(authority), self_(self), work_(work) {}

  // Starts or restarts a link. Each side must then call sync() unless it knows that the sets match.
  void connect(const Id& peer) { links_.insert_or_assign(peer, Link()); }
  void disconnect(const Id& peer) { links_.erase(peer); }
  // Fetches what `peer` has and this node lacks.
  void sync(const Id& peer);
  void sync_all();
  // Whether a sync() has completed since connect(), and no other is in progress.
  bool is_synced(const Id& peer) const;
  // Whether a SYNC from `peer` awaits its response.
  bool has_request(const Id& peer) const;
  // Sends a record unasked. Requires a link.
  void transfer(const Id& peer, const Hash& hash) {
    links_.at(peer).pending().transfers.push(hash);
  }
  // Offers a new record to its audience, except to `source`. That is this node for its own records.
  void announce(const Record& record, const Id& source);
  // A record is not sent between these two calls. Others overtake it, but a sync that includes it
  // does not end.
  void withhold(const Hash& hash) { withheld_.insert(hash); }
  void release(const Hash& hash);
  bool is_withheld(const Hash& hash) const { return withheld_.contains(hash); }
  // The number of records from `peer` that await a STORED message.
  std::size_t unconfirmed(const Id& peer) const;

  // Returns the records for which the message is a hub's receipt.
  std::vector<Hash> handle_message(Instant now, const Id& peer, ConstBytes bytes);
  std::optional<ByteVector> poll_message(Instant now, const Id& peer, const Status& status);
  // The links that may have something to send, since the last call.
  std::set<Id> take_ready(Instant now);
  std::optional<Instant> next_timeout() const;
  // The messages and records that were discarded since the last call.
  struct Drops {
    std::uint64_t invalid = 0;
    std::uint64_t rate_limited = 0;
    std::uint64_t over_quota = 0;
  };
  Drops take_drops() { return std::exchange(drops_, Drops()); }

 private:
  // Hashes to send.
  struct Queue {
    std::list<Hash> hashes;
    bool ends_sync = false;
    bool is_due() const { return !hashes.empty() || ends_sync; }
    void push(const Hash& hash);
    message::Have take();
  };
  // What a link has to send. It is freed when empty, because a hub has many idle links.
  struct Pending {
    std::optional<message::Sync> request;
    Queue offers, wants, transfers, receipts;
    bool empty() const {
      return !request && !offers.is_due() && !wants.is_due() && !transfers.is_due() &&
             !receipts.is_due();
    }
  };
  struct Link {
    Pending& pending() {
      if (!work) work = std::make_unique<Pending>();
      return *work;
    }

    bool needs_sync = false;
    bool is_syncing = false;
    bool has_synced = false;
    bool has_wanted = false;   // during this sync
    bool has_gained = false;   // a record, during this sync
    bool has_skipped = false;  // a record whose signer was unknown
    std::unique_ptr<Pending> work;
    Instant syncs_bucket;
  };

  Audience scope_with(const Id& peer) const;
  void sync_at(const Id& peer, Instant at);
  bool may_start_sync(Instant now, const Id& peer, Link& link);
  std::optional<Id> fan_out_payer(const Record& record, const Id& peer) const;
  bool postpone(Instant now, const Id& peer, const Record& record);
  void charge_insertion(Instant now, const Id& peer, const Record& record, Insertion result);
  Nanoseconds transfer_cost(const Hash& hash) const;
  void handle_want(Instant now, const Id& peer, Link& link, const message::Want& want);
  void handle_have(Link& link, const message::Have& have);
  void handle_transfer(Instant now, const Id& peer, Link& link, const message::Transfer& transfer);
  static void finish_sync(Link& link);
  bool answer_sync(Instant now, const Id& peer, Link& link);
  message::Transfer next_transfer(Instant now, const Id& peer, Queue& queue);
  std::optional<message::Message> next_message(Instant now, const Id& peer, Link& link,
                                               const Status& status);

  Authority& authority_;
  Id self_;
  WorkBudget& work_;
  std::map<Id, Link> links_;
  Drops drops_;
  std::set<Id> ready_;
  std::set<Hash> withheld_;
  std::set<Id> awaiting_release_;
  DeadlineQueue<Id> deferred_syncs_;
};

}  // namespace ginnel::records

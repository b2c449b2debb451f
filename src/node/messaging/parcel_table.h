// The outgoing parcels whose outcome is not known yet. Each is in one of these states:
//
//   kUnrouted --> kQueued --> kSent     and kDetached between attempts
//
// IDs increase, so they also give the order within each queue. Only the head of a queue is retried,
// so a long backlog costs no time.
#pragma once
#include "base/job_history.h"
#include "base/peer_spec.h"
#include "node/messaging/message_receiver.h"

namespace ginnel::node {

enum class WhenUnserved : std::uint8_t { kFail, kWait };

// What an application asks to send.
struct Outgoing {
  enum class Kind : std::uint8_t { kBatch, kPublished, kAcked, kRequest, kReply };
  Kind kind = Kind::kBatch;
  std::uint64_t call = 0;  // tags the resulting events
  std::string peer_text;   // empty for kPublished
  std::string channel;
  Payload payload;        // a batch, the data of a call, or an encoded reply
  Instant deadline = {};  // of a call
  WhenUnserved unserved = WhenUnserved::kFail;
  wire::Durable durable = {};
  bool reports_acceptance = false;  // of a durable message, with DurableAccepted
  std::uint64_t reply_to = 0;       // or the search that a request belongs to
  // Of the latest attempt. If the caller sets it, the parcel skips name resolution and needs an
  // existing session.
  Id peer = {};
  std::string headers = {};    // of a call, as a header block
  bool is_to_service = false;  // `peer_text` named a service when the call was last routed
  JobHistory history = {};
  bool is_for_observers = false;  // a published copy, whose loss is not reported

  static Outgoing reply(const IncomingParcel& request, Payload encoded, std::uint64_t call = 0);
  bool is_call() const { return kind == Kind::kAcked || kind == Kind::kRequest; }
  bool is_to_any() const { return is_call() && (is_to_service || is_any_target(peer_text)); }
  bool is_job_search() const { return kind == Kind::kRequest && reply_to != 0; }
  bool is_to_subscribers() const { return kind == Kind::kPublished && peer_text.empty(); }
  // See wire::ParcelHeader.
  bool is_transient() const {
    return kind == Kind::kPublished || kind == Kind::kRequest || is_to_any();
  }
  KcpStreamKey key() const;
};

struct OutgoingParcel : Outgoing {
  enum class State : std::uint8_t {
    kDetached,
    kUnrouted,  // its destination is not known
    kQueued,    // waits for a session or for space in its KCP stream
    kSent,      // waits for an acknowledgment or a reply
  };
  std::uint64_t id = 0;
  State state = State::kDetached;
  // Shared by the copies of a published batch. Releasing the last one causes BatchSettled.
  std::shared_ptr<void> settlement = {};
  bool is_early = false;                // sent before the peer's epoch was confirmed
  bool is_reported = false;             // as undelivered; see MessageSender::cut_off()
  std::string failure = {};             // in the handler's words
  std::set<std::uint32_t> failed = {};  // the messages of a batch that were reported for it

  // For calls.
  Instant started_at = {};
  Instant retry_until = {};
  Nanoseconds backoff = 20ms;
  bool needs_ready_peer = false;
  bool was_delivered = false;  // see AckCompleted
  bool is_rejected = false;
  std::set<Id> rejected_by = {};        // since the last backoff
  std::optional<Error> rejection = {};  // the result if the call times out now

  // For durable messages.
  Instant routed_at = {};                   // or last recalled
  std::optional<Instant> reported_at = {};  // by its consumer
  std::uint32_t recalls = 0;
  bool is_recalled = false;            // from its current consumer
  bool is_found = false;               // `peer` has the job from an earlier attempt
  std::uint32_t partial_searches = 0;  // that only some consumers have answered
};

class ParcelTable {
 public:
  using Ids = std::set<std::uint64_t>;
  using State = OutgoingParcel::State;
  struct FlowParcels {
    Ids queued, sent;
    std::uint32_t durable = 0;  // among both
  };
  struct PeerParcels {
    std::map<KcpStreamKey, FlowParcels> flows;  // none is empty
    Ids heads;                                  // the first queued parcel of each flow
    std::size_t replies = 0;
  };

  // References to a parcel stay valid until it is erased.
  OutgoingParcel& add(OutgoingParcel parcel);
  void erase(OutgoingParcel& parcel);
  // kQueued and kSent use `parcel.peer`, which must not change in those states.
  void set_state(OutgoingParcel& parcel, State state);

  OutgoingParcel* find(std::uint64_t id);
  const PeerParcels* find_peer(const Id& peer) const;
  FlowParcels* find_flow(const Id& peer, const KcpStreamKey& key);
  // Returns the first unrouted parcel with this peer name and channel.
  OutgoingParcel* first_unrouted(const std::string& peer_text, const KcpStreamKey& key);

  // These return snapshots, so the caller may change or erase the parcel at hand.
  std::vector<OutgoingParcel*> unrouted_heads();
  std::vector<OutgoingParcel*> of_peer(const Id& peer);
  std::vector<OutgoingParcel*> of_flow(const FlowParcels& flow);
  std::vector<OutgoingParcel*> of_call(std::uint64_t call);

  std::vector<Id> peers() const;
  bool has_unrouted() const { return !unrouted_.empty(); }
  const std::map<std::uint64_t, OutgoingParcel>& all() const { return parcels_; }

 private:
  void link(const OutgoingParcel& parcel, State state);
  void unlink(const OutgoingParcel& parcel, State state);

  std::map<std::uint64_t, OutgoingParcel> parcels_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> by_call_;  // call, ID
  std::map<std::pair<std::string, KcpStreamKey>, Ids> unrouted_;
  std::map<Id, PeerParcels> peers_;
};

}  // namespace ginnel::node

// Event and datagram queues. Filled by components and drained by Node::poll_event() and
// Node::poll_transmit().
#pragma once
#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>

#include "base/per_peer_quota.h"
#include "base/pop_front.h"
#include "base/problems.h"
#include "node/core/drop_reason.h"
#include "node/core/events.h"

namespace ginnel::node {

// The inputs of the forwarding table, or of the packet filter, that may have changed.
struct ForwardingChanges {
  bool empty() const {
    return !is_all && peers.empty() && sessions.empty() && contacts.empty() && ranges.empty();
  }

  bool is_all = false;
  std::set<Id> peers{};
  std::set<wireguard::PeerHandle> sessions{};
  std::set<Endpoint> contacts{};  // see SourceSelector
  std::set<Prefix> ranges{};      // see RouteSelector::ranges()
};

class Outputs {
 public:
  // Tail-drop limits for relayed datagrams and sessionless replies. The per-sender limit keeps one
  // flood from starving other senders.
  static constexpr std::size_t kDatagramsMax = 1024;
  static constexpr std::size_t kDatagramsPerSenderMax = kDatagramsMax / 4;
  // Sender of locally originated datagrams. 0 is never a valid relay index.
  static constexpr std::uint32_t kLocalSender = 0;
  static constexpr Nanoseconds kNoticeInterval = 10s;

  // ForwardingChanged is only emitted if `forwarding_threads` is set.
  explicit Outputs(bool forwarding_threads) : forwarding_threads_(forwarding_threads) {}

  // PeerChanged implies forwarding_changed() for that peer.
  void emit(Event event) {
    if (const auto* changed = std::get_if<PeerChanged>(&event)) forwarding_changed(changed->id);
    (event.is_for_kv() ? kv_events_ : events_).push_back(std::move(event));
  }
  void notice(Notice::Level level, ProblemCode code, std::string text, Remedy remedy = {},
              std::vector<std::string> arguments = {}) {
    emit(Notice{level, std::move(code), std::move(text), false, remedy, std::move(arguments)});
  }
  // For remotely triggered warnings, which could otherwise fill the disk. `next` holds the earliest
  // time of the next warning.
  void warn_rate_limited(Instant now, Instant& next, ProblemCode code, std::string text,
                         Remedy remedy = {}) {
    if (now < next) return;
    next = now + kNoticeInterval;
    notice(Notice::Level::kWarning, std::move(code), std::move(text), remedy);
  }
  // Returns the ticket that the driver passes to Node::handle_stored().
  std::uint64_t store(std::string name, ByteVector bytes) {
    emit(StoreRequest{std::move(name), std::move(bytes), ++last_ticket_});
    return last_ticket_;
  }
  void store(std::map<std::string, ByteVector> rows) {
    for (auto& [name, bytes] : rows) store(name, std::move(bytes));
  }
  // Rebuilds the forwarding table and the packet filter, which visits every peer.
  void forwarding_changed() {
    acl_changes_.is_all = true;
    paths_changed();
  }
  // Rebuilds only the table. A new filter would have all streams and queued messages rechecked.
  void paths_changed() {
    if (forwarding_threads_) table_changes().is_all = true;
  }
  // These update only what depends on one directory entry, session, contact or range.
  void forwarding_changed(const Id& peer) {
    acl_changes_.peers.insert(peer);
    changed_peers_.insert(peer);
    if (forwarding_threads_) table_changes().peers.insert(peer);
  }
  void forwarding_changed(wireguard::PeerHandle session) {
    if (forwarding_threads_) table_changes().sessions.insert(session);
  }
  void forwarding_changed(const Endpoint& contact) {
    if (forwarding_threads_) table_changes().contacts.insert(contact);
  }
  void range_changed(const Prefix& range) {
    if (forwarding_threads_) table_changes().ranges.insert(range);
  }
  // For the RouteSelector, which evaluates those again that are routers.
  std::set<Id> take_changed_peers() { return std::exchange(changed_peers_, {}); }
  ForwardingChanges take_table_changes() { return std::exchange(table_changes_, {}); }
  bool has_acl_changes() const { return !acl_changes_.empty(); }
  ForwardingChanges take_acl_changes() { return std::exchange(acl_changes_, {}); }
  // `sender` is the originating node's relay index.
  void send(Transmit transmit, ConstBytes bytes, std::uint32_t sender = kLocalSender) {
    if (!quota_.has_capacity(sender)) return count_drop(DropReason::kReplyQueueFull);
    quota_.add(sender);
    transmit.size = bytes.size();
    datagrams_.push_back({transmit, to_vector(bytes), sender});
  }
  void count_drop(DropReason reason, std::uint64_t packets = 1) {
    drops_[static_cast<std::size_t>(reason)] += packets;
  }
  // Passes on the result of parsing a peer's message, and counts a failure.
  template <class Parsed>
  Parsed parsed(Parsed message) {
    if (!message) count_drop(DropReason::kMalformed);
    return message;
  }
  std::span<const std::uint64_t> drops() const { return drops_; }

  std::optional<Event> poll_event() { return pop_front(events_); }
  std::optional<Event> poll_kv_event() { return pop_front(kv_events_); }
  // Returns the oldest StoreRequest, ahead of any other events.
  std::optional<StoreRequest> poll_store_request() {
    const auto found = std::ranges::find_if(
        events_, [](const Event& event) { return std::holds_alternative<StoreRequest>(event); });
    if (found == events_.end()) return std::nullopt;
    StoreRequest out = std::get<StoreRequest>(std::move(*found));
    events_.erase(found);
    return out;
  }
  // A datagram that is larger than the slot is dropped.
  std::optional<Transmit> poll_datagram(Bytes slot) {
    while (const auto datagram = pop_front(datagrams_)) {
      quota_.remove(datagram->sender);
      if (datagram->bytes.size() > slot.size()) {
        count_drop(DropReason::kTooBig);
        continue;
      }
      std::ranges::copy(datagram->bytes, slot.begin());
      return datagram->transmit;
    }
    return std::nullopt;
  }

 private:
  struct Datagram {
    Transmit transmit;
    ByteVector bytes;
    std::uint32_t sender = kLocalSender;
  };

  ForwardingChanges& table_changes() {
    if (table_changes_.empty()) events_.emplace_back(ForwardingChanged{});
    return table_changes_;
  }

  bool forwarding_threads_;
  ForwardingChanges table_changes_;
  ForwardingChanges acl_changes_;
  std::set<Id> changed_peers_;
  std::uint64_t last_ticket_ = 0;
  std::array<std::uint64_t, static_cast<std::size_t>(DropReason::kCount)> drops_{};
  std::deque<Event> events_;
  std::deque<Event> kv_events_;
  std::deque<Datagram> datagrams_;
  PerPeerQuota<std::uint32_t> quota_{{.total = kDatagramsMax, .per_owner = kDatagramsPerSenderMax}};
};

}  // namespace ginnel::node

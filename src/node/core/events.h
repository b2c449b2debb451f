// Events that the driver polls from a Node.
#pragma once
#include <ginnel/error.h>
#include <ginnel/id.h>

#include <memory>
#include <string>
#include <variant>

#include "base/bytes.h"
#include "base/core.h"
#include "base/problems.h"
#include "dataplane/receiver.h"
#include "proto/swim/agent.h"
#include "proto/wire/link_map.h"
#include "proto/wire/lock.h"
#include "proto/wireguard/device.h"

namespace ginnel::node {

// A message is available on the channel.
struct MessageReady {
  Id from;
  std::string channel;
};
// The result of an acknowledged send for one destination.
struct AckCompleted {
  std::uint64_t call = 0;
  Id peer;
  std::string peer_text;       // as given by the caller
  std::optional<Error> error;  // unset if an application received the message
  bool was_delivered = false;  // a handler had the message, despite the error
  bool is_rejected = false;    // by the handler, permanently
};
// A consumer has credit for a durable message; see Outgoing::reports_acceptance.
struct DurableAccepted {
  std::uint64_t call = 0;
};
// A producer wants a durable message back, unless its handler has started.
struct JobRecalled {
  Id from;
  std::string channel;
  std::uint64_t id = 0;
};
// See MessageReceiver::set_alarm().
struct ReceiverAlarm {};
// Messages that no application has confirmed.
struct Undelivered {
  Id peer;                // nil if the name did not resolve
  std::string peer_text;  // as given by the caller, or a subscriber's Id
  std::string channel;
  std::shared_ptr<const ByteVector> batch;
  bool sent = false;  // they may have been handled
  Error error;
  std::uint64_t call = 0;
  std::size_t count = 1;  // messages in `batch`
};
// Each message of a batch was handled or reported as Undelivered, or a reply has left the node.
struct BatchSettled {
  std::uint64_t call = 0;
};
// Parcels that applications have taken may no longer be allowed.
struct AccessReduced {
  std::optional<Id> evicted;  // unset if the access rules have changed
};
// A request is available on the channel.
struct RequestReady {
  Id from;
  std::string channel;
};
// The peer no longer waits for the reply to a request that an application may have taken.
struct RequestCanceled {
  Id from;
  std::optional<std::uint64_t> id;          // unset for all of its requests
  std::uint64_t last_arrival = UINT64_MAX;  // later ones are from the peer's next incarnation
};
// A request was answered or failed.
struct RequestCompleted {
  std::uint64_t call = 0;
  Id peer;
  std::string peer_text;            // as given by the caller
  Result<ByteVector, Error> reply;  // kReplyFailed and kDenied come from the responder
  std::string headers = {};         // of the reply, as a header block
};
// Identifies a stream. The initiator assigns the number.
struct StreamId {
  Id peer;
  bool locally_initiated = false;
  std::uint64_t number = 0;
  bool is_local = false;  // see LocalStreams
  friend auto operator<=>(const StreamId&, const StreamId&) = default;
};
// The result of opening a stream.
struct StreamOpened {
  std::uint64_t call = 0;
  Result<StreamId, Error> stream;
  std::size_t early_bytes = 0;  // how much of the offered early data counts as written
  bool is_selected = false;     // the peer was chosen among the listeners of `@any` or a service
};
// A peer is opening a stream. Accept or reject it through Node::streams().
struct StreamIncoming {
  StreamId id;
  std::string channel;
};
// A blocked read can now return data, EOF or an error.
struct StreamReadable {
  StreamId id;
};
// A blocked write may now succeed or return an error, or Streams::progress() has changed.
struct StreamWritable {
  StreamId id;
};
struct DatagramReceived {
  Id from;
  std::string channel;
  ByteVector data;
};
struct PongReceived {
  std::uint64_t id = 0;  // identifies the `ginnel ping` invocation
  std::uint32_t sequence = 0;
  Id from;
  Nanoseconds rtt{};
};
// The state, path or reason of a peer has changed.
struct PeerChanged {
  Id id;
};
// The wait that Lookups::start() began is over.
struct LookupFinished {
  std::uint64_t ticket = 0;
};
// This node registered with a hub or lost its connection to it.
struct HubChanged {
  Id hub;
  bool online = false;
  std::optional<Error> rejection{};  // set if the hub rejected this node
};
// The Master changed or was lost.
struct MasterChanged {
  bool members_only = false;  // only the members of the election or their roles changed
};
// The response to LinkMap::request().
struct LinksReceived {
  wire::Links links;
};
// The lock is held until `until`. Emitted again on every lease renewal.
struct LockGranted {
  std::uint64_t call = 0;
  std::uint64_t fence = 0;  // fencing token; 0 under a provisional Master
  Instant until;
};
// The lock request is queued.
struct LockWaiting {
  std::uint64_t call = 0;
  Id holder;  // nil during a new Master's grace period
  bool has_master = true;
};
// The lock was denied or lost.
struct LockEnded {
  std::uint64_t call = 0;
  Error reason;
};
// The result of Locks::list.
struct LocksListed {
  std::uint64_t call = 0;
  Result<wire::LockEntries, Error> locks;
};
// The result of KvClient::start().
struct KvCompleted {
  std::uint64_t call = 0;
  Id hub;
  Result<ByteVector, Error> response;  // an encoded kv::Response
};
// The timeout of that call has started again, because its data is moving.
struct KvProgressed {
  std::uint64_t call = 0;
};
// An inner IP packet to write to the TUN device.
struct TunPacket {
  ByteVector bytes;
};
// The driver must persist `bytes` under `name`, then call Node::handle_stored() or
// Node::handle_store_failed() with the ticket. Requests that are queued together belong in one
// transaction, and results are reported in order. The node may keep running meanwhile.
struct StoreRequest {
  std::string name;
  ByteVector bytes;
  std::uint64_t ticket = 0;
};
// Node::update_forwarding_table() has work to do. Only emitted with forwarding threads.
struct ForwardingChanged {};
// An update for the receive thread's relay. Only emitted with forwarding threads.
struct RelayChanged {
  dataplane::RelayChange change;
};
// Subnet routes, their selected routers or the WireGuard client list changed.
struct RoutesChanged {};
// The policy in effect, or the routes that it assigns to this node, changed, the records that the
// node lacked have arrived, or the first sync has shown that there is no policy: see NetworkRules.
struct PolicyChanged {};

// The driver must resolve other names: see HubClient::learned_hosts().
struct HubNamesChanged {};

// A hub has stored every administrative record that this node has published.
struct RecordsDelivered {};
// The root key has removed an admin key, which may be this node's.
struct AdminKeyRemoved {};
// Our own name, overlay addresses or session key have changed: see Node::self().
struct SelfChanged {};
// A session key rotation completed or failed.
struct KeyRotated {
  std::optional<Error> error;
};
// Node::deregister() finished. On success, the name and address have been released.
struct Deregistered {
  std::optional<Error> error;
};
// No future forwarding table references this key pair.
struct KeyPairReleased {
  std::unique_ptr<wireguard::KeyPair> key_pair;
};
// A membership change, Serf event or query response.
struct GossipEvent {
  swim::AgentEvent event;
};
// With an external election, lock responses are waiting for LockService::handle_confirmation().
struct ConfirmationNeeded {
  bool with_token = false;
};
// A human-readable log message.
struct Notice {
  enum class Level : std::uint8_t { kInfo, kWarning, kError };
  Level level = Level::kInfo;
  ProblemCode code;  // may be empty
  std::string text;
  bool in_status = false;  // also shown in the status while the condition lasts
  Remedy remedy{};
  std::vector<std::string> remedy_arguments = {};
};

using EventVariant =
    std::variant<MessageReady, BatchSettled, AccessReduced, AckCompleted, Undelivered, RequestReady,
                 RequestCompleted, DatagramReceived, PongReceived, PeerChanged, HubChanged,
                 TunPacket, StoreRequest, ForwardingChanged, RelayChanged, KeyPairReleased,
                 GossipEvent, Notice, RoutesChanged, SelfChanged, KeyRotated, StreamOpened,
                 StreamIncoming, StreamReadable, StreamWritable, Deregistered, MasterChanged,
                 LinksReceived, LockGranted, LockWaiting, LockEnded, LocksListed,
                 ConfirmationNeeded, PolicyChanged, HubNamesChanged, RecordsDelivered,
                 AdminKeyRemoved, KvCompleted, KvProgressed, DurableAccepted, JobRecalled,
                 ReceiverAlarm, LookupFinished, RequestCanceled>;
// A distinct type, so that the variant's move and destroy code is compiled once in events.cc.
struct Event : EventVariant {
  using EventVariant::EventVariant;
  Event(Event&& other) noexcept;
  Event& operator=(Event&& other) noexcept;
  ~Event();

  // Whether it concerns a request of the key-value store, which no driver may see.
  bool is_for_kv() const;
};

}  // namespace ginnel::node

/// @file
/// An embeddable gossip member providing membership, messaging and metadata. Method names follow
/// hashicorp/memberlist and pekonode.
///
/// @code
///   auto list = ginnel::gossip::Memberlist::create({.bind = "10.0.0.5", .keys = {key}}).value();
///   list.join({"10.0.0.2"}).value();
///   for (const auto& member : list.members()) std::puts(member.name.c_str());
/// @endcode
///
/// Implements the memberlist wire protocol over UDP and TCP, TCP only, or a custom Transport. All
/// methods are thread-safe and may be called from handlers. Calls that wait return a Future (see
/// future.h).
///
/// As in a Node, an I/O thread runs the protocol, and a handler thread runs all handlers and hooks,
/// one at a time. A slow handler therefore delays only the others. An exception from one is logged.
/// Messages wait in a queue of 32 MiB, in which each counts 2 KiB more than its size. While that is
/// full, a warning is logged, datagrams are dropped, and send_reliable() fails at its sender. Other
/// notifications have queues of their own, so they may overtake messages.
///
/// After fork(), the member is unusable in the child: calls fail with kClosed, sockets are closed
/// and the destructor does nothing. The parent is unaffected.
#pragma once
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/log.h>
#include <ginnel/memberlist_tuning.h>
#include <ginnel/message.h>
#include <ginnel/metadata.h>
#include <ginnel/query.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace ginnel::gossip {

/// An owned byte buffer.
using Data = std::vector<std::byte>;

/// Copies text into a buffer, as for MemberlistOptions::meta.
inline Data to_data(std::string_view text) {
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}
/// Copies bytes into a string, as for a message or MemberSnapshot::meta.
inline std::string to_text(std::span<const std::byte> data) {
  return {reinterpret_cast<const char*>(data.data()), data.size()};
}

/// A member's state according to the failure detector.
enum class MemberState { kAlive, kSuspect, kFailed, kLeft };

/// A point-in-time copy of a member list entry.
struct MemberSnapshot {
  std::string name;                         ///< Unique in the cluster.
  std::string address;                      ///< "ADDR:PORT"
  MemberState state = MemberState::kAlive;  ///< Failure detector state.
  std::uint32_t incarnation = 0;            ///< SWIM incarnation number.
  Data meta;                                ///< At most 512 bytes.
  std::vector<std::string> suspected_by;    ///< Members behind the latest suspicion.
};

/// A custom transport for datagrams and byte streams. Each instance serves one member and is called
/// on that member's I/O thread, so it must neither block nor call the Memberlist. It may call its
/// Receiver from any thread, but not reentrantly from within a call by the member.
class GINNEL_EXPORT Transport {
 public:
  using Stream = std::uint64_t;  ///< Assigned by the transport; never reused.

  /// The interface through which a Transport delivers events to its member.
  class Receiver {
   public:
    virtual ~Receiver() = default;
    /// Delivers a datagram from the address `from`.
    virtual void on_datagram(std::string from, Data bytes) = 0;
    /// Reports a new incoming stream.
    virtual void on_accepted(Stream stream, std::string from) = 0;
    /// Delivers the next bytes of a stream.
    virtual void on_data(Stream stream, Data bytes) = 0;
    /// Called once per stream. `failed` is true if the stream could not be opened or broke, and
    /// false if the remote side closed it cleanly.
    virtual void on_closed(Stream stream, bool failed) = 0;
  };

  virtual ~Transport() = default;
  /// Returns the "ADDR:PORT" advertised to other members. It need not be a real address.
  virtual std::string address() const = 0;
  /// Starts delivering events to `receiver`.
  virtual Result<void, Error> start(Receiver& receiver) = 0;
  /// Stops the transport. The Receiver must not be called after this returns.
  virtual void stop() = 0;
  /// Sends a best-effort datagram to the address `to`.
  virtual void send(const std::string& to, std::span<const std::byte> datagram) = 0;
  /// Starts opening a stream. Failure is reported through Receiver::on_closed().
  virtual Stream dial(const std::string& to) = 0;
  /// Queues bytes for sending on a stream.
  virtual void write(Stream stream, std::span<const std::byte> bytes) = 0;
  /// Flushes and closes the stream. The Receiver gets no further events for it.
  virtual void close(Stream stream) = 0;
};

/// Application hooks for events, admission control and custom state. All are optional.
///
/// As in memberlist, on_join, on_update and on_leave also report the local member. Its on_join may
/// run before Memberlist::create() has returned.
///
/// A join waits for accept_alive, accept_merge and local_state, which run as soon as the current
/// handler returns. With any of them, a handler must therefore not wait for join(), but use then().
struct Delegate {
  std::function<void(const MemberSnapshot&)> on_join = {};    ///< Also called on rejoin.
  std::function<void(const MemberSnapshot&)> on_leave = {};   ///< Failed or left, or both in turn.
  std::function<void(const MemberSnapshot&)> on_update = {};  ///< Metadata or address changed.
  /// Called when the member named `by` suspects a member of having failed.
  std::function<void(const MemberSnapshot&, const std::string& by)> on_suspect = {};
  /// Called when another address claims the name of an existing member.
  std::function<void(const MemberSnapshot& existing, const std::string& other)> on_conflict = {};
  std::function<void(Data)> on_message = {};  ///< From send_* or broadcast; no sender.
  /// Return false to reject a member that joins, or a change of its address or metadata.
  std::function<bool(const MemberSnapshot&)> accept_alive = {};
  /// Return false to reject a merge with the cluster that has these members.
  std::function<bool(const std::vector<MemberSnapshot>&)> accept_merge = {};

  /// Equivalent to memberlist's LocalState: up to 20 MiB of application data
  /// exchanged in each push/pull. `join` is true during a join. local_state is called for every
  /// exchange, or once for concurrent ones. Unused with app "serf".
  std::function<Data(bool join)> local_state = {};
  /// Receives another member's local_state, like memberlist's MergeRemoteState.
  std::function<void(Data, bool join)> merge_remote_state = {};
  /// Equivalent to memberlist's PingDelegate. ack_payload returns up to 512 bytes to attach to
  /// probe ACKs; a longer payload is omitted. An ACK does not wait for the hook, but carries the
  /// result of the call that the previous ACK caused. Unused with app "serf".
  std::function<Data()> ack_payload = {};
  /// Called with the RTT and the remote ack_payload of each successful direct probe.
  std::function<void(const MemberSnapshot&, std::chrono::nanoseconds rtt, Data payload)> on_ping =
      {};
};

/// Application protocol versions. Members with incompatible ranges do not merge.
struct DelegateProtocol {
  std::uint8_t min = 0;      ///< Oldest supported version.
  std::uint8_t max = 0;      ///< Newest supported version.
  std::uint8_t current = 0;  ///< Version in use.
};

/// Options for Memberlist::create().
struct MemberlistOptions {
  std::string name = {};              ///< Unique in the cluster. Default: the host name.
  std::string bind = "0.0.0.0:7946";  ///< "ADDR[:PORT]"; port 0 picks a free port.
  std::string advertise = {};         ///< Advertised address, if different from `bind`.
  /// The application protocol:
  /// - "ginnel": all members run Ginnel, with metadata.
  /// - "none": plain memberlist, with raw messages and no metadata.
  /// - "serf": a Serf cluster, without messages.
  /// - "auto": "none" until it is detected from the first member contacted.
  /// - Empty: "ginnel", unless the first cluster that this member joins runs another. The first
  ///   member of a cluster that Go programs will join must therefore set "none".
  std::string app = {};
  std::string preset = "lan";   ///< Timing preset: "lan", "wan" or "local".
  Data meta = {};               ///< At most 512 bytes.
  std::string label = {};       ///< Must match on all members.
  std::vector<Data> keys = {};  ///< 16, 24 or 32 bytes each; the first is the primary key.
  bool verify_incoming = true;  ///< See Memberlist::require_encryption().
  bool verify_outgoing = true;  ///< See Memberlist::require_encryption().
  std::vector<std::string> allowed = {};    ///< Allowed member CIDRs; empty allows all.
  bool compress = true;                     ///< Compress outgoing messages.
  bool require_node_names = false;          ///< Ignore pings that do not name their target.
  DelegateProtocol delegate_protocol = {};  ///< Only with app "none".
  Delegate delegate = {};                   ///< Application hooks.
  /// "udp" uses UDP, with TCP for large messages. "tcp" uses only TCP and must be set on all
  /// members. Ignored if `transport` is set.
  std::string protocol = "udp";
  std::shared_ptr<Transport> transport = {};  ///< Optional custom transport.
  Tuning tuning = {};                         ///< Overrides individual preset values.
  /// Logs joins, failures and conflicts, like pekonode's IsPrint. Without it, only warnings about
  /// blocked UDP, a wrong key, label or app, and slow or throwing handlers go to standard error.
  LogHandler log = {};
  /// The UDP receive queue (SO_RCVBUF), like pekonode's Buffer. 0 selects 2 MiB. Without
  /// CAP_NET_ADMIN, the kernel caps it at net.core.rmem_max.
  std::size_t receive_buffer_bytes = 0;
  /// Where to save the metadata store across restarts. It is created if necessary, and only one
  /// member can use it at a time. If empty, nothing is saved. Failures to save go to `log`.
  std::string dir = {};
  /// Allows a `bind` beyond loopback without `keys`. Any host that reaches the member can then
  /// join, read and write its store, and run its queries.
  bool insecure = false;
};

/// Options for Memberlist::join().
struct JoinOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(10);  ///< For all addresses together.
};

/// Options for Memberlist::leave().
struct LeaveOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(5);  ///< For the leave to propagate.
};

/// Options for Memberlist::send_reliable().
struct ReliableOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(10);  ///< For the whole message.
};

/// Options for Memberlist::broadcast().
struct BroadcastOptions {
  std::string subject = {};  ///< Unless empty, replaces any queued broadcast with this subject.
};

class MemberlistImpl;

/// A member of a gossip cluster. See memberlist.h for the threading rules.
class GINNEL_EXPORT Memberlist {
 public:
  using Nanoseconds = std::chrono::nanoseconds;  ///< The type of RTTs.

  /// Opens the sockets and starts the member.
  ///
  /// Errors: kPortBusy, kPermission, kConfigValue, kUsage; with `dir`, also kFile, kVersion and
  /// kAlreadyRunning.
  static Result<Memberlist, Error> create(MemberlistOptions options);
  /// Move constructor.
  Memberlist(Memberlist&&) noexcept;
  /// Move assignment.
  Memberlist& operator=(Memberlist&&) noexcept;
  /// Calls shutdown(). Inside a handler, no further handler runs.
  ~Memberlist();

  /// Performs a push/pull with each address ("ADDR[:PORT]" or "HOST[:PORT]") and returns how many
  /// responded. Tries once; use set() to keep retrying. Resolves host names before it returns,
  /// and tries all of their addresses. Unless a handler calls it, it completes after the on_join
  /// and merge_remote_state that it causes.
  ///
  /// The addresses become seeds: the member at one is redialed even after it has left. A join after
  /// leave() first forgets the previous cluster, and calls on_leave for its members.
  ///
  /// Errors: kUnreachable (none responded), kNameTaken, kWrongApp, kTimeout, kClosed, kUsage
  /// (invalid address).
  Future<Result<std::size_t, Error>> join(const std::vector<std::string>& addresses,
                                          const JoinOptions& options = {});
  /// Broadcasts a leave message and waits for it to propagate. The member keeps responding until
  /// shutdown(). Forgets the seeds of set().
  Future<Result<void, Error>> leave(const LeaveOptions& options = {});
  /// Stops immediately, and closes the ports. Without a prior leave(), other members detect this as
  /// a failure. Later calls fail with kClosed. Queued notifications are discarded, except for
  /// messages whose send_reliable() has succeeded. Outside a handler, waits until those are
  /// handled.
  void shutdown();

  /// Returns the alive and suspect members, including this one, sorted by name.
  std::vector<MemberSnapshot> members() const;
  /// Like members(), but also includes members that recently failed or left.
  std::vector<MemberSnapshot> all_members() const;
  /// Returns this member's own entry.
  MemberSnapshot local() const;
  /// Returns this member's name.
  std::string name() const;
  /// Returns this member's advertised "ADDR:PORT".
  std::string address() const;
  int health_score() const;  ///< Lifeguard health score; 0 is healthy.

  /// Replaces this member's metadata and gossips the change.
  ///
  /// Errors: kTooLarge (over 512 bytes), kClosed.
  Result<void, Error> update_node(std::span<const std::byte> meta);
  /// Overload for text.
  Result<void, Error> update_node(const TextValue auto& text) { return update_node(to_data(text)); }
  /// Sends a single datagram.
  ///
  /// Errors: kUnknownPeer, kTooLarge, kUsage (empty message), kWrongApp (Serf), kClosed.
  Result<void, Error> send_best_effort(std::string_view name, std::span<const std::byte> message);
  /// Overload for text.
  Result<void, Error> send_best_effort(std::string_view name, const TextValue auto& text) {
    return send_best_effort(name, to_data(text));
  }
  /// Sends over a stream and waits until the member has received the whole message.
  ///
  /// Errors: those of send_best_effort(), kUnreachable, kTimeout.
  Future<Result<void, Error>> send_reliable(std::string_view name,
                                            std::span<const std::byte> message,
                                            const ReliableOptions& options = {});
  /// Overload for text.
  Future<Result<void, Error>> send_reliable(std::string_view name, const TextValue auto& text,
                                            const ReliableOptions& options = {}) {
    return send_reliable(name, to_data(text), options);
  }
  /// Like send_best_effort(), but addressed by "ADDR[:PORT]".
  Result<void, Error> send_to(const std::string& address, std::span<const std::byte> message);
  /// Overload for text.
  Result<void, Error> send_to(const std::string& address, const TextValue auto& text) {
    return send_to(address, to_data(text));
  }
  /// Queues a broadcast, like memberlist's QueueBroadcast. It is sent to many members, which do not
  /// forward it.
  Result<void, Error> broadcast(std::span<const std::byte> message,
                                const BroadcastOptions& options = {});
  /// Overload for text.
  Result<void, Error> broadcast(const TextValue auto& text, const BroadcastOptions& options = {}) {
    return broadcast(to_data(text), options);
  }
  /// Pings a member and returns the RTT.
  ///
  /// Errors: kUnknownPeer, kUnreachable, kClosed.
  Future<Result<Nanoseconds, Error>> ping(std::string_view name);
  /// Sends a query (see query.h) and collects the responses.
  ///
  /// Errors: kWrongApp (app "none"), kTooLarge, kWouldBlock (256 pending), kClosed, kUsage (invalid
  /// name, timeout or pattern).
  Future<Result<QueryResult, Error>> query(std::string_view name, std::span<const std::byte> data,
                                           const QueryOptions& options = {});
  /// Overload for text.
  Future<Result<QueryResult, Error>> query(std::string_view name, const TextValue auto& text,
                                           const QueryOptions& options = {}) {
    return query(name, to_data(text), options);
  }
  /// Subscribes to queries with this name, or with a prefix followed by `*`. Request::from() is
  /// nil, and the sender's name is not authenticated.
  Subscription on_query(std::string_view name, std::function<void(const Request&)> handler);

  /// Adds a key to the local keyring only. The first key becomes primary. To rotate keys, add the
  /// new key on every member, then use it on every member, then remove the old one.
  ///
  /// Errors: kUsage (not 16, 24 or 32 bytes), kRefused (unknown key, removal of the primary key, or
  /// more than 16 keys), kClosed.
  Result<void, Error> add_key(std::span<const std::byte> key);
  /// Makes an installed key the primary key. See add_key().
  Result<void, Error> use_key(std::span<const std::byte> key);
  /// Removes a key other than the primary key. See add_key().
  Result<void, Error> remove_key(std::span<const std::byte> key);
  std::vector<Data> key_ring() const;  ///< Primary key first.
  /// Sets whether incoming and outgoing messages must be encrypted. To enable encryption without
  /// downtime, apply each step to all members in turn: (false, false) and add_key(), then (false,
  /// true), then (true, true).
  void require_encryption(bool incoming, bool outgoing);

  /// Sets the single cluster-wide value, like pekonode's Publish.
  ///
  /// Errors: those of Metadata::publish().
  Future<Result<void, Error>> publish(std::span<const std::byte> data);
  /// Overload for text.
  Future<Result<void, Error>> publish(const TextValue auto& text) { return publish(to_data(text)); }
  /// Returns the cluster-wide value, or nullopt if there is none yet. To tell an unpublished value
  /// from one that has not arrived, use metadata().read().
  std::optional<Data> read() const;
  /// Stops acknowledging probes and refuting suspicions, so that other members soon mark this one
  /// as failed. It still receives and forwards gossip. start() reverses this.
  void stop();
  /// Resumes after stop().
  void start();
  /// Adds a seed ("ADDR[:PORT]" or "HOST[:PORT]"). The join is retried until it succeeds, and again
  /// whenever that member disappears. Host names are resolved on each attempt.
  ///
  /// Errors: kUsage (invalid address), kTooLarge (more than 256 seeds), kClosed.
  Result<void, Error> set(const std::string& address);
  /// Same as members(), under pekonode's name.
  std::vector<MemberSnapshot> get() const { return members(); }

  /// Returns a handle to the eventually consistent store (see metadata.h).
  Metadata metadata() const;

 private:
  explicit Memberlist(std::unique_ptr<MemberlistImpl> impl);
  std::unique_ptr<MemberlistImpl> impl_;
};

}  // namespace ginnel::gossip

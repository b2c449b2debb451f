// Bidirectional byte streams between applications (see docs/protocol.md).
//
//   streams.open(now, call, "bob", "logs", 10s);  // emits StreamOpened
//   streams.write(id, bytes);                     // on kWouldBlock, wait for StreamWritable
//   streams.finish(id);
//   streams.release(id);
//
// Guarantees:
// 1. Only the writer's finish() produces an end of stream. Truncation is always an error.
// 2. When a stream fails, the reader still gets the data that had arrived, up to kSalvagedBytesMax.
// 3. The writer learns how much the peer's application has read (StreamProgress::peer_read). If the
//    peer is lost first, that number is 0, and the stream has an error.
// 4. Early data reaches a server at most once (docs/design/ports.md).
// 5. An established stream fails only on authenticated evidence, or after kStreamSilenceMax.
#pragma once
#include "base/per_peer_quota.h"
#include "node/messaging/local_streams.h"
#include "node/messaging/message_ids.h"
#include "node/messaging/stream.h"
#include "node/messaging/stream_quota.h"
#include "node/messaging/subscriptions.h"
#include "proto/wire/acknowledgement.h"

namespace ginnel::node {

class Streams : Component {
 public:
  Streams(const NodeContext& node, MessageIds& ids, Subscriptions& subscriptions)
      : Component(node),
        names_(node.services.names),
        directory_service_(node.services.directory),
        opener_(node.services.opener),
        acl_(node.services.acl),
        ids_(ids),
        subscriptions_(subscriptions) {}

  // Emits one StreamOpened, tagged with `call`, within `timeout`. Succeeds once a remote
  // application accepts the stream. Errors: kNotServed, kRefused, kTimeout, kUnknownPeer,
  // kWouldBlock, kLimit, kUsage, kDenied (ACL), kHubUnreachable. For `avoided`, see ListenerSearch.
  void open(Instant now, std::uint64_t call, std::string_view peer, std::string_view channel,
            Nanoseconds timeout, std::set<Id> avoided = {});
  // Offers the first data of a stream to a port while it is being opened, so that it need not wait
  // for the acceptance. The node may take only a prefix, and takes nothing for kAnyAlias. `offset`
  // lets it ignore the offers that follow a gap. The caller therefore keeps the data, and later
  // writes what follows StreamOpened::early_bytes.
  void offer_early_data(std::uint64_t call, std::uint64_t offset, ConstBytes data);
  void cancel(std::uint64_t call);
  // For a caller that connects by address. Returns the addresses of the members of a service in the
  // order in which to try them: IPv4 first, and starting with the member whose turn it is.
  std::vector<Address> service_addresses(Instant now, std::string_view tag);
  // StreamIncoming is emitted only for subscribed channels.
  void subscribe(std::string_view channel);
  void unsubscribe(std::string_view channel);
  // Each incoming stream must be accepted or rejected. accept() returns false, and drops the
  // stream, if it has already ended.
  bool accept(const StreamId& id);
  void reject(const StreamId& id, wire::StreamReset::Code code);
  // Same semantics as ginnel::Stream. After kWouldBlock, wait for StreamWritable or StreamReadable.
  // `owner` may hold `data`, which is then shared rather than copied if it makes up one chunk.
  Result<std::size_t, Error> write(const StreamId& id, ConstBytes data, const Payload& owner = {});
  // Returns up to kStreamChunkBytes, or nothing at the end.
  Result<ByteVector, Error> take(const StreamId& id);
  Result<void, Error> finish(const StreamId& id);
  // The next three notify the peer of how much the application has read. `unread` is the number of
  // bytes that the caller has read from the stream but not passed on to the application.
  void stop_reading(const StreamId& id, std::uint64_t unread = 0);
  void reset(const StreamId& id, std::uint64_t unread = 0, const std::optional<Error>& reason = {});
  // Drops the application's handle. Resets the stream unless finish() was called.
  void release(const StreamId& id, std::uint64_t unread = 0);
  // The stream must not have been released.
  const StreamProgress& progress(const StreamId& id) const {
    return id.is_local ? local_.progress(id) : streams_.at(id);
  }
  std::size_t unacknowledged(const StreamId& id) const;
  // Returns true after a reset, or once both sides have finished and all data was read.
  bool is_terminated(const StreamId& id) const;
  // Returns true if a stream waits for the peer, whose liveness must then be probed.
  bool has_open(const Id& peer) const;
  // Returns true if an open has been sent to the peer, and is not answered yet.
  bool is_opening(const Id& peer) const;

  // --- TCP ports (docs/design/ports.md)

  // Makes the node emit StreamIncoming also for ports that are not published, so that the daemon
  // can connect them to the servers of its host.
  void serve_host_ports() { serves_host_ports_ = true; }
  // Whether the port's channel is subscribed.
  bool is_published(std::uint16_t port) const { return published_ports_.contains(port); }
  // Opens a local stream to a published port for a connection from `caller`, whose identity the
  // server sees. Errors: kDenied, kNotServed, kLimit.
  Result<StreamId, Error> open_published(const Id& caller, std::uint16_t port);

  // --- Node events

  // Call when a name resolves or a session is established.
  void retry_pending_opens(Instant now);
  void handle_opened(Session& session, const KcpStreamKey& kcp_stream);
  // Called when a KCP stream becomes readable (`incoming`) or writable.
  void handle_ready(Session& session, const KcpStreamKey& kcp_stream, bool incoming);
  void handle_reset(Session& session, const wire::StreamReset& message);
  // Fails the streams of a peer that has restarted, left or timed out. Pending opens are retried
  // until their deadline, unless they have sent early data.
  void fail_all(const Session& session, const Error& reason);
  // Ends the opens that wait for a peer whose process seems to have died.
  void fail_opens_to(const Id& peer, const Error& reason);
  // Resets the streams that a changed ACL denies.
  void enforce_acl();
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  using PendingOpens = std::map<std::uint64_t, PendingOpen>;
  PendingOpen take_pending_open(PendingOpens::iterator it);
  void complete_open(std::uint64_t call, Result<StreamId, Error> result);
  std::optional<Error> try_open(Instant now, PendingOpen& pending);
  std::optional<Error> review_listener(Instant now, PendingOpen& pending);
  std::optional<Id> best_listener(Instant now, const PendingOpen& pending);
  Error no_stream_listener_error(Instant now, const PendingOpen& pending) const;
  void fail_attempt(std::uint64_t call, const Error& reason);
  PendingOpens::iterator find_pending_open(const StreamId& id);
  void handle_accepted(const StreamId& id, const KcpStreamKey& kcp_stream);
  bool has_capacity(const Session& session, const std::string& channel) const;
  Error limit_error(const Session& session, const std::string& channel) const;
  void add(const StreamId& id, const std::string& channel);
  Channels* use_channels(const StreamId& id);
  void send_early_data(const PendingOpen& pending);
  void send_fin(const StreamId& id, Stream& stream);
  void handle_data(const StreamId& id);
  void handle_writable(const Channels& channels, const StreamId& id);
  void report_progress(const StreamId& id, const Stream& stream);
  void retire(const StreamId& id);
  void send_reset(const StreamId& id, const std::string& channel, wire::StreamReset::Code code,
                  std::uint64_t bytes_read = 0);
  void salvage(Channels& channels, const StreamId& id, Stream& stream);
  void discard_salvaged(const StreamId& id, Stream& stream);
  std::optional<Error> reset_if_denied(const StreamId& id, const std::string& channel);
  void fail_stream(const StreamId& id, Stream& stream, const Error& reason);
  bool is_served(const std::string& channel) const;
  bool open_own_port(std::uint64_t call);
  std::vector<ChannelDirectory::Listener> service_hosts(const PendingOpen& pending);
  Result<StreamId, Error> connect_locally(const Id& caller, const std::string& channel);

  Service<NameResolver> names_;
  Service<DirectoryService> directory_service_;
  Service<SessionOpener> opener_;
  Service<ChannelAcl> acl_;
  MessageIds& ids_;
  Subscriptions& subscriptions_;
  std::map<StreamId, Stream> streams_;
  StreamQuota quota_;  // counts streams_, including failed ones that the application still holds
  PendingOpens pending_opens_;        // by call
  std::size_t early_bytes_kept_ = 0;  // by all of them; see kEarlyBytesPerNodeMax
  LocalStreams local_{out_, quota_};
  bool serves_host_ports_ = false;
  std::multiset<std::uint16_t> published_ports_;  // one entry per subscription
  PerPeerQuota<Id> salvaged_{{.total = kSalvagedBytesMax, .per_owner = kSalvagedBytesPerPeerMax}};
};

}  // namespace ginnel::node

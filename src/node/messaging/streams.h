// Bidirectional byte streams between applications (see docs/protocol.md).
//
//   streams.open(now, call, "bob", "logs", 10s);  // emits StreamOpened
//   streams.write(id, bytes);                     // on kWouldBlock, wait for StreamWritable
//   streams.finish(id);
//   streams.release(id);
#pragma once
#include "node/messaging/message_ids.h"
#include "node/messaging/stream.h"
#include "node/messaging/subscriptions.h"
#include "proto/wire/acknowledgement.h"

namespace ginnel::node {

class Streams : Component {
 public:
  Streams(const NodeContext& node, MessageIds& ids, Subscriptions& subscriptions)
      : Component(node),
        names_(node.services.names),
        opener_(node.services.opener),
        acl_(node.services.acl),
        ids_(ids),
        subscriptions_(subscriptions) {}

  // Emits one StreamOpened, tagged with `call`, within `timeout`. Succeeds once a remote
  // application accepts the stream. Errors: kNotServed, kRefused, kTimeout, kUnknownPeer,
  // kWouldBlock, kUsage, kDenied (ACL).
  void open(Instant now, std::uint64_t call, std::string_view peer, std::string_view channel,
            Nanoseconds timeout);
  void cancel(std::uint64_t call);
  // StreamIncoming is emitted only for subscribed channels.
  void subscribe(std::string_view channel);
  void unsubscribe(std::string_view channel);
  // Each incoming stream must be accepted or rejected. accept() returns false, and drops the
  // stream, if it has already ended.
  bool accept(const StreamId& id);
  void reject(const StreamId& id, wire::StreamReset::Code code);
  // Same semantics as ginnel::Stream. After kWouldBlock, wait for StreamWritable or StreamReadable.
  Result<std::size_t, Error> write(const StreamId& id, ConstBytes data);
  Result<std::size_t, Error> read(const StreamId& id, Bytes buffer);
  Result<void, Error> finish(const StreamId& id);
  void reset(const StreamId& id);
  // Drops the application's handle, resetting the stream if it is still open.
  void release(const StreamId& id);
  std::size_t unacknowledged(const StreamId& id) const;
  // Returns true after a reset, or once both sides have finished and all data was read.
  bool is_terminated(const StreamId& id) const;
  // Emits events for the stream's current readiness.
  void emit_readiness(const StreamId& id);

  // Returns true if a stream still depends on the peer.
  bool has_open(const Id& peer) const {
    return std::ranges::any_of(entries_for_peer(streams_, peer),
                               [](const auto& entry) { return !entry.second.is_terminated(); });
  }

  // --- Node events

  // Call when a name resolves or a session is established.
  void retry_pending_opens(Instant now);
  void handle_opened(Session& session, const KcpStreamKey& kcp_stream);
  // Called when a KCP stream becomes readable (`incoming`) or writable.
  void handle_ready(Session& session, const KcpStreamKey& kcp_stream, bool incoming);
  void handle_reset(Session& session, const wire::StreamReset& message);
  // Fails the streams of a peer that restarted or timed out. Pending opens are retried until their
  // deadline.
  void fail_all(const Session& session, const Error& reason);
  // Resets the streams that a changed ACL denies.
  void enforce_acl();
  void handle_timeout(Instant now);
  std::optional<Instant> next_timeout() const;

 private:
  using PendingOpens = std::map<std::uint64_t, PendingOpen>;
  void complete_open(std::uint64_t call, Result<StreamId, Error> result);
  std::optional<Error> try_open(Instant now, PendingOpen& pending);
  PendingOpens::iterator find_pending_open(const StreamId& id);
  void handle_accepted(const StreamId& id, const KcpStreamKey& kcp_stream);
  bool load_head(const StreamId& id, Stream& stream);
  void send_fin(const StreamId& id, Stream& stream);
  void handle_data(const StreamId& id);
  void handle_writable(const StreamId& id);
  void send_reset(const StreamId& id, const std::string& channel, wire::StreamReset::Code code);
  std::optional<Error> reset_if_denied(const StreamId& id, const std::string& channel);
  void fail_stream(const StreamId& id, Stream& stream, const Error& reason);

  Service<NameResolver> names_;
  Service<SessionOpener> opener_;
  Service<ChannelAcl> acl_;
  MessageIds& ids_;
  Subscriptions& subscriptions_;
  std::map<StreamId, Stream> streams_;  // kStreamsMax per peer, plus unreleased ones
  PendingOpens pending_opens_;          // by call
};

}  // namespace ginnel::node

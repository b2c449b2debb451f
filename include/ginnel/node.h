/// @file
/// A network node embedded in the application. Peers are addressed by name or Id rather than by IP
/// address and port.
///
/// @code
///   auto node = ginnel::Node::join({.token = ginnel::token_from_env(), .name = "alice"}).value();
///   auto chat = node.on_message("chat", [](const ginnel::Message& m) {
///     std::puts(m.text().c_str());
///   });
///   node.send("bob", "chat", "hello").value();
///   node.run();
/// @endcode
///
/// All methods are thread-safe and may be called from handlers. Handlers and callbacks run one at a
/// time on the node's handler thread, in order within each channel. The protocol runs on a separate
/// I/O thread, so a slow handler only applies backpressure to senders. A handler may block, even on
/// a request, unless the reply depends on another handler of the same node. If a handler throws,
/// its request or message fails with kReplyFailed, and the exception is logged.
/// Calls that wait return a Future (see future.h). Calls on a moved-from Node fail with kClosed or
/// return empty results.
///
/// After fork(), the node is unusable in the child: calls fail with kClosed or return empty
/// results, sockets are closed and the destructor does nothing. The parent is unaffected. A child
/// can open its own node with a different state directory.
///
/// With Loop::kExternal, a started node has no threads, and all calls except stop() must come from
/// the same thread. The node makes progress only inside blocking calls and poll(). It runs handlers
/// only inside poll(), run(), close(), its destructor and a wait for a Future.
///
/// @code
///   pollfd pfd{node.fd(), POLLIN, 0};  // alongside the application's own descriptors
///   while (::poll(&pfd, 1, -1) >= 0) node.poll().value();
/// @endcode
#pragma once
#include <ginnel/admin.h>
#include <ginnel/connection.h>
#include <ginnel/diagnostics.h>
#include <ginnel/error.h>
#include <ginnel/export.h>
#include <ginnel/future.h>
#include <ginnel/gossip.h>
#include <ginnel/id.h>
#include <ginnel/inbox.h>
#include <ginnel/kv.h>
#include <ginnel/lock.h>
#include <ginnel/log.h>
#include <ginnel/message.h>
#include <ginnel/metadata.h>
#include <ginnel/outbox.h>
#include <ginnel/query.h>
#include <ginnel/socket.h>
#include <ginnel/stream.h>
#include <ginnel/subscription.h>
#include <ginnel/types.h>

#include <chrono>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace ginnel {

/// Selects the thread that runs the node's event loop.
enum class Loop {
  kManaged,   ///< The node runs its own I/O and handler threads.
  kExternal,  ///< The application calls Node::poll().
};

/// What a request does if its channel has no responder.
enum class IfUnserved {
  kFail,  ///< Fail with kNotServed within one round trip, but see kAnyResponder.
  kWait,  ///< Retry until the timeout. Such requests may be reordered.
};

/// Options for Node::send() and Node::publish().
struct SendOptions {
  /// How long to wait for space in the send window. With 0, the call fails with kWouldBlock.
  std::chrono::nanoseconds timeout{0};
  Headers headers = {};  ///< See headers.h.
};

/// Options for Node::send_acked().
struct SendAckedOptions {
  Headers headers = {};  ///< See headers.h.
};

/// Options for Node::request().
struct RequestOptions {
  IfUnserved if_unserved = IfUnserved::kFail;  ///< Applies if the channel has no responder.
  Headers headers = {};                        ///< See headers.h.
};

/// A peer name that selects one node that serves the channel or port. With "@any:KEY=VALUE", that
/// node must also have this ACL tag, which it cannot set itself. Any other suffix after the colon
/// is a kUsage error. Message::from(), AckResult::reached, Stream::peer() and Socket::peer() show
/// the choice. A node that is silent for one kind of call is avoided by all.
///
/// Streams and connections go to the other nodes in turn. For a request or an acknowledged message,
/// the node with the fewest unanswered calls is chosen, possibly this one. If it no longer serves
/// the channel or is overloaded, the next one is tried. If there is none, the call waits up to 3 s
/// for one that is just starting. A call that may have been handled is never resent.
///
/// After a timeout, or five consecutive failures of its handler, a node is avoided for 30 s, and
/// for up to 5 minutes if that recurs. Errors with an application code or text do not count.
///
/// The name of a service, which is an alias for a tag in the policy, selects in the same way.
inline constexpr std::string_view kAnyResponder = "@any";

/// The default for how long closing a node waits for queued messages.
inline constexpr std::chrono::seconds kDefaultLinger{10};

/// Options for Node::poll().
struct PollOptions {
  /// Keeps running the event loop until this time. Default: one turn.
  std::chrono::steady_clock::time_point until = std::chrono::steady_clock::time_point::min();
};

/// Options for Node::close().
struct CloseOptions {
  /// How long to wait for queued messages. Default: the `linger` that the node was started with.
  std::optional<std::chrono::nanoseconds> linger = {};
};

/// The result of Node::close().
struct CloseReport {
  /// Messages that failed or remained unconfirmed, except failures that flush() has reported.
  /// A stream with undelivered data counts as one.
  std::size_t undelivered = 0;
  /// Received messages that no handler saw, except those from send_acked(). They go to the
  /// node's next subscriber or back to their senders, unless another program has handled them.
  /// Each stream that was closed or destroyed with unread data counts as one, and is logged.
  std::size_t unhandled = 0;
};

/// Options for Node::create(), Node::join() and Node::open().
struct Options {
  std::string token = {};  ///< From Admin::invite(); only needed to enroll.
  std::string name = {};   ///< Default: the host name.
  /// State directory. Default: ginnel/NAME in XDG_STATE_HOME or, on Windows, in LOCALAPPDATA.
  std::string dir = {};
  std::string listen = {};           ///< "ADDR:PORT". Default: the port saved in `dir`.
  std::chrono::seconds timeout{15};  ///< Timeout for Node::join().
  Loop loop = Loop::kManaged;        ///< Which thread runs the event loop.
  std::chrono::nanoseconds linger = kDefaultLinger;  ///< See Node::close().
  bool hub = false;  ///< Makes Node::join() enroll as a hub, which needs a hub token.
  /// The "HOST:PORT" at which other nodes reach a new hub. Default: `listen`, which must then name
  /// one address. A hub also uses PORT + 1. With port 0 in `listen`, it picks free ports and keeps
  /// them.
  std::string public_address = {};
  std::string network = {};  ///< The name of a new network. Default: derived from its key.
  /// Serves `ginnel --dir DIR status`, `peers` and `hubs` on a read-only socket in `dir`. This
  /// starts a thread, even with Loop::kExternal. Linux only.
  bool control_socket = false;
  /// Receives the log on the handler thread. Without it, or once the node is closed, only
  /// exceptions from handlers and lost messages are reported, on standard error.
  LogHandler log = {};
  /// The UDP receive queue (SO_RCVBUF). 0 selects 8 MiB. Without CAP_NET_ADMIN, the kernel caps it
  /// at net.core.rmem_max.
  std::size_t receive_buffer_bytes = 0;
  /// The "HOST:PORT" of hubs at which Node::join() may enroll, besides those in the token and in
  /// network.hubs. Such a hub needs a certificate of the token's network.
  std::vector<std::string> via = {};
};

/// Options for Node::attach().
struct AttachOptions {
  std::string dir = {};                 ///< The daemon's state directory. Default: that of the CLI.
  Loop loop = Loop::kManaged;           ///< Which thread runs the event loop.
  std::chrono::nanoseconds timeout{0};  ///< How long to wait for a daemon that is not running yet.
  std::chrono::nanoseconds linger = kDefaultLinger;  ///< See Node::close().
};

/// Returns the value of $GINNEL_TOKEN, or an empty string.
GINNEL_EXPORT std::string token_from_env();

namespace api {
class Backend;
}

/// A node in a Ginnel network. See node.h for the threading rules.
class GINNEL_EXPORT Node {
 public:
  /// Starts a node, first enrolling with `token` if the state directory has no identity. Ends
  /// once the identity is ready; the node connects in the background. A canceled call keeps the
  /// keys or the identity that it has stored, so it can be repeated with the same token. An
  /// ephemeral node stores nothing, so its canceled call may have spent one use of the token.
  ///
  /// Errors: kTokenMalformed, kTokenInvalid, kTokenUsed, kTokenExpired, kTokenRevoked, kNameTaken,
  /// kHubUnreachable, kPortBusy, kKeyUnreadable, kKeyFileMode, kPermission, kFile, kConfig*
  /// (invalid ginnel.toml), kNotJoined (no identity and no token), kAlreadyRunning (directory in
  /// use by another process), kExists (directory belongs to a different name), kWrongNetwork (or to
  /// another network than the token), kUsage (invalid name or address).
  static Future<Result<Node, Error>> join(const Options& options);
  /// Starts a hub, first creating a network if the state directory has no identity.
  ///
  /// Errors: those of open(), kUsage (no public address), kExists (the directory belongs to a peer,
  /// or has a different public address).
  static Future<Result<Node, Error>> create(const Options& options);
  /// Like join(), but never enrolls: the state directory must already have an identity.
  static Future<Result<Node, Error>> open(const Options& options);
  /// Connects to the local daemon and uses its node. The API is the same. Calls that subscribe or
  /// listen return once the daemon has confirmed that. If it hangs, the first of them blocks for
  /// 5 s, and they take effect when it responds again.
  ///
  /// If the daemon exits, unconfirmed messages are reported to on_undelivered(), locks are lost,
  /// streams fail with kUnreachable and calls fail with kNotRunning. Subscriptions resume when it
  /// is back. If several programs subscribe to a channel, one that is 32 MiB behind the fastest
  /// misses messages (see Subscription::missed()).
  ///
  /// Errors: kNotRunning (always on Windows), kPermission (another user's daemon), kTimeout,
  /// kLimit.
  static Future<Result<Node, Error>> attach(const AttachOptions& options = {});

  /// For internal use; call join(), open() or attach().
  explicit Node(std::unique_ptr<api::Backend> impl);
  /// Move constructor.
  Node(Node&&) noexcept;
  /// Move assignment.
  Node& operator=(Node&&) noexcept;
  /// Calls close() and waits for it. Logs undelivered messages that were not reported otherwise.
  /// Inside one of this node's handlers, returns immediately and closes in the background; no
  /// further handlers run, except the callbacks of pending futures.
  ~Node();

  /// Drains the node within CloseOptions::linger:
  ///
  /// 1. It takes no new requests or streams, and waits up to a third of the time for its messages.
  /// 2. It takes no new messages, and gives the handlers half of the remaining time for those that
  ///    have arrived. The others are returned; see CloseReport::unhandled.
  /// 3. It waits for unanswered requests, deferred messages, accepted streams that have not ended
  ///    in both directions, and everything that it has sent. An idle stream may be awaiting its
  ///    reply, so finish or destroy those that are done.
  /// 4. It waits until the data written to streams is acknowledged, and resets unfinished streams.
  ///
  /// Then reports unconfirmed messages to on_undelivered(), fails pending calls with kClosed, waits
  /// for the running handler and leaves the network, which takes up to 3 s.
  ///
  /// Canceling it ends the linger time, and the result is still the report. A handler must not wait
  /// for it. With Loop::kExternal, it drives the loop and ends before it returns.
  ///
  /// Errors: kUsage (called from a handler), kClosed (already closed).
  Future<Result<CloseReport, Error>> close(const CloseOptions& options = {});
  /// Waits until the handlers have processed all received messages.
  ///
  /// Errors: kTimeout, kUsage (called from a handler), kClosed.
  Future<Result<void, Error>> drain(std::chrono::nanoseconds timeout);

  /// Returns this node's Id.
  Id id() const;
  /// Returns this node's name.
  std::string name() const;

  /// Returns a handle for administration (see admin.h).
  Admin admin(const AdminOptions& options = {}) { return {impl_.get(), options.passphrase}; }
  /// Returns a handle to the status of peers, hubs and paths (see diagnostics.h).
  Diagnostics diagnostics() const { return Diagnostics(impl_.get()); }
  /// Returns a handle to the member list, member tags and queries (see gossip.h).
  Gossip gossip() const { return Gossip(impl_.get()); }

  /// Queues a message and returns. `peer` is a name or an Id; `channel` is 1 to 64 bytes.
  /// Messages with the same `peer` and `channel` arguments arrive in order and without duplicates.
  ///
  /// If their send window (4 MiB) is full, waits up to SendOptions::timeout for space. By default,
  /// fails with kWouldBlock, and on_writable() signals when to retry. Until then, the window
  /// accepts a message of any valid size.
  ///
  /// The message occupies the window until a handler at the peer has returned from it. Otherwise it
  /// is reported to on_undelivered() and flush(): the access rules deny it, the name stays unknown
  /// for network.resolve_timeout (10 s), the peer crashes or is revoked, or it is unreachable or
  /// has no consumer for network.retain (30 s), or its handler fails. An orderly restart within
  /// that time loses nothing.
  ///
  /// Errors: kWouldBlock, kTimeout, kTooLarge (over 16 MiB), kUsage (invalid peer, channel or
  /// headers), kClosed. A failed call has no effect.
  Result<void, Error> send(const PeerRef& peer, std::string_view channel,
                           std::span<const std::byte> data, const SendOptions& options = {});
  /// Overload for text.
  Result<void, Error> send(const PeerRef& peer, std::string_view channel, std::string_view text,
                           const SendOptions& options = {});

  /// Like send(), to each subscriber. The slowest one sets the rate. The message is not
  /// retained for later subscribers. If none is a consumer, on_undelivered() and flush() report
  /// kNoSubscriber, or kDenied if the access rules exclude all of them. While the node cannot know
  /// them, the message waits for up to network.retain and is then reported with kHubUnreachable.
  ///
  /// A subscriber that has a backlog and makes no progress (1 MiB for 3 s, or 32 KiB for 30 s)
  /// is skipped until it catches up, and its messages
  /// are reported to on_undelivered() with kLimit.
  Result<void, Error> publish(std::string_view channel, std::span<const std::byte> data,
                              const SendOptions& options = {});
  /// Overload for text.
  Result<void, Error> publish(std::string_view channel, std::string_view text,
                              const SendOptions& options = {});

  /// Waits until the receiving applications have handled all messages queued so far, and the
  /// replies have been sent. Also waits until the data written to streams, and their finish(), is
  /// acknowledged by the readers' nodes. If a reader then leaves it unread, a later flush() fails.
  ///
  /// Inside a handler, it times out if the receiver is waiting for a handler of this node.
  ///
  /// Errors: kTimeout (the messages stay queued), kClosed, or the error of a message or stream that
  /// has failed since the previous flush(). A canceled call leaves that error to the next one.
  Future<Result<void, Error>> flush(std::chrono::nanoseconds timeout);

  /// Sends a message to one or more peers with application-level acknowledgment. The result lists
  /// the peers whose application did not consume it within `timeout`, and is empty on success.
  Future<AckResult> send_acked(const std::vector<std::string>& peers, std::string_view channel,
                               std::span<const std::byte> data, std::chrono::nanoseconds timeout,
                               const SendAckedOptions& options = {});
  /// Overload for Ids. The result has their text.
  Future<AckResult> send_acked(const std::vector<Id>& peers, std::string_view channel,
                               std::span<const std::byte> data, std::chrono::nanoseconds timeout,
                               const SendAckedOptions& options = {});
  /// Overload for a list in braces, which may mix names and Ids.
  Future<AckResult> send_acked(std::initializer_list<PeerRef> peers, std::string_view channel,
                               std::span<const std::byte> data, std::chrono::nanoseconds timeout,
                               const SendAckedOptions& options = {});

  /// Opens or creates an outbox for durable sends (see outbox.h), verifies the whole file, and
  /// resumes the delivery of its messages. With Loop::kExternal, it ends before it returns. Not
  /// available on a simulated node.
  ///
  /// Errors: kAlreadyRunning (the file is open elsewhere), kFile (also if it is corrupt),
  /// kPermission, kVersion, kUsage (this node has no default path), kClosed.
  Future<Result<Outbox, Error>> open_outbox(const OutboxOptions& options = {});

  /// Sends a request, which completes with a reply or an error within `timeout`. The remote
  /// application receives it at most once. `peer` may be this node, `@master` or kAnyResponder.
  /// If the call is canceled, a handler that has not started never gets the request, and a running
  /// one sees Request::is_canceled().
  ///
  /// Errors: kTimeout, kNotServed (no responder), kRefused (shed under overload, without being
  /// run), kReplyFailed, kDenied, kUnknownPeer, kHubUnreachable (responders unknown),
  /// kUnreachable (the peer crashed or was silent for network.retain, possibly after handling the
  /// request), kTooLarge, kWouldBlock (the 32 MiB window is full; see on_writable()), kUsage,
  /// kVersion (see headers.h), kClosed.
  Future<Result<Message, Error>> request(const PeerRef& peer, std::string_view channel,
                                         std::span<const std::byte> data,
                                         std::chrono::nanoseconds timeout,
                                         const RequestOptions& options = {});
  /// Overload for text.
  Future<Result<Message, Error>> request(const PeerRef& peer, std::string_view channel,
                                         std::string_view text, std::chrono::nanoseconds timeout,
                                         const RequestOptions& options = {});

  /// Opens a stream, which the remote application must accept within `timeout`. A node's memory
  /// limits its streams, which count until they are destroyed. kAnyResponder selects the other
  /// nodes with a stream handler in turn, and moves on if one refuses or is silent.
  ///
  /// Errors: kTimeout, kNotServed (no stream handler on this channel), kRefused (the peer is at its
  /// limit), kLimit (this node is), kUnknownPeer, kWouldBlock (too many are being opened at once),
  /// kUsage (invalid channel, or `peer` is this node), kDenied, kHubUnreachable (the listeners are
  /// unknown), kClosed.
  Future<Result<Stream, Error>> open_stream(const PeerRef& peer, std::string_view channel,
                                            std::chrono::nanoseconds timeout);

  /// Accepts the peers' connections to `port` on an ordinary listening socket (see socket.h).
  /// Members reach it with dial() or plain TCP. A daemon with a TUN device binds the port on its
  /// overlay addresses. Programs of one user that listen on the same port take turns.
  ///
  /// Errors: kUsage (port 0, or on Windows), kPortBusy (the port is in use by the host, another
  /// user, `ports.serve` or this Node), kPermission (the port is below 1024, and the user is
  /// neither root nor the daemon's), kFile or kPermission (no private directory or descriptor),
  /// kLimit, kClosed.
  Result<ListeningSocket, Error> listen(std::uint16_t port);
  /// Returns the identity of the peer behind a socket that was accepted from listen(). Changes of
  /// its name, tags or owner take effect with the next data that it sends.
  ///
  /// Errors: kUnknownPeer (the connection is not from a peer, or was truncated), kClosed.
  Result<PeerIdentity, Error> whois(int accepted_socket);
  /// Like whois(int), given the socket's remote address: a path, optionally after "unix:". Given an
  /// overlay address, with or without a port, it returns the peer that has recently connected from
  /// there. An address proves nothing unless it belongs to a connection from listen().
  Result<PeerIdentity, Error> whois(std::string_view remote_address);
  /// Connects to a port on which `peer` listens, or else to a server on its host. `peer` may be
  /// this node. Returns a TCP socket whose other end is this node. With kAnyResponder,
  /// listeners are tried until a server accepts the connection.
  ///
  /// Errors: those of open_stream(), kRefused (the text says why), kLimit (also for descriptors),
  /// kFile (no loopback interface), kUsage (on Windows).
  Future<Result<Socket, Error>> dial(const PeerRef& peer, std::uint16_t port,
                                     std::chrono::nanoseconds timeout);
  /// For clients that make their own connections: each one to the returned path is dialed to
  /// `peer`. If that fails, it is closed and the reason is logged.
  ///
  /// Errors: those of listen().
  Result<SocketPath, Error> forward(const PeerRef& peer, std::uint16_t port,
                                    const ForwardOptions& options = {});

  /// Sends an unreliable datagram of up to max_datagram() bytes, delivered at most once. May wait
  /// up to 3 s for the hubs to look up an unknown peer.
  ///
  /// Errors: kUnknownPeer, kTooLarge, kUnreachable, kUsage (channel is not 1 to 64 bytes), kClosed.
  Future<Result<void, Error>> send_datagram(const PeerRef& peer, std::string_view channel,
                                            std::span<const std::byte> data);
  /// Returns the largest payload, in bytes, that send_datagram() accepts for this peer.
  std::size_t max_datagram(const PeerRef& peer) const;

  /// Returns the current Master, or nullopt if there is none, as is always the case in a
  /// shared-secret network. The result includes a fencing token because a deposed Master may still
  /// be acting as one.
  ///
  /// All calls accept the peer name `@master`. A message to it fails with kNoQuorum if there is no
  /// Master, and with kNotMaster if that changes first; the previous one may have consumed it.
  Future<Result<std::optional<MasterInfo>, Error>> master() const;
  /// Reports the current Master shortly after this call, and then every change.
  Subscription on_master(std::function<void(const std::optional<MasterInfo>&)> handler);
  /// Acquires a distributed lock (see lock.h). `name` is 1 to 64 ASCII characters without spaces.
  /// With a `timeout` of zero, it does not wait for another holder, but may take up to 10 s right
  /// after a Master change.
  ///
  /// Errors: kTimeout (still held elsewhere), kNoQuorum (no Master), kSharedSecret, kUsage,
  /// kWouldBlock (too many locks, or held elsewhere and `timeout` is zero), kClosed.
  Future<Result<Lock, Error>> lock(std::string_view name, std::chrono::nanoseconds timeout,
                                   const LockOptions& options = {});

  /// Subscribes to messages on a channel. As with all on_* methods, the handler is called only
  /// while the returned Subscription is alive. Subscription::status() reports a failure to
  /// subscribe.
  ///
  /// A `channel` that ends in `*`, such as `tele.*`, matches all channels with that prefix. Other
  /// wildcards fail with kUsage. Senders take turns. Messages that a canceled subscription has not
  /// handled go to the next one.
  Subscription on_message(std::string_view channel, std::function<void(const Message&)> handler,
                          const SubscribeOptions& options = {});
  /// Like on_message(), but only looks. An observer gets copies, and misses some if it is slow. It
  /// confirms nothing: without a *consumer*, which is an on_message() handler, the sender gets
  /// kNoSubscriber. It shares the handler thread, so a slow one delays its program's other
  /// handlers.
  Subscription observe(std::string_view channel, std::function<void(const Message&)> handler);
  /// Like on_message(), observe() or on_request(), but the application takes what has arrived from
  /// an Inbox.
  ///
  /// Errors: kUsage (invalid channel or options, or empty function), kLimit, kClosed.
  Result<std::unique_ptr<Inbox>, Error> open_inbox(Inbox::Kind kind, std::string_view channel,
                                                   Inbox::ReadyFn ready,
                                                   const SubscribeOptions& options = {});
  /// Subscribes to requests on a channel or prefix. The node's handlers with the longest match
  /// share them.
  ///
  /// The handler never gets an expired or canceled request. While others are waiting, one that is
  /// unlikely to finish in time fails with kRefused. If you queue requests yourself, check
  /// Request::remaining().
  Subscription on_request(std::string_view channel, std::function<void(const Request&)> handler);
  /// Accepts incoming streams on a channel. Only the first registered handler receives them.
  Subscription on_stream(std::string_view channel, std::function<void(Stream)> handler);
  /// Reports messages that send() accepted but could not deliver. See also flush().
  Subscription on_undelivered(std::function<void(const Undelivered&)> handler);
  /// Reports the current state of the connection to the network shortly after this call, and then
  /// every change. While the node is offline, existing direct paths to peers may still work.
  Subscription on_connection(std::function<void(ConnectionState)> handler);
  /// Reports when a channel becomes writable again after any sending call
  /// has failed with kWouldBlock. `peer` is nil for publish(), or if the name has not been
  /// resolved.
  Subscription on_writable(std::function<void(const Id& peer, std::string_view channel)> handler);

  /// Returns a handle to the eventually consistent store (see metadata.h).
  Metadata metadata();
  /// Returns a handle to the linearizable, durable store (see kv.h).
  Kv kv() { return Kv(impl_.get()); }

  /// Waits until the node has registered with a hub.
  ///
  /// Errors: after `timeout`, the reason that it has not, such as kHubUnreachable, kClock, kRevoked
  /// or kNotRunning; kClosed.
  Future<Result<void, Error>> wait_online(std::chrono::nanoseconds timeout);
  /// Waits until the other nodes know this node's subscriptions so far, including those of
  /// on_request(), on_stream() and listen(). If the access rules allow it, a publish() or a call to
  /// kAnyResponder that another node starts afterward finds them.
  ///
  /// That holds for every node that is online with one of this node's hubs, or that connects to one
  /// later. So that one node cannot block the call, it gives up on a node after 5 s, and on a hub
  /// after 10 s if another one has confirmed.
  ///
  /// Errors: kTimeout (the text says if this node is offline), kNotRunning, kClosed.
  Future<Result<void, Error>> wait_visible(std::chrono::nanoseconds timeout);
  /// Blocks until stop(). Returns immediately inside a handler or if already stopped.
  void run();
  /// Makes run() return.
  void stop();
  /// Runs `task` on the handler thread, after earlier tasks and in turn with the channels that have
  /// queued messages. If the node is closed, runs it immediately. A task that keeps reposting
  /// itself must therefore stop before the node closes.
  void post(std::function<void()> task);
  /// Returns true if called from a handler of this node.
  bool in_handler() const;

  /// Returns a descriptor that becomes readable when poll() has work to do, including expired
  /// timers. Watch it with poll(2), select(2) or epoll(7), but do not read from it. Returns -1
  /// unless the node uses Loop::kExternal. On Windows it is a SOCKET, for select() or WSAPoll().
  int fd() const;
  /// Returns when poll() must next be called, for applications that do not watch fd().
  std::optional<std::chrono::steady_clock::time_point> next_deadline() const;
  /// Runs one turn of the event loop, or more up to PollOptions::until. A turn starts no further
  /// handler after 1 ms, and fd() stays readable while work remains. Does nothing inside a handler.
  ///
  /// Errors: kUsage (the node does not use Loop::kExternal), kClosed.
  Result<void, Error> poll(const PollOptions& options = {});

 private:
  friend class api::Backend;
  // Shared with the calls that run handlers, so that it is freed when the outermost one returns.
  std::shared_ptr<api::Backend> impl_;
};

}  // namespace ginnel

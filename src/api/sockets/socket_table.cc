// A node's sockets are served on its I/O thread. That needs no further thread, works with an
// external loop, and closes the bridge's descriptors in a forked child.
#include <sys/socket.h>
#include <charconv>
#include <list>

#include "api/backend.h"
#include "api/sockets/descriptor_share.h"
#include "api/sockets/port_forwarder.h"
#include "api/sockets/port_service.h"
#include "base/peer_spec.h"
#include "base/per_peer_quota.h"
#include "base/token_bucket.h"
#include "bridge/socket_connection.h"
#include "io/linux/private_socket.h"
#include "io/system_error.h"

namespace ginnel::api {
namespace {

using DialCallback = ResultCallback<Socket>;

Error zero_port_error() { return {Errc::kUsage, "a port must be from 1 to 65535", ""}; }

Error not_a_peer_error() {
  return {Errc::kUnknownPeer, "the connection is not from a peer, or was truncated", ""};
}

// Answers ginnel::whois() for processes that have an accepted socket, but not the node.
class WhoisResponder {
 public:
  using LookUp = std::function<std::optional<PeerIdentity>(std::string_view address)>;

  WhoisResponder(io::EventLoop& loop, io::Fd socket) : loop_(loop), socket_(std::move(socket)) {}
  ~WhoisResponder() { loop_.unwatch(socket_.get()); }
  WhoisResponder(const WhoisResponder&) = delete;

  Result<void, Error> start(const LookUp& look_up) {
    return loop_.watch(socket_.get(), {.read = true}, [this, look_up](io::Ready) {
      io::answer_query(socket_.get(), [&](std::string_view address) {
        const auto peer = look_up(address);
        return peer ? broker::encode_call_data(*peer) : ByteVector();
      });
    });
  }

 private:
  io::EventLoop& loop_;
  const io::Fd socket_;
};

Socket to_socket(io::Fd fd) {
  io::set_blocking(fd.get());
  return Socket(fd.release());
}

// I/O thread only, except for drain() and close().
class SocketTable final : public Backend::Dependent {
 public:
  // A listen() or forward(). It is kept after its cancellation until its connections have ended.
  struct Entry {
    std::string directory;
    std::optional<io::PrivateSocket> socket;  // see remove_directory()
    std::optional<std::uint16_t> port{};      // of a listen()
    Subscription streams{};
    std::optional<PortService> service{};
    std::optional<WhoisResponder> whois{};
    std::optional<PortForwarder> forwarder{};
    bool is_canceled = false;

    // A server that shuts down closes its listener first, and still asks who sent its last
    // requests. The directory therefore stays until its connections have ended.
    void remove_directory() {
      whois.reset();
      socket.reset();
    }
    void cancel() {
      streams.cancel();
      is_canceled = true;
      if (socket) socket->remove_listener();
      if (!service || service->is_empty()) remove_directory();
      // Clients in the backlog have connected, and may have written and left.
      if (forwarder && !forwarder->has_backlog()) forwarder->stop_listening();
    }
  };
  struct NewEntry {
    std::shared_ptr<Entry> entry;
    io::Fd listener;
  };

  explicit SocketTable(Backend& backend)
      : executor_(backend.executor()),
        client_(backend.client()),
        loop_(*executor_->event_loop()),
        fallback_directory_(backend.socket_directory()) {}

  // Calls `work` on the I/O thread. Returns false if the node is closed.
  static bool with(Backend* backend, const std::function<void(SocketTable&)>& work);

  Result<ListeningSocket, Error> listen(std::uint16_t port);
  Result<SocketPath, Error> forward(const PeerPort& to, Nanoseconds timeout);
  void dial(PeerPort to, Nanoseconds timeout, DialCallback done, const CancelToken& token);
  std::optional<PeerIdentity> identity(std::string_view address) const;

  void drain(const Linger& linger) override;
  void close() override;

 private:
  using Target = std::pair<std::string, std::uint16_t>;  // the peer and the port
  struct PendingDial {
    DialCallback done;
    Target target;
    std::optional<Dial> dial;
  };

  Result<NewEntry, Error> add_entry();
  Result<void, Error> answer_whois(Entry& entry);
  SocketPath path_of(const std::shared_ptr<Entry>& entry) const;
  DialCallback end_dial(std::uint64_t id);
  Result<Socket, Error> attach_socket(std::uint64_t id, std::unique_ptr<StreamConnection> stream,
                                      const Target& target);
  bool is_flushed() const;

  const std::shared_ptr<Executor> executor_;
  Client& client_;
  io::EventLoop& loop_;
  const std::string fallback_directory_;
  std::list<std::shared_ptr<Entry>> entries_;  // subscriptions hold weak pointers
  std::unique_ptr<io::TcpListener> loopback_;
  std::uint64_t next_id_ = 1;
  PerPeerQuota<Target> connections_{{.total = SIZE_MAX, .per_owner = SIZE_MAX}};  // both below
  std::map<std::uint64_t, PendingDial> dials_;
  std::map<std::uint64_t, StreamBridge> bridges_;
  bool is_closed_ = false;
};

bool SocketTable::with(Backend* owner, const std::function<void(SocketTable&)>& work) {
  if (!owner) return false;
  Backend& backend = *owner;
  bool is_open = false;
  backend.executor()->call([&] {
    if (!backend.sockets() && backend.executor()->event_loop()) {
      const auto created = std::make_shared<SocketTable>(backend);
      if (backend.add_dependent(created)) backend.sockets() = created;
    }
    auto* const table = static_cast<SocketTable*>(backend.sockets().get());
    is_open = table && !table->is_closed_;
    if (is_open) work(*table);
  });
  return is_open;
}

// --- Unix sockets

Result<SocketTable::NewEntry, Error> SocketTable::add_entry() {
  entries_.remove_if([](const auto& entry) {
    if (entry->socket) return false;
    return entry->service ? entry->service->is_empty() : entry->forwarder->is_empty();
  });
  auto socket = io::PrivateSocket::create(fallback_directory_);
  if (!socket) return Fail(socket.error());
  io::Fd listener = socket->listen();
  if (!listener) return Fail(io::system_error(errno, Errc::kFile, "listen on " + socket->path()));
  const auto entry = entries_.emplace_back(std::make_shared<Entry>());
  entry->directory = socket->directory();
  entry->socket.emplace(*std::move(socket));
  return NewEntry{entry, std::move(listener)};
}

SocketPath SocketTable::path_of(const std::shared_ptr<Entry>& entry) const {
  return {entry->socket->path(), Subscription([executor = executor_, weak = std::weak_ptr(entry)] {
            executor->call([&] {
              if (const auto held = weak.lock()) held->cancel();
            });
          })};
}

Result<ListeningSocket, Error> SocketTable::listen(std::uint16_t port) {
  constexpr std::size_t kIdentitiesKept = 1024;
  if (std::ranges::any_of(entries_, [&](auto& e) { return !e->is_canceled && e->port == port; })) {
    return Fail(Error{Errc::kPortBusy, "this node already listens on port " + std::to_string(port),
                      "cancel the subscription of the earlier listener"});
  }
  auto added = add_entry();
  if (!added) return Fail(added.error());
  Entry& entry = *added->entry;
  entry.port = port;
  const auto connect = [&entry](std::uint64_t id) -> std::optional<io::TcpStream> {
    if (!entry.socket) {
      errno = ECONNREFUSED;
      return std::nullopt;
    }
    const std::string address = entry.service->address(id);
    io::Fd fd = entry.socket->connect((address.empty() ? "" : address + "-") + std::to_string(id));
    return fd ? std::optional(io::TcpStream(std::move(fd), {})) : std::nullopt;
  };
  const auto on_rejected = [this, port](const Id& peer, const std::string& reason) {
    executor_->warn("port " + std::to_string(port) + ": rejected " + peer.text() + ": " + reason);
  };
  const auto on_empty = [&entry] {
    if (entry.is_canceled) entry.remove_directory();
  };
  entry.service.emplace(loop_, PortService::Options{connect, "the server", nullptr, on_rejected,
                                                    kIdentitiesKept, on_empty});
  entry.streams = client_.listen_on_io_thread(
      wire::port_channel(port), [&entry](const Stream& stream) { entry.service->accept(stream); });
  Result<void, Error> status = entry.streams.status();
  if (status) status = answer_whois(entry);
  if (!status) {
    entry.cancel();
    return Fail(status.error());
  }
  return ListeningSocket{path_of(added->entry), to_socket(std::move(added->listener))};
}

Result<void, Error> SocketTable::answer_whois(Entry& entry) {
  io::Fd fd = entry.socket->open_query_socket();
  if (!fd) return Fail(io::system_error(errno, Errc::kFile, "listen in " + entry.directory));
  return entry.whois.emplace(loop_, std::move(fd)).start([this](std::string_view address) {
    return identity(address);
  });
}

Result<SocketPath, Error> SocketTable::forward(const PeerPort& to, Nanoseconds timeout) {
  auto added = add_entry();
  if (!added) return Fail(added.error());
  const auto warn = [this, to](const std::string& text) {
    executor_->warn("forward to " + to.peer + ":" + std::to_string(to.port) + ": " + text);
  };
  // Thousands of connections can fail at once, and for the same reason.
  const auto on_failed = [warn, log_limit_state = Instant()](const Error& error) mutable {
    constexpr TokenBucket kFailureLogLimit(10, 10s);
    if (!kFailureLogLimit.try_consume(io::now(), log_limit_state)) return;
    warn(error.text + " [" + std::string(code_name(error.code)) + "]");
  };
  PortForwarder& forwarder = added->entry->forwarder.emplace(
      loop_, client_, PortForwarder::Options{to, [timeout] { return timeout; }, on_failed, warn});
  forwarder.listen(std::make_shared<io::TcpListener>(std::move(added->listener), Endpoint()));
  return path_of(added->entry);
}

// The address is DIRECTORY/[IP-]ID. The directory is random and ids only grow, so none is ever
// reused.
std::optional<PeerIdentity> SocketTable::identity(std::string_view address) const {
  const std::string_view directory = address.substr(0, address.rfind('/'));
  const std::string_view number = address.substr(address.find_last_of("/-") + 1);
  std::uint64_t id = 0;
  std::from_chars(number.data(), number.data() + number.size(), id);
  for (const auto& entry : entries_) {
    if (entry->service && directory == entry->directory && number == std::to_string(id))
      return entry->service->identity(id);
  }
  return std::nullopt;
}

// --- Dialing

void SocketTable::dial(PeerPort to, Nanoseconds timeout, DialCallback done,
                       const CancelToken& token) {
  const std::uint64_t id = next_id_++;
  if (!token->on_cancel([this, id] { end_dial(id); })) return;
  const Target target{to.peer, to.port};
  const std::size_t count = connections_.usage(target);
  if (!has_descriptor_share(count, count, dials_.size()))
    return done(Fail(descriptor_limit_error(count)));
  PendingDial& pending = dials_[id];
  pending.done = std::move(done);
  pending.target = target;
  connections_.add(target);
  pending.dial.emplace(loop_, client_, std::move(to), timeout,
                       [this, id, target](Dial::Outcome stream) {
                         const DialCallback finish = end_dial(id);
                         if (!stream) return finish(Fail(stream.error()));
                         finish(attach_socket(id, *std::move(stream), target));
                       });
}

// Returns the dial's callback, which is empty if the dial has already ended.
DialCallback SocketTable::end_dial(std::uint64_t id) {
  const auto entry = dials_.extract(id);
  if (entry.empty()) return nullptr;
  connections_.remove(entry.mapped().target);
  return std::move(entry.mapped().done);
}

// A pair of TCP sockets, because a Unix socket cannot be reset. Other users can connect to the
// listener too, so only the connection from `near` is kept.
Result<Socket, Error> SocketTable::attach_socket(std::uint64_t id,
                                                 std::unique_ptr<StreamConnection> stream,
                                                 const Target& target) {
  constexpr int kAcceptsMax = 1024;              // exceeds the backlog
  constexpr Nanoseconds kHandshakeTimeout = 1s;  // it normally ends within connect()
  const auto failure = [](int error) {
    return Fail(io::system_error(error, Errc::kFile, "create a loopback connection"));
  };
  if (!loopback_) {
    auto listener = io::TcpListener::open({*Address::parse("127.0.0.1"), 0});
    if (!listener) return Fail(Error{Errc::kFile, listener.error().text, ""});
    loopback_ = *std::move(listener);
  }
  for (int i = 0; i < kAcceptsMax && loopback_->accept(); ++i) {
  }
  auto near = io::TcpStream::dial(loopback_->local());
  if (!near) return failure(errno);
  for (int i = 0; i < kAcceptsMax && io::wait_readable(loopback_->fd(), kHandshakeTimeout); ++i) {
    auto far = loopback_->accept();
    if (!far && far.error() == io::TcpListener::AcceptError::kExhausted) return failure(errno);
    if (!far || far->peer() != near->local()) continue;
    const Id peer = stream->peer();
    connections_.add(target);
    const auto on_closed = [this, id, target](const std::optional<Error>&) {
      connections_.remove(target);
      bridges_.erase(id);
    };
    bridges_.try_emplace(id, loop_,
                         std::make_unique<bridge::SocketConnection>(loop_, *std::move(far)),
                         std::move(stream), on_closed);
    bridge::limit_buffers(*near);
    return Socket(to_socket(near->release()).release(), peer);
  }
  return failure(ETIMEDOUT);
}

// --- Closing

bool SocketTable::is_flushed() const {
  const auto is_entry_flushed = [](const auto& entry) {
    return entry->service ? entry->service->is_flushed() : entry->forwarder->is_flushed();
  };
  return std::ranges::all_of(entries_, is_entry_flushed) &&
         std::ranges::all_of(bridges_, [](const auto& entry) { return entry.second.is_flushed(); });
}

void SocketTable::drain(const Linger& linger) {
  executor_->call([this] {
    for (const auto& entry : entries_) entry->streams.cancel();
  });
  const auto is_drained = [this] {
    bool result = true;
    executor_->call([&] { result = is_flushed(); });
    return result;
  };
  linger.wait(is_drained, linger.remaining() / 2);
}

void SocketTable::close() {
  executor_->call([this] {
    is_closed_ = true;
    for (const auto& entry : entries_) {
      if (entry->forwarder && !entry->forwarder->is_flushed())
        executor_->warn("the node closed before forwarded connections had sent their data");
      entry->cancel();
    }
    entries_.clear();
    bridges_.clear();
    connections_.clear();
    loopback_.reset();
    for (const auto& [id, pending] : std::exchange(dials_, {}))
      pending.done(Fail(node_closed_error()));
  });
}

}  // namespace
}  // namespace ginnel::api

namespace ginnel {

using api::SocketTable;

Result<ListeningSocket, Error> Node::listen(std::uint16_t port) {
  if (port == 0) return Fail(api::zero_port_error());
  Result<ListeningSocket, Error> out = Fail(api::node_closed_error());
  SocketTable::with(impl_.get(), [&](SocketTable& table) { out = table.listen(port); });
  if (!out) return out;
  if (const auto published = impl_->client().confirm_published(port); !published)
    return Fail(published.error());
  return out;
}

Result<SocketPath, Error> Node::forward(const PeerRef& peer, std::uint16_t port,
                                        const ForwardOptions& options) {
  if (port == 0) return Fail(api::zero_port_error());
  if (auto error = check_any_target(peer.text())) return Fail(*std::move(error));
  Result<SocketPath, Error> out = Fail(api::node_closed_error());
  const api::PeerPort to{std::string(peer.text()), port};
  SocketTable::with(impl_.get(),
                    [&](SocketTable& table) { out = table.forward(to, options.timeout); });
  return out;
}

Future<Result<Socket, Error>> Node::dial(const PeerRef& peer, std::uint16_t port,
                                         Nanoseconds timeout) {
  const api::PeerPort to{std::string(peer.text()), port};
  return api::start_call<Socket>(impl_.get(), [&](const auto& done, const auto& token) {
    if (port == 0) return done(Fail(api::zero_port_error()));
    if (!SocketTable::with(impl_.get(),
                           [&](SocketTable& table) { table.dial(to, timeout, done, token); }))
      done(Fail(api::node_closed_error()));
  });
}

Result<PeerIdentity, Error> Node::whois(std::string_view remote_address) {
  std::string_view address = remote_address;
  constexpr std::string_view kScheme = "unix:";
  if (address.starts_with(kScheme)) address.remove_prefix(kScheme.size());
  const auto endpoint = Endpoint::parse(address);
  const auto ip = endpoint ? endpoint->address : Address::parse(address);
  if (!impl_ || impl_->executor()->is_muted()) return Fail(api::node_closed_error());
  std::optional<PeerIdentity> found;
  const auto look_up = [&](SocketTable& table) { found = table.identity(address); };
  if (ip) {
    // A server may ask for each request, so this does not wait for the I/O thread.
    found = impl_->client().caller_at(ip->text());
  } else if (!SocketTable::with(impl_.get(), look_up)) {
    return Fail(api::node_closed_error());
  }
  if (found) return *std::move(found);
  return Fail(api::not_a_peer_error());
}

Result<PeerIdentity, Error> Node::whois(int accepted_socket) {
  return whois(io::own_peer_address(accepted_socket));
}

Result<PeerIdentity, Error> whois(int accepted_socket) {
  const auto answer = io::query_connector(accepted_socket);
  if (!answer) {
    return Fail(Error{Errc::kUnreachable,
                      "the node did not identify the connection: " + io::errno_text(errno)});
  }
  if (answer->empty()) return Fail(api::not_a_peer_error());
  return broker::parse_call_data<PeerIdentity>(*answer);
}

Result<std::size_t, Error> receive(int accepted_socket, std::span<std::byte> buffer, Node* node) {
  if (buffer.empty()) return Fail(Error{Errc::kUsage, "the buffer is empty", ""});
  ssize_t size = 0;
  do {
    size = ::recv(accepted_socket, buffer.data(), buffer.size(), 0);
  } while (size < 0 && errno == EINTR);
  if (size < 0) {
    const int number = errno;
    return Fail(Error{number == EAGAIN ? Errc::kWouldBlock : Errc::kUnreachable,
                      "receive: " + io::errno_text(number), ""});
  }
  if (size == 0 && !(node ? node->whois(accepted_socket) : whois(accepted_socket)))
    return Fail(Error{Errc::kUnreachable, "the connection was cut, or its node has closed", ""});
  return static_cast<std::size_t>(size);
}

}  // namespace ginnel

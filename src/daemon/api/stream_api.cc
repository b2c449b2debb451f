#include "daemon/api/stream_api.h"

#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>

#include "daemon/daemon.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/system_error.h"
#include "runtime/local_api/error_document.h"
#include "runtime/local_api/json_util.h"
#include "runtime/status/peers.h"

namespace ginnel::daemon {
namespace {

using runtime::stream_socket::Kind;
using runtime::stream_socket::SendResult;
using wire::StreamReset;

constexpr Nanoseconds kDefaultOpenTimeout = 10s;

nlohmann::json stream_json(const Daemon& daemon, const Id& peer, const std::string& ticket) {
  return {{"v", 1}, {"stream", ticket}, {"from", sender_json(daemon.node(), peer)}};
}

}  // namespace

StreamApi::StreamApi(Daemon& daemon, const std::filesystem::path& control_socket)
    : daemon_(daemon),
      path_(runtime::stream_socket::socket_path_for(control_socket)),
      ticket_alarm_(daemon.loop().add_alarm([this] { expire_tickets(); })),
      ack_report_alarm_(daemon.loop().add_alarm([this] { report_all_acked(); })),
      accept_alarm_(daemon.loop().add_alarm([this] { set_accepting(true); })) {
  if (const auto listening = listen(); !listening) {
    spdlog::warn("streams are unavailable to daemon clients: {}", listening.error().text);
  }
}

StreamApi::~StreamApi() {
  daemon_.loop().remove(ticket_alarm_);
  daemon_.loop().remove(ack_report_alarm_);
  daemon_.loop().remove(accept_alarm_);
  for (const auto& [fd, bridge] : bridges_) daemon_.loop().unwatch(fd);
  if (!listener_) return;
  daemon_.loop().unwatch(listener_.get());
  ::unlink(path_.c_str());
}

// The mode is set before listen(), so no client can connect early. Replacing a stale socket is safe
// because we hold the state directory lock.
Result<void, Error> StreamApi::listen() {
  auto key = io::entropy();
  if (!key) return Fail(key.error());
  rng_.emplace(*key);
  const auto failed = [this] {
    return Fail(Error{Errc::kFile, path_.string() + ": " + io::errno_text(errno), ""});
  };
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string name = path_.string();
  errno = ENAMETOOLONG;
  if (name.size() >= sizeof address.sun_path) return failed();
  std::memcpy(address.sun_path, name.data(), name.size());
  io::Fd fd(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  ::unlink(name.c_str());
  if (!fd || bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      chmod(name.c_str(), 0660) != 0 || ::listen(fd.get(), SOMAXCONN) != 0) {
    return failed();
  }
  listener_ = std::move(fd);
  accepting_ = true;
  return daemon_.loop().watch(listener_.get(), {.read = true}, [this](io::Ready) { accept(); });
}

void StreamApi::accept() {
  while (bridges_.size() < kConnectionsMax) {
    io::Fd fd(accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (!fd && (errno == EAGAIN || errno == ECONNABORTED)) return;
    if (!fd) {  // back off; retrying immediately would busy-loop
      daemon_.loop().set(accept_alarm_, io::now() + kAcceptRetryDelay);
      break;
    }
    const int raw_fd = fd.get();
    setsockopt(raw_fd, SOL_SOCKET, SO_SNDBUF, &runtime::stream_socket::kSocketBytes,
               sizeof runtime::stream_socket::kSocketBytes);
    Bridge& bridge = bridges_[raw_fd];
    bridge.fd = std::move(fd);
    unauthenticated_.push_back(raw_fd);
    set_interest(bridge);
    handle_ready(raw_fd);  // a ticket may have arrived already
    if (unauthenticated_.size() > kUnauthenticatedMax) close_bridge(unauthenticated_.front());
  }
  set_accepting(false);
}

void StreamApi::set_accepting(bool accepting) {
  if (!listener_ || std::exchange(accepting_, accepting) == accepting) return;
  daemon_.loop().set_interest(listener_.get(), {.read = accepting});
}

// ---- control socket ----

bool StreamApi::handle_request(const local_api::Request& request, const json& body,
                               const Responder& responder) {
  if (request.method != "POST") return false;
  if (request.target == "/v1/stream") {
    open(body, responder);
  } else if (request.target == "/v1/streams") {
    serve(body, responder);
  } else if (request.target == "/v1/served") {
    report_served(body, responder);
  } else {
    return false;
  }
  return true;
}

void StreamApi::open(const json& body, const Responder& responder) {
  const std::string peer = string_at(body, "peer");
  const std::string channel = string_at(body, "channel");
  if (peer.empty() || channel.empty()) return responder.fail(local_api::malformed_request_error());
  const std::uint64_t call = daemon_.next_call_id();
  opening_.emplace(call, responder);
  daemon_.on_disconnect(responder, [this, call] {
    if (opening_.erase(call) != 0) daemon_.node().cancel(call);
  });
  daemon_.node().streams().open(io::now(), call, peer, channel,
                                seconds_at(body, "timeout", kDefaultOpenTimeout));
}

void StreamApi::serve(const json& body, const Responder& responder) {
  const std::string channel = string_at(body, "channel");
  if (channel.empty()) return responder.fail(local_api::malformed_request_error());
  const std::uint64_t server_id = next_id_++;
  servers_.emplace(server_id, Server{responder, channel});
  daemon_.on_disconnect(responder, [this, server_id] { remove_server(server_id); });
  responder.begin();
  daemon_.node().streams().subscribe(channel);
}

void StreamApi::remove_server(std::uint64_t server_id) {
  const auto server = servers_.extract(server_id);
  if (!server.empty()) daemon_.node().streams().unsubscribe(server.mapped().channel);
}

void StreamApi::report_served(const json& body, const Responder& responder) const {
  const std::string channel = string_at(body, "channel");
  const bool served = std::ranges::any_of(
      servers_, [&](const auto& server) { return server.second.channel == channel; });
  responder.ok(dump({{"v", 1}, {"served", served}}));
}

std::string StreamApi::issue_ticket(const node::StreamId& id) {
  const auto random = rng_->array<16>();
  std::string ticket = to_hex(std::as_bytes(std::span(random)));
  const Instant expires_at = io::now() + kTicketLifetime;
  if (tickets_.empty()) daemon_.loop().set(ticket_alarm_, expires_at);
  tickets_.emplace(ticket, Ticket{id, expires_at});
  return ticket;
}

void StreamApi::expire_tickets() {
  std::optional<Instant> next;
  for (auto it = tickets_.begin(); it != tickets_.end();) {
    const auto at = it++;
    if (at->second.expires_at <= io::now()) {
      daemon_.node().streams().release(at->second.id);
      tickets_.erase(at);
    } else {
      next = earlier(next, at->second.expires_at);
    }
  }
  daemon_.loop().set(ticket_alarm_, next);
  daemon_.pump();
}

void StreamApi::complete_open(const node::StreamOpened& opened) {
  const auto opening = opening_.extract(opened.call);
  if (opening.empty()) return;
  const Responder& responder = opening.mapped();
  if (!opened.stream) return responder.fail(opened.stream.error());
  if (responder.cancelled() || !listener_) return daemon_.node().streams().release(*opened.stream);
  responder.ok(dump(stream_json(daemon_, opened.stream->peer, issue_ticket(*opened.stream))));
}

// Includes streams reset by the peer, whose connections remain until the client drains them.
std::size_t StreamApi::stream_count(const Id& peer) const {
  const auto tickets =
      std::ranges::count(tickets_, peer, [](const auto& entry) { return entry.second.id.peer; });
  return static_cast<std::size_t>(tickets +
                                  std::ranges::distance(node::entries_for_peer(by_stream_, peer)));
}

// The earliest subscriber to the channel gets the stream.
void StreamApi::dispatch_incoming(const node::StreamIncoming& incoming) {
  if (stream_count(incoming.id.peer) >= node::kIncomingMax)
    return daemon_.node().streams().reject(incoming.id, StreamReset::Code::kRejected);
  for (const auto& [server_id, server] : servers_) {
    if (server.channel != incoming.channel || server.responder.cancelled() || !listener_) continue;
    if (!daemon_.node().streams().accept(incoming.id)) return;
    const std::string ticket = issue_ticket(incoming.id);
    (void)server.responder.write_line(dump(stream_json(daemon_, incoming.id.peer, ticket)));
    return;
  }
  daemon_.node().streams().reject(incoming.id, StreamReset::Code::kNotServed);
}

void StreamApi::handle(const node::Event& event) {
  if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
    complete_open(*opened);
  } else if (const auto* incoming = std::get_if<node::StreamIncoming>(&event)) {
    dispatch_incoming(*incoming);
  } else if (const auto* readable = std::get_if<node::StreamReadable>(&event)) {
    pump(readable->id);
  } else if (const auto* writable = std::get_if<node::StreamWritable>(&event)) {
    pump(writable->id);
  }
}

// ---- stream socket ----

void StreamApi::pump(const node::StreamId& id) {
  const auto it = by_stream_.find(id);
  if (it == by_stream_.end()) return;
  const int fd = it->second;
  Bridge& bridge = bridges_.at(fd);
  if (pump_in(bridge) && pump_out(bridge)) return set_interest(bridge);
  close_bridge(fd);
}

void StreamApi::handle_ready(int fd) {
  const auto it = bridges_.find(fd);
  if (it == bridges_.end()) return;
  Bridge& bridge = it->second;
  if (pump_in(bridge) && pump_out(bridge)) {
    set_interest(bridge);
  } else {
    close_bridge(fd);
  }
  daemon_.pump();
}

void StreamApi::close_bridge(int fd) {
  const auto bridge = bridges_.extract(fd);
  daemon_.loop().unwatch(fd);
  std::erase(unauthenticated_, fd);
  if (bridge.mapped().id) {
    by_stream_.erase(*bridge.mapped().id);
    daemon_.node().streams().release(*bridge.mapped().id);
  }
  set_accepting(true);
}

bool StreamApi::pump_in(Bridge& bridge) {
  if (!bridge.from_client.empty()) {
    if (!write(bridge, std::exchange(bridge.from_client, {}))) return false;
  }
  std::array<std::byte, runtime::stream_socket::kPacketBytesMax> buffer;
  for (std::size_t n = 0; n < kReadBudgetPackets && bridge.from_client.empty(); ++n) {
    bool disconnected = false;
    const auto packet =
        runtime::stream_socket::receive_packet(bridge.fd.get(), buffer, disconnected);
    if (!packet) return !disconnected;
    if (!handle_packet(bridge, *packet)) return false;
  }
  return true;
}

bool StreamApi::handle_packet(Bridge& bridge, const runtime::stream_socket::Packet& packet) {
  if (!bridge.id) {
    if (packet.kind == Kind::kTicket) redeem_ticket(bridge, packet.body);
    return bridge.id.has_value();
  }
  if (packet.kind == Kind::kFin) {
    bridge.client_finished = true;
    (void)daemon_.node().streams().finish(*bridge.id);
    return true;
  }
  return packet.kind == Kind::kData && !bridge.client_finished && write(bridge, packet.body);
}

void StreamApi::redeem_ticket(Bridge& bridge, ConstBytes ticket) {
  const auto found = tickets_.extract(std::string(as_string_view(ticket)));
  if (found.empty()) return;
  bridge.id = found.mapped().id;
  std::erase(unauthenticated_, bridge.fd.get());
  by_stream_[*bridge.id] = bridge.fd.get();
  daemon_.node().streams().emit_readiness(*bridge.id);
}

// Writes until kWouldBlock, because the node signals writability only after that. If the stream was
// reset, drops the data and leaves the error to pump_out().
bool StreamApi::write(Bridge& bridge, ConstBytes data) {
  while (!data.empty()) {
    const auto accepted = daemon_.node().streams().write(*bridge.id, data);
    if (!accepted && accepted.error().code != Errc::kWouldBlock) return true;
    if (!accepted) break;
    bridge.written += *accepted;
    data = data.subspan(*accepted);
  }
  bridge.from_client = to_vector(data);
  return true;
}

bool StreamApi::pump_out(Bridge& bridge) {
  if (!bridge.id) return true;
  if (!bridge.to_client.empty()) {
    const ByteVector packet = std::exchange(bridge.to_client, {});
    if (!send(bridge, static_cast<Kind>(packet[0]), ConstBytes(packet).subspan(1))) return false;
  }
  std::array<std::byte, runtime::stream_socket::kDataBytesMax> buffer;
  while (bridge.to_client.empty() && !bridge.failed) {
    const auto read = daemon_.node().streams().read(*bridge.id, buffer);
    if (!read && read.error().code == Errc::kWouldBlock) break;
    if (read && bridge.end_sent) break;  // only a reset can follow EOF
    const bool sent = !read        ? send_end(bridge, read.error())
                      : *read == 0 ? send_end(bridge, std::nullopt)
                                   : send(bridge, Kind::kData, ConstBytes(buffer).first(*read));
    if (!sent) return false;
  }
  if (bridge.failed && bridge.to_client.empty()) return false;
  return check_error_deadline(bridge) && report_acked(bridge);
}

// Returns false if the stream has failed and the client has stalled for too long.
bool StreamApi::check_error_deadline(Bridge& bridge) {
  if (bridge.to_client.empty() || daemon_.node().streams().read(*bridge.id, {})) return true;
  if (!bridge.broken_at) bridge.broken_at = io::now();
  daemon_.loop().set_if_earlier(ack_report_alarm_, *bridge.broken_at + kErrorDeliveryTimeout);
  return io::now() < *bridge.broken_at + kErrorDeliveryTimeout;
}

bool StreamApi::send_end(Bridge& bridge, const std::optional<Error>& error) {
  bridge.end_sent = true;
  if (!error) return send(bridge, Kind::kFin, {});
  bridge.failed = true;
  return send(bridge, Kind::kError, bytes_of(local_api::error_document(*error)));
}

bool StreamApi::send(Bridge& bridge, Kind kind, ConstBytes body) {
  const SendResult sent = runtime::stream_socket::send_packet(bridge.fd.get(), kind, body);
  // A disconnected client may have unread data. pump_in() drains it and then sees EOF.
  if (sent != SendResult::kWouldBlock) return true;
  bridge.to_client.push_back(static_cast<std::byte>(kind));
  bridge.to_client.insert(bridge.to_client.end(), body.begin(), body.end());
  return true;
}

bool StreamApi::report_acked(Bridge& bridge) {
  const std::uint64_t unacked = daemon_.node().streams().unacknowledged(*bridge.id);
  const std::uint64_t acked = bridge.written - std::min(unacked, bridge.written);
  if (unacked > 0) daemon_.loop().set_if_earlier(ack_report_alarm_, io::now() + kAckReportInterval);
  if (acked == bridge.acked_reported || !bridge.to_client.empty()) return true;
  bridge.acked_reported = acked;
  std::array<std::byte, sizeof acked> body;
  std::memcpy(body.data(), &acked, sizeof acked);
  return send(bridge, Kind::kAcked, body);
}

void StreamApi::report_all_acked() {
  std::vector<int> disconnected;
  for (auto& [fd, bridge] : bridges_) {
    if (bridge.id && !(check_error_deadline(bridge) && report_acked(bridge)))
      disconnected.push_back(fd);
    if (bridge.id) set_interest(bridge);
  }
  for (const int fd : disconnected) close_bridge(fd);
  daemon_.pump();
}

// Unwatches the descriptor when there is no interest, or a hangup would wake the loop continuously.
void StreamApi::set_interest(Bridge& bridge) {
  const io::Interest interest{.read = bridge.from_client.empty(),
                              .write = !bridge.to_client.empty()};
  const bool watched = std::exchange(bridge.watched, interest.read || interest.write);
  const int fd = bridge.fd.get();
  if (!bridge.watched) return daemon_.loop().unwatch(fd);
  if (watched) return daemon_.loop().set_interest(fd, interest);
  (void)daemon_.loop().watch(fd, interest, [this, fd](io::Ready) { handle_ready(fd); });
}

}  // namespace ginnel::daemon

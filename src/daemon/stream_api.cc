#include "daemon/stream_api.h"

#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>

#include "daemon/daemon.h"
#include "daemon/peers.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/system_error.h"
#include "runtime/control/document.h"
#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

using control::StreamReset;
using stream_socket::Kind;
using stream_socket::Sent;

constexpr Nanoseconds kDefaultOpenTime = 10s;

nlohmann::json stream_json(const Daemon& daemon, const Id& peer, const std::string& ticket) {
  return {{"v", 1}, {"stream", ticket}, {"from", sender_json(daemon.node(), peer)}};
}

}  // namespace

StreamApi::StreamApi(Daemon& daemon, const std::filesystem::path& control_socket)
    : daemon_(daemon),
      path_(stream_socket::path_beside(control_socket)),
      ticket_alarm_(daemon.loop().add_alarm([this] { expire_tickets(); })),
      arrived_alarm_(daemon.loop().add_alarm([this] { tell_all_arrived(); })),
      accept_alarm_(daemon.loop().add_alarm([this] { set_accepting(true); })) {
  if (const auto listening = listen(); !listening) {
    spdlog::warn("programs that attach have no streams: {}", listening.error().text);
  }
}

StreamApi::~StreamApi() {
  daemon_.loop().remove(ticket_alarm_);
  daemon_.loop().remove(arrived_alarm_);
  daemon_.loop().remove(accept_alarm_);
  for (const auto& [fd, bridge] : bridges_) daemon_.loop().unwatch(fd);
  if (!listener_) return;
  daemon_.loop().unwatch(listener_.get());
  ::unlink(path_.c_str());
}

// No program can connect before listen(), and by then the socket has its mode. A socket that a
// killed daemon left behind can be replaced, because this daemon holds the folder's lock.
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
    if (!fd) {  // accept4() would fail again at once
      daemon_.loop().set(accept_alarm_, io::now() + kAcceptAgain);
      break;
    }
    const int number = fd.get();
    setsockopt(number, SOL_SOCKET, SO_SNDBUF, &stream_socket::kSocketBytes,
               sizeof stream_socket::kSocketBytes);
    Bridge& bridge = bridges_[number];
    bridge.fd = std::move(fd);
    strangers_.push_back(number);
    set_interest(bridge);
    handle_ready(number);  // a ticket may have arrived already
    if (strangers_.size() > kStrangersMax) end(strangers_.front());
  }
  set_accepting(false);
}

void StreamApi::set_accepting(bool accepting) {
  if (!listener_ || std::exchange(accepting_, accepting) == accepting) return;
  daemon_.loop().set_interest(listener_.get(), {.read = accepting});
}

// ---- over the control socket ----

bool StreamApi::answer(const control_api::Request& request, const json& body,
                       const Responder& responder) {
  if (request.method != "POST") return false;
  if (request.target == "/v1/stream") {
    open(body, responder);
  } else if (request.target == "/v1/streams") {
    serve(body, responder);
  } else if (request.target == "/v1/served") {
    tell_served(body, responder);
  } else {
    return false;
  }
  return true;
}

void StreamApi::open(const json& body, const Responder& responder) {
  const std::string peer = text_at(body, "peer");
  const std::string channel = text_at(body, "channel");
  if (peer.empty() || channel.empty()) return responder.fail(control_api::malformed());
  const std::uint64_t call = daemon_.next_call();
  opening_.emplace(call, responder);
  daemon_.at_end_of(responder, [this, call] {
    if (opening_.erase(call) != 0) daemon_.node().cancel(call);
  });
  daemon_.node().streams().open(io::now(), call, peer, channel,
                                seconds_at(body, "timeout", kDefaultOpenTime));
}

void StreamApi::serve(const json& body, const Responder& responder) {
  const std::string channel = text_at(body, "channel");
  if (channel.empty()) return responder.fail(control_api::malformed());
  const std::uint64_t number = next_++;
  servers_.emplace(number, Server{responder, channel});
  daemon_.at_end_of(responder, [this, number] { end_server(number); });
  responder.begin();
  daemon_.node().streams().subscribe(channel);
}

void StreamApi::end_server(std::uint64_t number) {
  const auto server = servers_.extract(number);
  if (!server.empty()) daemon_.node().streams().unsubscribe(server.mapped().channel);
}

void StreamApi::tell_served(const json& body, const Responder& responder) const {
  const std::string channel = text_at(body, "channel");
  const bool served = std::ranges::any_of(
      servers_, [&](const auto& server) { return server.second.channel == channel; });
  responder.ok(dump({{"v", 1}, {"served", served}}));
}

std::string StreamApi::ticket_for(const node::StreamId& id) {
  const auto random = rng_->array<16>();
  std::string ticket = to_hex(std::as_bytes(std::span(random)));
  const Instant until = io::now() + kTicketTime;
  if (tickets_.empty()) daemon_.loop().set(ticket_alarm_, until);
  tickets_.emplace(ticket, Ticket{id, until});
  return ticket;
}

void StreamApi::expire_tickets() {
  std::optional<Instant> next;
  for (auto it = tickets_.begin(); it != tickets_.end();) {
    const auto at = it++;
    if (at->second.until <= io::now()) {
      daemon_.node().streams().release(at->second.id);
      tickets_.erase(at);
    } else {
      next = earlier(next, at->second.until);
    }
  }
  daemon_.loop().set(ticket_alarm_, next);
  daemon_.pump();
}

void StreamApi::settle(const node::StreamOpened& opened) {
  const auto opening = opening_.extract(opened.call);
  if (opening.empty()) return;
  const Responder& responder = opening.mapped();
  if (!opened.stream) return responder.fail(opened.stream.error());
  if (responder.cancelled() || !listener_) return daemon_.node().streams().release(*opened.stream);
  responder.ok(dump(stream_json(daemon_, opened.stream->peer, ticket_for(*opened.stream))));
}

// Also the streams that the peer has reset: their connections stay until the program has read them.
std::size_t StreamApi::held_for(const Id& peer) const {
  const auto tickets =
      std::ranges::count(tickets_, peer, [](const auto& entry) { return entry.second.id.peer; });
  return static_cast<std::size_t>(tickets + std::ranges::distance(node::rows_of(by_stream_, peer)));
}

// The stream goes to the first program that serves the channel, in the order in which they
// subscribed.
void StreamApi::offer(const node::StreamOffered& offered) {
  if (held_for(offered.id.peer) >= node::kIncomingMax)
    return daemon_.node().streams().refuse(offered.id, StreamReset::Code::kRefused);
  for (const auto& [number, server] : servers_) {
    if (server.channel != offered.channel || server.responder.cancelled() || !listener_) continue;
    if (!daemon_.node().streams().accept(offered.id)) return;
    const std::string ticket = ticket_for(offered.id);
    (void)server.responder.write_line(dump(stream_json(daemon_, offered.id.peer, ticket)));
    return;
  }
  daemon_.node().streams().refuse(offered.id, StreamReset::Code::kNotServed);
}

void StreamApi::handle(const node::Event& event) {
  if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
    settle(*opened);
  } else if (const auto* offered = std::get_if<node::StreamOffered>(&event)) {
    offer(*offered);
  } else if (const auto* readable = std::get_if<node::StreamReadable>(&event)) {
    pump(readable->id);
  } else if (const auto* writable = std::get_if<node::StreamWritable>(&event)) {
    pump(writable->id);
  }
}

// ---- over the stream socket ----

void StreamApi::pump(const node::StreamId& id) {
  const auto it = by_stream_.find(id);
  if (it == by_stream_.end()) return;
  const int fd = it->second;
  Bridge& bridge = bridges_.at(fd);
  if (pump_in(bridge) && pump_out(bridge)) return set_interest(bridge);
  end(fd);
}

void StreamApi::handle_ready(int fd) {
  const auto it = bridges_.find(fd);
  if (it == bridges_.end()) return;
  Bridge& bridge = it->second;
  if (pump_in(bridge) && pump_out(bridge)) {
    set_interest(bridge);
  } else {
    end(fd);
  }
  daemon_.pump();
}

void StreamApi::end(int fd) {
  const auto bridge = bridges_.extract(fd);
  daemon_.loop().unwatch(fd);
  std::erase(strangers_, fd);
  if (bridge.mapped().id) {
    by_stream_.erase(*bridge.mapped().id);
    daemon_.node().streams().release(*bridge.mapped().id);
  }
  set_accepting(true);
}

bool StreamApi::pump_in(Bridge& bridge) {
  if (!bridge.from_program.empty()) {
    if (!write(bridge, std::exchange(bridge.from_program, {}))) return false;
  }
  std::array<std::byte, stream_socket::kPacketBytesMax> room;
  for (std::size_t n = 0; n < kPacketsPerTurn && bridge.from_program.empty(); ++n) {
    bool gone = false;
    const auto packet = stream_socket::receive_packet(bridge.fd.get(), room, gone);
    if (!packet) return !gone;
    if (!take(bridge, *packet)) return false;
  }
  return true;
}

bool StreamApi::take(Bridge& bridge, const stream_socket::Packet& packet) {
  if (!bridge.id) {
    if (packet.kind == Kind::kTicket) claim(bridge, packet.body);
    return bridge.id.has_value();
  }
  if (packet.kind == Kind::kEnd) {
    bridge.program_ended = true;
    (void)daemon_.node().streams().finish(*bridge.id);
    return true;
  }
  return packet.kind == Kind::kData && !bridge.program_ended && write(bridge, packet.body);
}

void StreamApi::claim(Bridge& bridge, ConstBytes ticket) {
  const auto found = tickets_.extract(std::string(text_of(ticket)));
  if (found.empty()) return;
  bridge.id = found.mapped().id;
  std::erase(strangers_, bridge.fd.get());
  by_stream_[*bridge.id] = bridge.fd.get();
  daemon_.node().streams().watch(*bridge.id);
}

// A stream that was reset takes no more data; pump_out tells the program why. The node reports new
// room only after a write that took nothing, so the loop goes on until then.
bool StreamApi::write(Bridge& bridge, ConstBytes data) {
  while (!data.empty()) {
    const auto taken = daemon_.node().streams().write(*bridge.id, data);
    if (!taken && taken.error().code != Errc::kWouldBlock) return true;
    if (!taken) break;
    bridge.written += *taken;
    data = data.subspan(*taken);
  }
  bridge.from_program = to_vector(data);
  return true;
}

bool StreamApi::pump_out(Bridge& bridge) {
  if (!bridge.id) return true;
  if (!bridge.to_program.empty()) {
    const ByteVector packet = std::exchange(bridge.to_program, {});
    if (!send(bridge, static_cast<Kind>(packet[0]), ConstBytes(packet).subspan(1))) return false;
  }
  std::array<std::byte, stream_socket::kDataBytesMax> room;
  while (bridge.to_program.empty() && !bridge.failed) {
    const auto read = daemon_.node().streams().read(*bridge.id, room);
    if (!read && read.error().code == Errc::kWouldBlock) break;
    if (read && bridge.end_told) break;  // only a reset can follow the peer's end
    const bool told = !read        ? tell_end(bridge, read.error())
                      : *read == 0 ? tell_end(bridge, std::nullopt)
                                   : send(bridge, Kind::kData, ConstBytes(room).first(*read));
    if (!told) return false;
  }
  if (bridge.failed && bridge.to_program.empty()) return false;
  return may_wait(bridge) && tell_arrived(bridge);
}

// False: the stream is broken, and the program has not read for too long.
bool StreamApi::may_wait(Bridge& bridge) {
  if (bridge.to_program.empty() || daemon_.node().streams().read(*bridge.id, {})) return true;
  if (!bridge.broken_at) bridge.broken_at = io::now();
  daemon_.loop().set_at_latest(arrived_alarm_, *bridge.broken_at + kErrorPatience);
  return io::now() < *bridge.broken_at + kErrorPatience;
}

bool StreamApi::tell_end(Bridge& bridge, const std::optional<Error>& error) {
  bridge.end_told = true;
  if (!error) return send(bridge, Kind::kEnd, {});
  bridge.failed = true;
  return send(bridge, Kind::kError, bytes_of(control_api::error_document(*error)));
}

bool StreamApi::send(Bridge& bridge, Kind kind, ConstBytes body) {
  const Sent sent = stream_socket::send_packet(bridge.fd.get(), kind, body);
  // A program that is gone may have written something before. pump_in reads that first and then
  // finds the end.
  if (sent != Sent::kFull) return true;
  bridge.to_program.push_back(static_cast<std::byte>(kind));
  bridge.to_program.insert(bridge.to_program.end(), body.begin(), body.end());
  return true;
}

bool StreamApi::tell_arrived(Bridge& bridge) {
  const std::uint64_t waiting = daemon_.node().streams().unacknowledged(*bridge.id);
  const std::uint64_t arrived = bridge.written - std::min(waiting, bridge.written);
  if (waiting > 0) daemon_.loop().set_at_latest(arrived_alarm_, io::now() + kArrivedEvery);
  if (arrived == bridge.arrived_told || !bridge.to_program.empty()) return true;
  bridge.arrived_told = arrived;
  std::array<std::byte, sizeof arrived> body;
  std::memcpy(body.data(), &arrived, sizeof arrived);
  return send(bridge, Kind::kArrived, body);
}

void StreamApi::tell_all_arrived() {
  std::vector<int> gone;
  for (auto& [fd, bridge] : bridges_) {
    if (bridge.id && !(may_wait(bridge) && tell_arrived(bridge))) gone.push_back(fd);
    if (bridge.id) set_interest(bridge);
  }
  for (const int fd : gone) end(fd);
  daemon_.pump();
}

// If we want neither to read nor to write, the descriptor is not watched. Otherwise the loop would
// report its end again and again.
void StreamApi::set_interest(Bridge& bridge) {
  const io::Interest wanted{.read = bridge.from_program.empty(),
                            .write = !bridge.to_program.empty()};
  const bool watched = std::exchange(bridge.watched, wanted.read || wanted.write);
  const int fd = bridge.fd.get();
  if (!bridge.watched) return daemon_.loop().unwatch(fd);
  if (watched) return daemon_.loop().set_interest(fd, wanted);
  (void)daemon_.loop().watch(fd, wanted, [this, fd](io::Ready) { handle_ready(fd); });
}

}  // namespace ginnel::runtime

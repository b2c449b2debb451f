#include "daemon/tcp_switch/session.h"

namespace ginnel::tcp_switch {

Session::Session(Overlay& overlay, Waker waker, std::unique_ptr<Connection> client)
    : overlay_(overlay), waker_(std::move(waker)), client_(std::move(client)) {
  client_->set_waker(waker_);
}

Session::Session(Overlay& overlay, Waker waker, std::unique_ptr<Connection> client, Target target,
                 ResponseFormat format, bridge::Splice::Framing framing)
    : Session(overlay, std::move(waker), std::move(client)) {
  format_ = std::move(format);
  framing_ = framing;
  dialer_.emplace(overlay_, std::move(target), waker_);
}

Session::Session(Overlay& overlay, Waker waker, std::unique_ptr<Connection> client,
                 std::unique_ptr<Connection> server)
    : Session(overlay, std::move(waker), std::move(client)) {
  server->set_waker(waker_);
  splice_.emplace(std::move(client_), std::move(server));
}

bool Session::advance(Instant now) {
  if (splice_) return splice_->advance(now);
  return dialer_ ? advance_dialer(now) : advance_handshake(now);
}

std::optional<Instant> Session::next_timeout() const {
  if (splice_) return splice_->next_timeout();
  return dialer_ ? dialer_->next_timeout() : handshake_deadline_;
}

bool Session::advance_handshake(Instant now) {
  if (!handshake_deadline_) handshake_deadline_ = now + kHandshakeTimeout;
  std::array<std::byte, 2048> buffer;
  while (!handshake_.target()) {
    const auto [status, size] = client_->read(buffer);
    if (size == 0) return status == Connection::Status::kWouldBlock && now < *handshake_deadline_;
    if (!respond(handshake_.feed(as_string_view(ConstBytes(buffer).first(size))))) return false;
    if (handshake_.has_failed()) {
      client_->shutdown_write();
      return false;
    }
  }
  dialer_.emplace(overlay_, *handshake_.target(), waker_);
  return advance_dialer(now);
}

bool Session::advance_dialer(Instant now) {
  auto server = dialer_->advance(now);
  if (!server) return true;
  dialer_.reset();
  Result<void, Error> outcome;
  if (!*server) outcome = Fail(server->error());
  if (!respond(format_ ? format_(outcome) : handshake_.response(outcome))) return false;
  if (!outcome) {
    client_->shutdown_write();
    return false;
  }
  splice_.emplace(std::move(client_), **std::move(server), handshake_.early_data(), framing_);
  return splice_->advance(now);
}

// Responses are far smaller than the buffer of a new socket.
bool Session::respond(const std::string& response) {
  return response.empty() || client_->write(bytes_of(response)).size == response.size();
}

}  // namespace ginnel::tcp_switch

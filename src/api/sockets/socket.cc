// Socket, and the methods of Node that return or take one.
#include <ginnel/socket.h>

#include "api/sockets/socket_table.h"
#include "io/fd.h"

namespace ginnel {
namespace {

std::optional<Error> check_socket_call(const api::Backend* backend, std::uint16_t port) {
  if (!backend) return api::node_closed_error();
  if (port == 0) return Error{Errc::kUsage, "a port must be from 1 to 65535", ""};
  return std::nullopt;
}

}  // namespace

Socket::~Socket() {
  if (fd_ >= 0) io::close_descriptor(fd_);
}

Result<ListeningSocket, Error> Node::listen(std::uint16_t port) {
  if (auto error = check_socket_call(impl_.get(), port)) return Fail(*std::move(error));
  return api::listen(*impl_, port);
}

Result<SocketPath, Error> Node::forward(std::string_view peer, std::uint16_t port,
                                        std::chrono::nanoseconds timeout) {
  if (auto error = check_socket_call(impl_.get(), port)) return Fail(*std::move(error));
  return api::forward(*impl_, peer, port, timeout);
}

Future<Result<Socket, Error>> Node::dial(std::string_view peer, std::uint16_t port,
                                         std::chrono::nanoseconds timeout) {
  return api::start_call<Socket>(impl_.get(), [&](const auto& done, const auto& token) {
    if (auto error = check_socket_call(impl_.get(), port)) return done(Fail(*std::move(error)));
    api::dial(*impl_, peer, port, timeout, done, token);
  });
}

Result<PeerIdentity, Error> Node::whois(int accepted_socket) {
  return impl_ ? api::whois(*impl_, accepted_socket) : Fail(api::node_closed_error());
}

Result<PeerIdentity, Error> Node::whois(std::string_view remote_address) {
  return impl_ ? api::whois(*impl_, remote_address) : Fail(api::node_closed_error());
}

}  // namespace ginnel

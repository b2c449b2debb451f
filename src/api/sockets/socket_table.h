// The platform's part of Node::listen() and the related calls; see ginnel/socket.h. Thread-safe.
#pragma once
#include "api/backend.h"
#include "api/completion.h"

namespace ginnel::api {

using DialCallback = ResultCallback<Socket>;
Result<ListeningSocket, Error> listen(Backend& backend, std::uint16_t port);
Result<SocketPath, Error> forward(Backend& backend, std::string_view peer, std::uint16_t port,
                                  Nanoseconds timeout);
void dial(Backend& backend, std::string_view peer, std::uint16_t port, Nanoseconds timeout,
          const DialCallback& done, const CancelToken& token);
Result<PeerIdentity, Error> whois(Backend& backend, std::string_view address);
Result<PeerIdentity, Error> whois(Backend& backend, int socket);

}  // namespace ginnel::api

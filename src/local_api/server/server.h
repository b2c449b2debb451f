// The local API server: HTTP/1.1 with JSON over DIR/ginnel.sock.
//
//   auto server = Server::listen(path, [&](const Request& request, Responder responder) {
//     loop.post([=] { handle(request, responder); });
//   });
//
// The handler runs on the server's own thread. Destroying the server aborts open streams. Clients
// may be slow or malicious, so every wait and buffer is bounded.
#pragma once
#include <ginnel/error.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <vector>

#include "base/address.h"
#include "local_api/server/message.h"

namespace ginnel::local_api {

// Fits a base64-encoded 16 MiB message.
inline constexpr std::size_t kRequestBodyMax = std::size_t{24} << 20;
inline constexpr std::size_t kRequestHeaderMax = std::size_t{8} << 10;
// Larger bodies are read at most kLargeRequestsMax at a time.
inline constexpr std::size_t kSmallBodyMax = std::size_t{64} << 10;
inline constexpr std::size_t kLargeRequestsMax = 2;
// Maximum JSON keys and values per body. Each takes about 100 bytes once parsed.
inline constexpr std::size_t kBodyValuesMax = 4096;
// At the limit, a new connection evicts one belonging to the user who has the most.
inline constexpr std::size_t kConnectionsMax = 256;
// Long-lived calls (such as `sub`) per user that are evicted only as a last resort.
inline constexpr std::ptrdiff_t kProtectedLongCalls = 32;
// Unread bytes per stream. Further lines are dropped and reported as missed.
inline constexpr std::size_t kStreamBytesMax = std::size_t{32} << 20;
// Unread bytes across all streams, as a multiple of kStreamBytesMax.
inline constexpr std::size_t kTotalStreamBufferFactor = 4;

struct ServerOptions {
  // Time allowed for the client to send a request or read a response.
  std::chrono::milliseconds io_timeout{15'000};
  std::chrono::milliseconds idle_timeout{60'000};
  std::size_t stream_bytes_max = kStreamBytesMax;
  std::size_t body_bytes_max = kRequestBodyMax;
  std::string stream_type = "application/x-ndjson";
  // Extra headers added to every response.
  std::vector<std::pair<std::string, std::string>> headers = {};
};

// Checks that `path` fits in sun_path (about 100 bytes). Errors: kFile.
Result<void, Error> check_socket_path(const std::filesystem::path& path);

class Server {
 public:
  // Creates the socket with mode 0660, replacing a stale one. Errors: kAlreadyRunning, kPermission,
  // kFile.
  static Result<std::unique_ptr<Server>, Error> listen(const std::filesystem::path& path,
                                                       Handler handler,
                                                       const ServerOptions& options = {});
  // Listens on TCP. Access control is up to the handler. Errors: kPortBusy, kPermission,
  // kConfigValue (not a local address).
  static Result<std::unique_ptr<Server>, Error> listen_http(const Endpoint& bind, Handler handler,
                                                            const ServerOptions& options = {});
  virtual ~Server() = default;  // stops the thread and removes the socket
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Counts evicted connections, requests over a limit and lines that slow clients missed.
  // Thread-safe.
  virtual std::size_t drops() const = 0;

 protected:
  Server() = default;
};

}  // namespace ginnel::local_api

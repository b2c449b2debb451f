// Request and response types of the API server.
//
// A Responder is a copyable, thread-safe handle, so a handler can pass it to another thread and
// return.
#pragma once
#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "io/fd.h"
#include "local_api/http/error_document.h"

namespace ginnel::local_api {

inline constexpr std::uint32_t kUnknownUser = UINT32_MAX;

struct Request {
  std::string method;     // "GET", "POST"
  std::string target;     // "/v1/why/bob"
  std::string body;       // JSON, or empty
  std::uint32_t uid = 0;  // kUnknownUser over TCP
  // Set for large requests. Released when the last copy is destroyed.
  std::shared_ptr<void> permit = {};
  std::string host = {};                   // Host header
  std::vector<std::uint32_t> groups = {};  // primary and supplementary; empty over TCP
};

// The interface behind Responder. All methods are thread-safe.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual void note(std::string text) = 0;
  virtual void respond(int status, std::string body, std::string_view content_type) = 0;
  virtual void begin() = 0;
  virtual void upgrade(const std::function<void(io::Fd)>&) {
    respond(400, error_document({Errc::kUsage, "this connection cannot be upgraded", ""}),
            "application/json");
  }
  virtual bool write_line(std::string line) = 0;
  virtual bool try_write_line(std::string line) = 0;
  virtual void finish() = 0;
  virtual void count_drop() {}
  virtual bool cancelled() const = 0;
  virtual void on_cancelled(std::function<void()> handler) = 0;
};

// Sends one response or a stream of lines. If the last copy is destroyed without responding, the
// client gets E_INTERNAL instead of hanging.
class Responder {
 public:
  explicit Responder(std::shared_ptr<Exchange> exchange) : exchange_(std::move(exchange)) {}

  // Returns a handle that also keeps `resource` alive.
  Responder holding(std::shared_ptr<void> resource) const {
    const auto both = std::make_shared<std::array<std::shared_ptr<void>, 2>>();
    *both = {exchange_, std::move(resource)};
    return Responder(std::shared_ptr<Exchange>(both, exchange_.get()));
  }

  // Sends a progress note ahead of the response, if the client opted in.
  void note(std::string text) const { exchange_->note(std::move(text)); }
  // Sends a complete response. Later calls are ignored.
  void respond(int status, std::string body, std::string_view type = "application/json") const {
    exchange_->respond(status, std::move(body), type);
  }
  // Responds in the Prometheus text format.
  void metrics(std::string body) const {
    exchange_->respond(200, std::move(body), "text/plain; version=0.0.4");
  }
  void ok(std::string body) const { respond(200, std::move(body)); }
  void fail(const Error& error) const { respond(http_status(error.code), error_document(error)); }

  // Passes the socket to `adopt` on the server thread. Its new owner writes the 101 response.
  void upgrade(const std::function<void(io::Fd)>& adopt) const { exchange_->upgrade(adopt); }

  // Sends the stream's headers without waiting for the first line.
  void begin() const { exchange_->begin(); }
  // Streams one line (without newline), starting the stream if needed. Returns false if the client
  // has disconnected or is too slow. A slow client receives a count of missed lines when it catches
  // up.
  bool write_line(std::string line) const { return exchange_->write_line(std::move(line)); }
  // Like write_line(), but a failure does not count as a missed line: the caller is expected to
  // retry.
  bool try_write_line(std::string line) const { return exchange_->try_write_line(std::move(line)); }
  // Ends the stream.
  void finish() const { exchange_->finish(); }
  // Adds to Server::drops(). Call it when a limit rejects the request or ends its stream.
  void count_drop() const { exchange_->count_drop(); }

  // Returns true if the client disconnected before the response was complete.
  bool cancelled() const { return exchange_->cancelled(); }
  // Calls `handler` once on the server thread, or immediately if already cancelled.
  void on_cancelled(std::function<void()> handler) const {
    exchange_->on_cancelled(std::move(handler));
  }

 private:
  std::shared_ptr<Exchange> exchange_;
};

using Handler = std::function<void(const Request&, Responder)>;

}  // namespace ginnel::local_api

// One client connection, served on the server thread.
//
//  1. Reads a request (large bodies need a permit) and passes it to the handler with a Call.
//  2. Keeps reading while the handler runs. EOF cancels the call. So does any input during a
//  stream.
//  3. Writes the response and waits for the next request. Closes after a stream, or if the
//     client pipelines requests.
//
// Every wait is bounded by deadline_, except for the handler itself.
#pragma once
#include <array>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <chrono>
#include <deque>

#include "io/linux/local_socket.h"
#include "local_api/server/call.h"
#include "local_api/server/server.h"

namespace ginnel::local_api {

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  // A Unix or TCP socket.
  using Socket = boost::asio::generic::stream_protocol::socket;
  using Clock = std::chrono::steady_clock;

  Connection(Socket socket, std::shared_ptr<Service> service);

  void read_request();
  void close();
  bool is_closed() const { return phase_ == Phase::kClosed; }
  // Peer credentials. They are unknown over TCP.
  std::uint32_t uid() const { return client_.uid; }
  int pid() const { return client_.pid; }
  // Returns true if the connection is waiting on the client rather than the handler. since() is
  // when the current wait started.
  bool waits_for_client() const { return phase_ == Phase::kReading || phase_ == Phase::kIdle; }
  bool is_streaming() const { return phase_ == Phase::kStreaming; }
  Clock::time_point since() const { return since_; }
  // Closes the connection at shutdown, allowing one more second to finish writing a response or the
  // end of a stream.
  void close_gracefully();

  // Called by Service when the connection may read a large body.
  void grant_permit(std::shared_ptr<void> permit);

  // Called by Call, on the server thread.
  void send_note(const std::string& text);
  void send_response(int status, std::string body, const std::string& content_type);
  void begin_stream();
  void send_lines(const std::vector<std::string>& lines);
  void end_stream();
  // Gives up the socket. Fails if the client has not waited for the response.
  io::Fd release();

 private:
  using error_code = boost::system::error_code;
  enum class Phase : std::uint8_t { kReading, kHandling, kStreaming, kIdle, kClosed };
  struct Chunk {
    std::string bytes;
    std::size_t line_bytes = 0;  // counted against the stream's buffer limit
  };

  void on_header(error_code error);
  void read_body();
  void on_request(error_code error);
  void reject(int status, Errc code, const std::string& text);
  void watch_client();
  void on_client_bytes(error_code error, std::size_t size);
  using HttpResponse = boost::beast::http::response<boost::beast::http::string_body>;
  void write_response(const std::shared_ptr<HttpResponse>& response);
  void push(Chunk chunk);
  void pump();
  void on_pumped(error_code error, std::size_t line_bytes);
  void await_next_request();
  std::chrono::milliseconds write_timeout() const;
  void set_deadline(std::chrono::milliseconds after);
  void on_deadline();

  Socket socket_;
  boost::asio::steady_timer deadline_;
  std::shared_ptr<Service> service_;
  io::PeerCredentials client_;
  Phase phase_ = Phase::kReading;
  boost::beast::flat_buffer buffer_;  // received and not parsed yet
  std::unique_ptr<boost::beast::http::request_parser<boost::beast::http::string_body>> parser_;
  std::weak_ptr<Call> call_;
  std::shared_ptr<void> permit_;  // held while a large request is read
  Clock::time_point since_;
  bool awaiting_permit_ = false;
  bool keep_alive_ = false;
  bool is_head_ = false;                    // HEAD request
  bool watching_ = false;                   // a read is pending outside kReading
  bool writing_ = false;                    // writing a stream chunk
  bool responding_ = false;                 // writing the response
  bool draining_ = false;                   // close_gracefully() was called
  bool ending_ = false;                     // the stream ends when chunks_ is empty
  std::shared_ptr<HttpResponse> response_;  // queued behind notes
  std::deque<Chunk> chunks_;                // bounded by Call
};

}  // namespace ginnel::local_api

#include "local_api/server/connection.h"

#include <boost/asio/write.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/write.hpp>
#include <cstdio>

#include "local_api/http/client.h"
#include "local_api/http/error_document.h"
#include "local_api/server/body_values.h"

namespace ginnel::local_api {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;

// Read size while a response is pending.
constexpr std::size_t kWatchBytes = 512;
constexpr std::chrono::milliseconds kDrainTimeout{1000};

// Chunked transfer coding (RFC 9112 section 7.1).
std::string encode_chunk(std::string_view line) {
  char size[24];
  std::snprintf(size, sizeof size, "%zx\r\n", line.size());
  return size + std::string(line) + "\r\n";
}

}  // namespace

Connection::Connection(Socket socket, std::shared_ptr<Service> service)
    : socket_(std::move(socket)),
      deadline_(socket_.get_executor()),
      service_(std::move(service)),
      client_(io::peer_credentials(socket_.native_handle())) {}

void Connection::read_request() {
  phase_ = Phase::kReading;
  since_ = Clock::now();
  parser_ = std::make_unique<http::request_parser<http::string_body>>();
  parser_->header_limit(kRequestHeaderMax);
  parser_->body_limit(service_->options.body_bytes_max);
  set_deadline(service_->options.io_timeout);
  http::async_read_header(
      socket_, buffer_, *parser_,
      [self = shared_from_this()](error_code error, std::size_t) { self->on_header(error); });
}

// Large bodies need a permit, which bounds total memory.
void Connection::on_header(error_code error) {
  if (error || phase_ != Phase::kReading) return on_request(error);
  is_head_ = parser_->get().method() == http::verb::head;
  if (parser_->chunked()) {
    return reject(411, Errc::kUsage, "Content-Length is required");
  }
  if (parser_->content_length().value_or(0) <= kSmallBodyMax) return read_body();
  awaiting_permit_ = true;
  service_->request_permit(shared_from_this());
}

void Connection::grant_permit(std::shared_ptr<void> permit) {
  awaiting_permit_ = false;
  permit_ = std::move(permit);
  set_deadline(service_->options.io_timeout);
  read_body();
}

void Connection::read_body() {
  http::async_read(
      socket_, buffer_, *parser_,
      [self = shared_from_this()](error_code error, std::size_t) { self->on_request(error); });
}

void Connection::on_request(error_code error) {
  if (phase_ != Phase::kReading) return;
  if (error == http::error::body_limit) {
    return reject(413, Errc::kUsage, "request too large");
  }
  if (error == http::error::header_limit) {
    return reject(431, Errc::kUsage, "request header too large");
  }
  const bool is_http_error =
      error.category() == make_error_code(http::error::bad_method).category();
  if (error && is_http_error && error != http::error::end_of_stream &&
      error != http::error::partial_message)
    return reject(400, Errc::kUsage, "malformed HTTP request");
  if (error) return close();
  if (max_json_values(parser_->get().body()) > kBodyValuesMax) {
    return reject(400, Errc::kUsage, "the request has too many values");
  }
  deadline_.cancel();
  phase_ = Phase::kHandling;
  since_ = Clock::now();
  auto message = parser_->release();
  keep_alive_ = message.keep_alive() && buffer_.size() == 0;
  const bool notes = message.find({kNotesHeader.data(), kNotesHeader.size()}) != message.end();
  const auto call = std::make_shared<Call>(service_, weak_from_this(), notes);
  call_ = call;
  watch_client();
  service_->handler({std::string(message.method_string()), std::string(message.target()),
                     std::move(message.body()), uid(), std::exchange(permit_, nullptr),
                     std::string(message[http::field::host]), client_.groups},
                    Responder(call));
}

void Connection::reject(int status, Errc code, const std::string& text) {
  keep_alive_ = false;
  phase_ = Phase::kHandling;
  permit_.reset();
  send_response(status, error_document({code, "control socket: " + text, ""}), "application/json");
}

void Connection::watch_client() {
  if (watching_ || phase_ == Phase::kClosed) return;
  watching_ = true;
  socket_.async_read_some(buffer_.prepare(kWatchBytes),
                          [self = shared_from_this()](error_code error, std::size_t size) {
                            self->watching_ = false;
                            self->on_client_bytes(error, size);
                          });
}

void Connection::on_client_bytes(error_code error, std::size_t size) {
  if (phase_ == Phase::kClosed) return;
  if (error) return close();
  buffer_.commit(size);
  if (phase_ == Phase::kStreaming) {
    close();
  } else if (phase_ == Phase::kIdle) {
    read_request();
  } else if (!responding_) {
    // Pipelining is not supported, so close after this response. Keep reading only to detect a
    // disconnect.
    keep_alive_ = false;
    if (buffer_.size() > kRequestHeaderMax) return close();
    watch_client();
  }
  // If no branch was taken, the response reached the client before our write completion ran. The
  // buffered bytes are then the next request.
}

void Connection::send_response(int status, std::string body, const std::string& content_type) {
  if (phase_ != Phase::kHandling) return;
  auto message = std::make_shared<HttpResponse>(static_cast<http::status>(status), 11);
  message->set(http::field::content_type, content_type);
  for (const auto& [name, value] : service_->options.headers) message->set(name, value);
  message->keep_alive(keep_alive_);
  message->body() = std::move(body);
  message->prepare_payload();
  if (is_head_) message->body().clear();  // keeps Content-Length (RFC 9110 section 9.3.2)
  responding_ = true;
  if (writing_) {
    response_ = std::move(message);
  } else {
    write_response(message);
  }
}

void Connection::write_response(const std::shared_ptr<HttpResponse>& response) {
  set_deadline(write_timeout());
  http::async_write(socket_, *response,
                    [self = shared_from_this(), response](error_code error, std::size_t) {
                      if (error || !self->keep_alive_) return self->close();
                      self->await_next_request();
                    });
}

void Connection::await_next_request() {
  if (phase_ == Phase::kClosed) return;
  phase_ = Phase::kIdle;
  responding_ = false;
  call_.reset();
  if (buffer_.size() > 0) return read_request();
  since_ = Clock::now();
  set_deadline(service_->options.idle_timeout);
  watch_client();
}

// Notes are interim responses (RFC 9110 section 15.2).
void Connection::send_note(const std::string& text) {
  if (phase_ != Phase::kHandling || responding_) return;
  push({"HTTP/1.1 102 Processing\r\n" + std::string(kNoteHeader) + ": " + text + "\r\n\r\n"});
}

// The connection closes after a stream, so the client has nothing more to send.
void Connection::begin_stream() {
  if (phase_ != Phase::kHandling) return;
  phase_ = Phase::kStreaming;
  std::string head = "HTTP/1.1 200 OK\r\nContent-Type: " + service_->options.stream_type + "\r\n";
  for (const auto& [name, value] : service_->options.headers) head += name + ": " + value + "\r\n";
  push({head + "Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n"});
}

// Our clients expect an HTTP chunk for each line.
void Connection::send_lines(const std::vector<std::string>& lines) {
  begin_stream();
  if (phase_ != Phase::kStreaming) return;
  Chunk all;
  for (const std::string& line : lines) {
    all.bytes += encode_chunk(line);
    all.line_bytes += line.size();
  }
  push(std::move(all));
}

void Connection::end_stream() {
  begin_stream();
  if (phase_ != Phase::kStreaming) return;
  ending_ = true;
  if (writing_) set_deadline(write_timeout());
  push({"0\r\n\r\n"});
}

io::Fd Connection::release() {
  error_code ignored;
  const bool is_clean = phase_ == Phase::kHandling && buffer_.size() == 0 && !writing_;
  io::Fd socket(is_clean ? socket_.release(ignored) : -1);
  close();
  return socket;
}

void Connection::push(Chunk chunk) {
  chunks_.push_back(std::move(chunk));
  if (!writing_) pump();
}

void Connection::pump() {
  writing_ = true;
  auto chunk = std::make_shared<Chunk>(std::move(chunks_.front()));
  chunks_.pop_front();
  // A stream reader may be suspended indefinitely. It misses lines instead of timing out.
  if (phase_ != Phase::kStreaming || ending_ || draining_) set_deadline(write_timeout());
  asio::async_write(socket_, asio::buffer(chunk->bytes),
                    [self = shared_from_this(), chunk](error_code error, std::size_t) {
                      self->on_pumped(error, chunk->line_bytes);
                    });
}

void Connection::on_pumped(error_code error, std::size_t line_bytes) {
  writing_ = false;
  if (phase_ == Phase::kClosed) return;
  if (error) return close();
  deadline_.cancel();
  if (const auto call = call_.lock()) call->on_written(line_bytes);
  if (!chunks_.empty()) return pump();
  if (response_) return write_response(std::exchange(response_, nullptr));
  if (ending_) close();
}

std::chrono::milliseconds Connection::write_timeout() const {
  return draining_ ? kDrainTimeout : service_->options.io_timeout;
}

void Connection::set_deadline(std::chrono::milliseconds after) {
  deadline_.expires_after(after);
  deadline_.async_wait([weak = weak_from_this()](error_code error) {
    if (error) return;
    if (const auto self = weak.lock()) self->on_deadline();
  });
}

void Connection::on_deadline() {
  if (phase_ != Phase::kIdle && phase_ != Phase::kClosed) ++service_->drops;
  if (!std::exchange(awaiting_permit_, false)) return close();
  reject(503, Errc::kWouldBlock, "too many concurrent large requests");
}

void Connection::close_gracefully() {
  draining_ = true;
  keep_alive_ = false;
  const bool in_progress = responding_ || (phase_ == Phase::kStreaming && ending_);
  if (!in_progress) return close();
  set_deadline(kDrainTimeout);
}

void Connection::close() {
  if (phase_ == Phase::kClosed) return;
  phase_ = Phase::kClosed;
  if (const auto call = call_.lock()) call->cancel();
  deadline_.cancel();
  chunks_.clear();
  response_.reset();
  permit_.reset();
  error_code ignored;
  socket_.close(ignored);
}

}  // namespace ginnel::local_api

// Non-blocking socket I/O between a Mapper and its router. A socket failure looks like an
// unresponsive router.
//
// Runs on the loop thread. The loop and mapper must outlive it.
#pragma once
#include "io/event_loop.h"
#include "io/tcp.h"
#include "io/udp_socket.h"
#include "proto/portmap/mapper.h"

namespace ginnel::portmap {

class RouterLink {
 public:
  // `on_change` is called when the mapper's status changes.
  RouterLink(io::EventLoop& loop, Mapper& mapper, std::function<void()> on_change);
  ~RouterLink();
  RouterLink(const RouterLink&) = delete;

  // Sends the mapper's pending requests. Call after using the mapper.
  void pump();

 private:
  using Handler = void (Mapper::*)(Instant, const Endpoint&, ConstBytes);
  std::unique_ptr<io::UdpSocket> listen(const Endpoint& endpoint, Handler handler);
  void receive(io::UdpSocket& socket, Handler handler);
  void dial(Request request);
  void write_http();
  void read_http();
  void finish_http(const std::optional<HttpResponse>& response);
  void close_http();

  io::EventLoop& loop_;
  Mapper& mapper_;
  std::function<void()> on_change_;
  Status last_status_;
  io::Alarm alarm_;
  io::ReceiveBatch batch_{1};
  std::unique_ptr<io::UdpSocket> socket_;
  std::unique_ptr<io::UdpSocket> announcements_;
  std::optional<io::TcpStream> stream_;
  ByteVector unsent_;
  std::string received_;
};

// Blocks until the mapper finishes discovery or release, or `timeout` expires.
void run_to_completion(Mapper& mapper, Nanoseconds timeout);

}  // namespace ginnel::portmap

// Streams for daemon clients. A stream is opened over the control socket, and its data flows over
// the stream socket (runtime/streams/packet.h).
//
//   POST /v1/stream    opens a stream and returns its ticket
//   POST /v1/streams   returns a ticket for each incoming stream on a channel
//   POST /v1/served    reports whether a client already serves a channel
//
// The client sends the ticket as the first packet on a new connection. Only one packet is buffered
// per direction, so a slow reader applies backpressure to the writer. Event loop thread only.
#pragma once
#include <deque>
#include <filesystem>
#include <map>
#include <nlohmann/json.hpp>

#include "base/rng.h"
#include "io/event_loop.h"
#include "node/events.h"
#include "runtime/api_server/message.h"
#include "runtime/streams/packet.h"

namespace ginnel::daemon {

class Daemon;

class StreamApi {
 public:
  // Further client connections wait in the listen backlog.
  static constexpr std::size_t kConnectionsMax = 1024;
  // Connections that have not presented a ticket. The oldest is evicted at the limit.
  static constexpr std::size_t kUnauthenticatedMax = 64;
  // Packets read from one client before yielding to the others.
  static constexpr std::size_t kReadBudgetPackets = 64;
  // Backoff after running out of file descriptors.
  static constexpr Nanoseconds kAcceptRetryDelay = 100ms;
  // The stream is released if its ticket is not redeemed in time.
  static constexpr Nanoseconds kTicketLifetime = 10s;
  // A client whose socket stays too full to receive its stream's error is disconnected.
  static constexpr Nanoseconds kErrorDeliveryTimeout = 10s;
  // How often clients are notified of acknowledged bytes.
  static constexpr Nanoseconds kAckReportInterval = 100ms;

  StreamApi(Daemon& daemon, const std::filesystem::path& control_socket);
  ~StreamApi();
  StreamApi(const StreamApi&) = delete;
  StreamApi& operator=(const StreamApi&) = delete;

  // Returns false if the path is not handled here.
  bool handle_request(const local_api::Request& request, const nlohmann::json& body,
                      const local_api::Responder& responder);
  void handle(const node::Event& event);

 private:
  using json = nlohmann::json;
  using Responder = local_api::Responder;

  // A client connection and the stream it is bound to.
  struct Bridge {
    io::Fd fd;
    std::optional<node::StreamId> id;
    ByteVector from_client;  // not yet accepted by the stream
    ByteVector to_client;    // unsent packet, prefixed with its kind
    bool client_finished = false;
    bool end_sent = false;      // EOF or an error was sent to the client
    bool failed = false;        // an error was sent; nothing may follow
    std::uint64_t written = 0;  // bytes from the client
    std::uint64_t acked_reported = 0;
    std::optional<Instant> broken_at;  // reset while the socket was full
    bool watched = false;
  };
  struct Ticket {
    node::StreamId id;
    Instant expires_at;
  };
  struct Server {
    Responder responder;
    std::string channel;
  };

  Result<void, Error> listen();
  void accept();
  void set_accepting(bool accepting);
  void open(const json& body, const Responder& responder);
  void serve(const json& body, const Responder& responder);
  void remove_server(std::uint64_t server_id);
  void report_served(const json& body, const Responder& responder) const;
  void complete_open(const node::StreamOpened& opened);
  std::size_t stream_count(const Id& peer) const;
  void dispatch_incoming(const node::StreamIncoming& incoming);
  std::string issue_ticket(const node::StreamId& id);
  void expire_tickets();
  void handle_ready(int fd);
  void redeem_ticket(Bridge& bridge, ConstBytes ticket);
  // Both return false if the connection must be closed.
  bool pump_in(Bridge& bridge);
  bool pump_out(Bridge& bridge);
  bool handle_packet(Bridge& bridge, const runtime::stream_socket::Packet& packet);
  bool write(Bridge& bridge, ConstBytes data);
  bool send(Bridge& bridge, runtime::stream_socket::Kind kind, ConstBytes body);
  bool send_end(Bridge& bridge, const std::optional<Error>& error);
  bool check_error_deadline(Bridge& bridge);
  bool report_acked(Bridge& bridge);
  void set_interest(Bridge& bridge);
  void close_bridge(int fd);
  void pump(const node::StreamId& id);
  void report_all_acked();

  Daemon& daemon_;
  const std::filesystem::path path_;
  io::Fd listener_;
  bool accepting_ = false;
  std::optional<Rng> rng_;  // generates tickets
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, Responder> opening_;  // by call ID; bounded by the node
  std::map<std::uint64_t, Server> servers_;
  std::map<std::string, Ticket> tickets_;
  std::map<int, Bridge> bridges_;  // by file descriptor
  std::map<node::StreamId, int> by_stream_;
  std::deque<int> unauthenticated_;  // oldest first
  io::Alarm ticket_alarm_;
  io::Alarm ack_report_alarm_;
  io::Alarm accept_alarm_;
};

}  // namespace ginnel::daemon

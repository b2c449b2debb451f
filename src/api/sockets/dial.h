// Opens a stream to a peer's PortService, and waits until that has connected to its server. With
// kAnyResponder or a service, it tries the listeners in turn until one has refused twice. Event
// loop thread only.
#pragma once
#include "api/client/client.h"
#include "api/sockets/stream_bridge.h"
#include "io/clock.h"

namespace ginnel::api {

struct PeerPort {
  std::string peer;
  std::uint16_t port = 0;
};

class Dial {
 public:
  using Outcome = Result<std::unique_ptr<StreamConnection>, Error>;
  // Called once, from the loop, unless the Dial is destroyed first. May destroy it.
  using Done = std::function<void(Outcome)>;

  // `loop` must outlive the client's calls, and `client` the Dial.
  Dial(io::EventLoop& loop, Client& client, PeerPort to, Nanoseconds timeout, Done done);
  ~Dial();
  Dial(const Dial&) = delete;

  // How much more offer_early_data() takes. With kAnyResponder, nothing.
  std::size_t early_capacity() const;
  // Sends the first data of the connection with the open, as far as the node allows.
  void offer_early_data(ConstBytes data);
  // After a success, the part of that data which must still be written to the stream.
  ByteVector take_unsent() { return std::move(early_data_); }

 private:
  void advance();
  void open();
  void send_early_data(std::size_t offset);
  void handle_opened(Result<Stream, Error> stream);
  void read_status();
  void handle_refusal(Error error);
  bool has_alternative() const;
  void finish(Outcome outcome);

  io::EventLoop& loop_;
  Client& client_;
  const PeerPort to_;
  const Instant deadline_;
  const Instant started_at_ = io::now();
  const Done done_;
  const io::Alarm alarm_ = loop_.add_alarm([this] { advance(); });
  const std::shared_ptr<Dial*> self_ = std::make_shared<Dial*>(this);  // for weak pointers
  std::uint64_t open_call_ = 0;                                        // while it is pending
  std::unique_ptr<StreamConnection> stream_;                           // awaits the status
  Instant status_deadline_;
  std::set<Id> refused_by_;
  ByteVector early_data_;  // once stream_ is set, only what it has not sent
};

}  // namespace ginnel::api

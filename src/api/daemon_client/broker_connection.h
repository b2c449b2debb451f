// Connects a Client to the daemon's Broker. The connection starts as an HTTP upgrade, then carries
// the frames of api/broker/protocol.h. It is reestablished after a failure. I/O thread only.
#pragma once
#include <filesystem>

#include "api/client/client.h"
#include "io/event_loop.h"
#include "local_api/http/buffered_socket.h"

namespace ginnel::api {

class BrokerConnection {
 public:
  BrokerConnection(io::EventLoop& events, std::filesystem::path path, Client& client);
  ~BrokerConnection();
  BrokerConnection(const BrokerConnection&) = delete;

  // Connects if necessary, and sends the client's commands.
  void transmit();
  int fd() const { return socket_ ? socket_->fd() : -1; }

 private:
  // How often to reconnect, and to check for calls and leases that a hung daemon has let expire.
  static constexpr Nanoseconds kTickInterval = 250ms;

  Result<void, Error> connect();
  Result<void, Error> send();
  Result<void, Error> receive();
  Result<void, Error> read_upgrade(ConstBytes& input);
  void finish(const Result<void, Error>& result);

  io::EventLoop& events_;
  const std::filesystem::path path_;
  Client& client_;
  const io::Alarm tick_;
  std::optional<local_api::BufferedSocket> socket_;
  bool is_upgraded_ = false;
  int version_ = 0;  // that the daemon has chosen
};

}  // namespace ginnel::api

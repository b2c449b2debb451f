// Executes a port search's socket commands. Confined to the event loop's thread.
#pragma once
#include <functional>
#include <map>

#include "io/event_loop.h"
#include "io/punched_sockets.h"
#include "node/paths/port_search/socket_command.h"

namespace ginnel::runtime {

class SearchSockets {
 public:
  // Must not call execute().
  using Handler = std::function<void(const port_search::Flow&, ConstBytes)>;

  // The references must outlive this object. `options.bind` must have port 0.
  SearchSockets(io::EventLoop& loop, io::PunchedSockets& punched, io::ReceiveBatch& batch,
                const io::UdpOptions& options, Handler handler)
      : loop_(loop),
        punched_(punched),
        batch_(batch),
        options_(options),
        handler_(std::move(handler)) {}
  SearchSockets(const SearchSockets&) = delete;
  ~SearchSockets() { apply(node::CloseSearchSockets{}); }

  // A datagram is lost if its socket cannot be opened, or if the process is short of descriptors.
  void execute(const node::SocketCommand& command);

 private:
  void apply(const port_search::Datagram& datagram);
  void apply(const node::KeepSocket& command);
  void apply(const node::CloseSearchSockets&);
  void apply(const node::ClosePunchedSocket& command) { punched_.remove(command.remote); }
  void apply(const node::OpenTrialSocket&);
  void apply(const node::KeepTrialSocket& command);
  std::unique_ptr<io::UdpSocket> open() const;
  io::UdpSocket* find_or_open(std::size_t index);
  void receive(std::size_t index);

  io::EventLoop& loop_;
  io::PunchedSockets& punched_;
  io::ReceiveBatch& batch_;
  io::UdpOptions options_;
  Handler handler_;
  std::map<std::size_t, std::unique_ptr<io::UdpSocket>> sockets_;
};

}  // namespace ginnel::runtime

// The DNS server of the stock WireGuard peers that this node lets into the network. WireGuard's
// apps know only port 53, and send all their questions there. So this server answers for the
// network's names, and passes other questions to the resolver of this host. It serves nobody but
// the guests.
//
// Everything runs on the loop's thread, and the loop outlives it.
#pragma once
#include <list>

#include "daemon/dns/name_table.h"
#include "io/event_loop.h"
#include "io/tcp.h"
#include "io/udp_socket.h"

namespace ginnel::runtime {

class GuestDns {
 public:
  using IsGuest = std::function<bool(const Address&)>;

  // Errors: kPortBusy, kPermission, kConfigValue (the host does not have the address), kInternal.
  static Result<std::unique_ptr<GuestDns>, Error> open(io::EventLoop& loop, const Address& address,
                                                       std::string_view network, IsGuest is_guest);
  ~GuestDns();
  GuestDns(const GuestDns&) = delete;

  NameTable& names() { return names_; }
  const Address& address() const { return socket_->local().address; }

 private:
  // A question that waits for the resolver, or a TCP connection of a guest.
  struct Exchange {
    Endpoint guest;
    Instant deadline;
    std::optional<io::TcpStream> stream{};  // nullopt: the guest asked by UDP
    ByteVector question{};                  // by TCP: what has come of it, with its length in front
    io::Fd resolver{};
  };

  GuestDns(io::EventLoop& loop, std::string_view network, IsGuest is_guest);
  std::optional<ByteVector> own_answer(ConstBytes question) const;
  void send(const Endpoint& to, ConstBytes answer);
  void handle_datagram(const io::Received& received);
  void accept();
  void read_question(Exchange& exchange);
  void ask_resolver(Exchange& exchange);
  void send_question(Exchange& exchange);
  void pass_answer(Exchange& exchange);
  Exchange* begin(const Endpoint& guest);
  void fail(Exchange& exchange);
  void end(Exchange& exchange);
  void end_overdue();

  io::EventLoop& loop_;
  NameTable names_;
  IsGuest is_guest_;
  io::Alarm alarm_;
  std::unique_ptr<io::UdpSocket> socket_;
  std::unique_ptr<io::TcpListener> listener_;
  std::list<Exchange> exchanges_;  // the oldest one first
  std::size_t resolver_ = 0;       // which one of resolv.conf
  Instant answered_;               // when it answered last, or was chosen
  io::ReceiveBatch in_{16, 2048};
  io::SendBatch out_{1};
};

}  // namespace ginnel::runtime

// A node's TCP: it listens, dials, and closes what nobody keeps. Open connections go to Bundles.
//
//   auto carrier = Carrier::make(loop, ways, [&](const transport::Report& report) { … });
//   (*carrier)->listen(own_port, is_hub);
//   (*carrier)->take({Order::Kind::kDialHub, hub});
//
// Until the core keeps a connection it is a stranger's, and strangers share a few places.
// Everything belongs to the loop's thread; the loop outlives this object.
#pragma once
#include "base/rng.h"
#include "io/network_state.h"
#include "proto/transport/order.h"
#include "runtime/carrier/bundles.h"
#include "runtime/carrier/ways.h"

namespace ginnel::carrier {

class Carrier {
 public:
  using Reports = std::function<void(const transport::Report&)>;
  // At the limit the network with most of them loses its oldest one.
  static constexpr std::size_t kStrangersMax = 256;
  static constexpr Nanoseconds kOpeningTime = 6s;
  // A TLS handshake costs the loop some 0.3 ms. Further connections wait in the kernel.
  static constexpr int kAcceptsMax = 20;
  static constexpr Nanoseconds kAcceptsEach = 20ms;

  // Errors: kInternal.
  static Result<std::unique_ptr<Carrier>, Error> make(io::EventLoop& loop, Ways ways,
                                                      Reports reports);
  Carrier(const Carrier&) = delete;
  ~Carrier();

  // `is_own_port`: that of the UDP socket. We dial from it, so that a NAT maps it. Errors: as
  // io::TcpListener::open.
  struct Port {
    Endpoint at;
    bool takes_http = false;
    bool is_own_port = false;
  };
  Result<Endpoint, Error> listen(const Port& port);
  void take(const transport::Order& order);
  // Dials in these ways alone; the first one that opens stays.
  void dial(const Endpoint& to, const std::vector<Way>& ways);
  // Closes the connections whose own address the host has no more.
  void set_addresses(const std::vector<io::InterfaceAddress>& own);

  Ways& ways() { return ways_; }
  Bundles& bundles() { return *bundles_; }

 private:
  struct Pending {
    Opening opening;
    Endpoint to;
    Instant until;
  };
  struct Open {
    transport::BundleId bundle;
    std::optional<Way> way;  // nullopt: it was accepted
    Address local;
    Instant until;
    std::optional<std::uint32_t> owner{};
  };

  Carrier(io::EventLoop& loop, Ways ways, Reports reports, std::unique_ptr<Bundles> bundles,
          Rng rng);
  void accept(io::TcpListener& listener, bool takes_http);
  void set_accepting(bool accepts);
  void make_room_for_stranger();
  bool begin_dial(const Endpoint& to, const Way& way, const transport::Preface& preface);
  bool begin(Pending pending);
  void advance(int fd);
  Pending end(int fd);
  void opened(Pending done);
  void failed(const Pending& done);
  void note_failure(const Endpoint& to, path::Reason why);
  std::vector<int> dials_to(const Endpoint& to) const;
  void keep(const Endpoint& to, std::uint32_t owner);
  void close(const Endpoint& to);
  void close_if(const std::function<bool(const Open&)>& is_over);
  void take_news();
  void sweep();

  io::EventLoop& loop_;
  Ways ways_;
  Reports reports_;
  std::unique_ptr<Bundles> bundles_;
  Rng rng_;
  Tls tls_;
  std::vector<std::unique_ptr<io::TcpListener>> listeners_;
  std::optional<Endpoint> own_port_;
  std::map<int, Pending> pending_;  // by descriptor
  std::map<Endpoint, Open> open_;
  int accepts_ = 0;  // since the last pause
  io::Alarm accept_alarm_, sweep_alarm_;
  bool is_sweeping_ = false;
};

}  // namespace ginnel::carrier

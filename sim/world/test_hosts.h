// Minimal hosts for tests: an echo server and a scriptable client.
//
//   auto& pinger = world.host<Pinger>(id);
//   pinger.send({.to = target, .bytes = to_vector(bytes_of("hello")), .ttl = 2});
//   world.poke(id);
//   world.run_for(1s);
//   pinger.received();
#pragma once
#include <deque>
#include <string>
#include <vector>

#include "sim/world/host.h"

namespace ginnel::sim {

struct TestDatagram {
  Endpoint to;
  ByteVector bytes;
  std::uint8_t ttl = 0;  // 0 for the default
  PathId path;
  Address source;  // chosen automatically if unspecified
};
struct Received {
  Instant at;
  Arrival arrival;
  ByteVector bytes;
};

// Base class with one socket and a send queue.
class DatagramHost : public Host {
 public:
  void start(const Clock& clock, Machine& machine) override;
  void handle_timeout(const Clock&) override {}
  std::optional<Instant> next_timeout() const override { return std::nullopt; }
  void drain(const Clock& clock, SendBatch& batch) override;
  void crash() override { outgoing_.clear(); }

  void send(TestDatagram datagram) { outgoing_.push_back(std::move(datagram)); }

 protected:
  explicit DatagramHost(std::uint16_t port) : port_(port) {}
  Machine& machine() { return *machine_; }

 private:
  std::uint16_t port_;
  Machine* machine_ = nullptr;  // set by start
  std::deque<TestDatagram> outgoing_;
};

// Echoes each datagram from the address it arrived on.
class EchoHost : public DatagramHost {
 public:
  explicit EchoHost(std::uint16_t port) : DatagramHost(port) {}
  std::unique_ptr<Host> clone() const override { return std::make_unique<EchoHost>(0); }
  void handle_datagram(const Clock& clock, const Arrival& arrival, Bytes bytes) override;
  std::size_t echoed() const { return echoed_; }

 private:
  std::size_t echoed_ = 0;
};

// Sends one-off or periodic datagrams and records those it receives.
class Pinger : public DatagramHost {
 public:
  explicit Pinger(std::uint16_t port) : DatagramHost(port) {}
  std::unique_ptr<Host> clone() const override { return std::make_unique<Pinger>(0); }

  // Sends `datagram` `count` times, starting at `first`.
  struct Series {
    TestDatagram datagram;
    Instant first;
    Nanoseconds interval = 1s;
    std::size_t count = 1;
  };
  void send_series(Series series) { series_.push_back(std::move(series)); }

  void start(const Clock& clock, Machine& machine) override;
  void handle_datagram(const Clock& clock, const Arrival& arrival, Bytes bytes) override;
  void handle_timeout(const Clock& clock) override;
  std::optional<Instant> next_timeout() const override;
  void crash() override;
  void handle_too_big(const Clock&, const TooBig& error) override { too_big_.push_back(error); }
  void handle_network_change(const Clock&) override { ++network_changes_; }

  const std::vector<Received>& received() const { return received_; }
  const std::vector<TooBig>& too_big() const { return too_big_; }
  std::size_t network_changes() const { return network_changes_; }
  std::size_t starts() const { return starts_; }  // survives crashes
  Wall last_wall() const { return last_wall_; }   // at the last datagram or timeout

 private:
  std::vector<Series> series_;
  std::vector<Received> received_;
  std::vector<TooBig> too_big_;
  std::size_t network_changes_ = 0;
  std::size_t starts_ = 0;
  Wall last_wall_{};
};

}  // namespace ginnel::sim

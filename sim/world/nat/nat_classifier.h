// NAT behavior discovery in the style of RFC 5780, used to verify the NAT presets. The client
// probes a server that has two addresses and two ports:
//
// 1. one socket queries three server endpoints              -> mapping, port allocation
// 2. new sockets request a response from another endpoint   -> filtering
// 3. one socket sends to another's external endpoint        -> hairpinning
//
//   world.run_for(NatClassifier::kDuration);
//   world.host<NatClassifier>(client).result();
#pragma once
#include <array>
#include <map>
#include <optional>
#include <vector>

#include "sim/world/nat/nat_config.h"
#include "sim/world/test_hosts.h"

namespace ginnel::sim {

// Responds with the observed source endpoint, optionally from its alternate port or alternate
// address and port.
class ReflectorServer : public DatagramHost {
 public:
  static constexpr std::uint16_t kPort = 3478;
  static constexpr std::uint16_t kOtherPort = 3479;

  ReflectorServer() : DatagramHost(kPort) {}
  void start(const Clock& clock, Machine& machine) override;
  void handle_datagram(const Clock& clock, const Arrival& arrival, Bytes bytes) override;
};

class NatClassifier : public DatagramHost {
 public:
  static constexpr std::uint16_t kPort = 7700;
  static constexpr Nanoseconds kDuration = 5s;

  struct Result {
    bool udp = false;  // any response was received
    bool translated = false;
    Mapping mapping = Mapping::kNone;
    Filtering filtering = Filtering::kAddressAndPortDependent;
    bool hairpin = false;
    bool preserves_port = false;
    std::vector<std::uint16_t> ports;  // mapped ports, in probe order
  };

  // The server's two addresses.
  explicit NatClassifier(const std::array<Address, 2>& server)
      : DatagramHost(kPort), server_(server) {}

  void start(const Clock& clock, Machine& machine) override;
  void handle_datagram(const Clock& clock, const Arrival& arrival, Bytes bytes) override;
  void handle_timeout(const Clock& clock) override;
  std::optional<Instant> next_timeout() const override { return next_; }

  Result result() const;

 private:
  enum class Probe : std::uint8_t {
    kSame,          // primary address and port
    kOtherPort,     // primary address, alternate port
    kOtherAddress,  // alternate address, primary port
    kFromPort,      // new socket; response from the alternate port
    kFromAddress,   // new socket; response from the alternate address and port
    kHairpin,       // to the mapped endpoint of kSame
    kCount,
  };
  void send_probe(Probe probe);

  std::array<Address, 2> server_;
  std::optional<Instant> next_;
  std::uint8_t step_ = 0;  // next Probe
  Address local_;
  std::map<std::uint8_t, Endpoint> mapped_;  // keyed by Probe
};

}  // namespace ginnel::sim

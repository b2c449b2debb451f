// A continuous random workload between all pairs of nodes: plain and acknowledged messages,
// requests, IP packets and streams.
//
//   Traffic traffic(world, {});
//   Network network(world, traffic);  …
//   traffic.start(network);
//   world.run_for(5min);
//   traffic.stop();
//   traffic.start_liveness_check(5s);
//   network.wait(5s, [&] { return traffic.liveness_confirmed(); });
//
// Invariants checked:
// - Messages arrive exactly once and in order while neither node restarts.
// - An acknowledged message has reached the receiving application.
// - Requests are delivered at most once and replies arrive intact.
// - Acknowledged sends and requests complete by their deadlines.
// - IP packets arrive at most once, intact and with the sender's address.
#pragma once
#include <array>

#include "sim/chaos/stream_traffic.h"
#include "sim/checkers/delivery_checker.h"
#include "sim/checkers/nonce_checker.h"
#include "sim/checkers/request_checker.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {

struct TrafficOptions {
  // Range from which each pair's mean send interval is drawn.
  Nanoseconds gap_min = 300ms;
  Nanoseconds gap_max = 3s;
  Nanoseconds call_timeout = 5s;  // acknowledged sends and requests
  // Request processing time. 2% of replies deliberately miss the timeout instead.
  Nanoseconds reply_time_max = 400ms;
  std::size_t message_bytes_max = 20'000;  // limit for the 10% of messages that are large
  std::size_t packet_bytes_max = 1392;     // the TUN device's MTU
};

class Traffic : public Workload, public Checker {
 public:
  Traffic(World& world, const TrafficOptions& options);

  void start(Network& network);  // the network must outlive the last event of the traffic
  void stop();
  // Permits the effects of a takeover where allows_takeover() holds. `monitor` must outlive the
  // last event.
  void set_takeovers(TakeoverMonitor& monitor);
  // Probes every ordered pair with an acknowledged message, a request and stream data, retrying
  // failures until `timeout`.
  void start_liveness_check(Nanoseconds timeout);
  bool liveness_confirmed() const {
    return pending_probes_.empty() && streams_.liveness_confirmed();
  }
  // Describes the liveness probes that have not succeeded.
  std::vector<std::string> pending_probes() const;

  void on_message(MachineId at, MachineId from, const std::string& channel,
                  ConstBytes bytes) override;
  void on_packet(MachineId at, ConstBytes bytes) override;
  void on_ack_result(MachineId at, const node::AckCompleted& result) override;
  std::vector<std::string> request_channels() const override;
  void on_request(MachineId at, MachineId from, const node::IncomingParcel& request) override;
  void on_reply(MachineId at, const node::RequestCompleted& result) override;
  std::vector<std::string> stream_channels() const override;
  void on_stream_event(MachineId at, const node::Event& event) override {
    streams_.handle(at, event);
  }
  void on_undelivered(MachineId at, MachineId to, const std::string& channel,
                      ConstBytes bytes) override;
  void on_datagram_sent(MachineId from, ConstBytes bytes) override;
  void on_crash(const World& world, MachineId machine) override;

  const DeliveryChecker& delivery_checker() const { return delivery_checker_; }
  struct Counts {
    std::uint64_t messages = 0;
    std::uint64_t acknowledged = 0;
    std::uint64_t failed = 0;       // acknowledged sends that ended in an error
    std::uint64_t undelivered = 0;  // plain messages reported as undeliverable
    std::uint64_t requests = 0;
    std::uint64_t answered = 0;
    std::uint64_t requests_failed = 0;
    std::uint64_t packets_sent = 0;
    std::uint64_t packets = 0;   // received
    std::uint64_t rejected = 0;  // ICMP unreachable or packet too big
  };
  const Counts& counts() const { return counts_; }
  const StreamTraffic::Counts& streams() const { return streams_.counts(); }

  // A higher per-machine rate is reported as a packet storm.
  static constexpr std::uint64_t kDatagramsPerSecondMax = 20'000;

 private:
  struct Pair {
    MachineId from;
    MachineId to;
    Nanoseconds gap;
    Rng rng;
  };
  struct AckedSend {
    MachineId from;
    MachineId to;
    std::string channel;
    ByteVector bytes;
    bool delivered = false;  // to the receiving application
  };

  void check_takeover(MachineId machine);
  void schedule(std::size_t pair);
  void send_random(Pair& pair);
  bool can_send(MachineId from, MachineId to);
  std::size_t random_size(Pair& pair) const;
  ByteVector make_payload(Pair& pair, std::uint64_t number) const;
  void send_message(Pair& pair);
  void send_acked(Pair& pair, const std::string& channel, Nanoseconds timeout);
  void send_probe(std::size_t pair, bool request);
  void retry_probe(std::uint64_t failed_call);
  void send_request(Pair& pair, const std::string& channel, Nanoseconds timeout);
  void send_packet(Pair& pair);
  void reply(MachineId at, const node::IncomingParcel& request, const ByteVector& bytes);

  World& world_;
  TrafficOptions options_;
  DeliveryChecker delivery_checker_;
  RequestChecker request_checker_;
  NonceChecker nonce_checker_;
  StreamTraffic streams_;
  Network* network_ = nullptr;  // set by start
  TakeoverMonitor* takeovers_ = nullptr;
  std::vector<Pair> pairs_;
  Rng reply_rng_;
  std::map<std::uint64_t, AckedSend> acked_;  // pending, by call ID
  struct LivenessProbe {
    std::size_t pair = 0;
    bool request = false;
  };
  std::map<std::uint64_t, LivenessProbe> pending_probes_;  // by call ID
  Instant liveness_deadline_{};
  std::map<Address, MachineId> overlay_;
  std::uint64_t last_number_ = 0;
  bool running_ = false;
  Counts counts_;
  std::map<MachineId, std::pair<std::int64_t, std::uint64_t>>
      send_rates_;  // (second, datagram count)
};

}  // namespace ginnel::sim

// Stream workload and checker. For each pair of nodes, a client writes a known pattern and the
// server echoes a transformed copy.
//
//   StreamTraffic streams(world);
//   world.watch(streams);
//   streams.start(network);
//   streams.send(alice, bob, 200);   // opens a stream if needed
//   streams.handle(at, event);       // for each stream event
//   streams.finish_all();            // all must close cleanly before World::finish()
//
// Checks that data arrives intact, in order and before EOF, and that a stream aborts only after a
// crash, a permitted takeover by a clone, or kStreamSilenceMax of silence.
#pragma once
#include <map>
#include <set>

#include "sim/chaos/takeover_monitor.h"
#include "sim/nodes/network.h"

namespace ginnel::sim {

class StreamTraffic : public Checker {
 public:
  using Pair = std::pair<MachineId, MachineId>;  // client, server

  static constexpr std::string_view kChannel = "talk";

  explicit StreamTraffic(World& world) : world_(world) {}
  void start(Network& network) { network_ = &network; }  // must outlive the last event
  // Permits the aborts for which allows_takeover() holds. `monitor` must outlive the last event.
  void set_takeovers(TakeoverMonitor& monitor) { takeovers_ = &monitor; }

  // If `last` is set, finishes the stream after these bytes. No-op on a finishing stream.
  void send(MachineId from, MachineId to, std::size_t bytes, bool last = false);
  void handle(MachineId at, const node::Event& event);

  // Requires an echo on each of `pairs` within `timeout`, reopening streams that abort.
  void start_liveness_check(const std::vector<Pair>& pairs, Nanoseconds timeout);
  bool liveness_confirmed() const { return pending_probes_.empty(); }
  std::vector<std::string> pending_probes() const;
  void finish_all();

  void on_crash(const World& world, MachineId machine) override;
  void finish(const World& world) override;

  struct Counts {
    std::uint64_t opened = 0;
    std::uint64_t ended = 0;    // closed cleanly in both directions
    std::uint64_t aborted = 0;  // as seen by the client
    std::uint64_t bytes = 0;    // echoed
  };
  const Counts& counts() const { return counts_; }

 private:
  struct Client {
    std::uint64_t call = 0;                // open call ID; seeds the data pattern
    std::optional<node::StreamId> stream;  // set once open
    std::uint64_t queued = 0;              // total bytes, including those not yet written
    std::uint64_t written = 0;
    std::uint64_t received = 0;
    bool finishing = false;
    Instant last_received;
  };
  // The echoing end of a stream. It stops reading while its writes are blocked.
  struct Server {
    ByteVector unsent;
    Instant last_received;
  };
  using ServerKey = std::pair<MachineId, node::StreamId>;

  std::string describe(const Pair& pair) const;
  void opened(MachineId at, const node::StreamOpened& result);
  void write(const Pair& pair, Client& client);
  void read_echo(const Pair& pair, Client& client);  // may destroy `client`
  void verify_echo(const Pair& pair, Client& client, ConstBytes bytes);
  void remove_client(const Pair& pair);
  void serve(const ServerKey& key);
  static bool flush(node::Node& node, const node::StreamId& stream, Server& server);
  void check_server_abort(const ServerKey& key, const Server& server);
  void check_abort(const Pair& pair, bool remote_is_open, Instant last_received);

  World& world_;
  Network* network_ = nullptr;
  TakeoverMonitor* takeovers_ = nullptr;
  std::map<Pair, Client> clients_;
  std::map<ServerKey, Server> servers_;
  std::uint64_t last_call_ = 0;
  std::set<Pair> pending_probes_;
  Instant liveness_deadline_{};
  Counts counts_;
};

}  // namespace ginnel::sim

// One side of one attempt to find a pair of ports that connects through a symmetric NAT.
//
// 1. Each side learns its NAT's port pattern with STUN, on new sockets, and tells the other.
// 2. Each side has a hub send a nonce to the other's address, and waits for it to be echoed.
// 3. The opener probes its flows with a low TTL, which opens its NAT but does not reach the other.
// 4. The scanner probes its flows.
// 5. If nothing has arrived, step 3 may have stopped short of a carrier's NAT. The opener repeats
//    it with a normal TTL, and the scanner responds to what gets through the holes left by step 4.
// 6. The opener selects the first flow on which a probe arrives.
//
// The search sends no probe until the peer has echoed the nonce, probes only the address that was
// proven, and ends within kSetupTimeout + kProbingTimeout, plus a short wait after a success,
// whatever the peer sends. Probes are not authenticated, so the caller must validate the result.
// Not thread-safe.
#pragma once
#include <deque>
#include <optional>

#include "proto/port_search/plan.h"

namespace ginnel::port_search {

inline constexpr std::uint32_t kProbesPerSecondMax = 500;

struct Datagram {
  Flow flow;
  std::uint8_t ttl = 0;  // 0 for the default
  ByteVector bytes;
  Address source{};  // chosen by the kernel if unspecified
};

class Search {
 public:
  static constexpr Nanoseconds kSetupTimeout = 5s;  // steps 1 and 2
  static constexpr Nanoseconds kProbingTimeout = 15s;
  // The scanner ignores further probes.
  static constexpr std::size_t kResponsesMax = 8;

  struct Options {
    Side side = Side::kOpener;
    std::uint64_t id = 0;  // chosen at random by the opener
    Id peer;
    Endpoint stun_server;
    Address public_address;  // replaces the private address that a server inside the NAT reports
    bool is_symmetric = false;
    bool is_peer_symmetric = false;
    bool predict = true;                    // if false, treats sequential ports as random
    std::size_t sockets_max = kSocketsMax;  // at least 3
    std::uint32_t probes_per_second = kProbesPerSecondMax;  // higher values are capped
  };
  Search(Instant now, const Options& options, Rng rng);

  // Ignores frames with another id.
  void handle_frame(Instant now, const wire::PortSearch& frame);
  void handle_challenge(Instant now, std::uint64_t nonce);
  void handle_datagram(Instant now, const Flow& flow, ConstBytes bytes);
  void handle_timeout(Instant now);
  void abort();

  std::optional<Datagram> poll_datagram(Instant now);
  // Returns the next frame for the peer.
  std::optional<wire::PortSearch> poll_frame(Instant now);
  // Returns the selected flow, once. No datagrams follow it.
  std::optional<Flow> poll_result();
  // Meaningless once is_done().
  Instant next_timeout() const;

  // Returns the request to send to the hubs with each frame, until the peer has proven its address.
  std::optional<wire::AddressCheck> address_check() const;
  bool is_done() const { return state_ == State::kDone; }
  // Returns true if the peer declined only because it was running another search.
  bool was_peer_busy() const { return was_peer_busy_; }
  const Options& options() const { return options_; }

 private:
  enum class State { kSampling, kVerifying, kProbing, kWaiting, kRepeating, kSelected, kDone };

  void handle_sample(Instant now, std::size_t socket, const Endpoint& mapped);
  void handle_probe(Instant now, const Flow& flow, std::uint16_t number);
  void advance(Instant now);
  void enter(Instant now, State state);
  void queue_flows();
  Datagram make_datagram(std::size_t number) const;
  wire::PortSearch::Stage stage() const;
  bool is_opener() const { return options_.side == Side::kOpener; }

  Options options_;
  Rng rng_;
  std::uint64_t nonce_;      // never 0, and disclosed only to hubs
  std::uint64_t sample_id_;  // in STUN requests
  State state_ = State::kSampling;
  std::vector<Endpoint> samples_;  // by socket; port 0 until known
  wire::PortSearch own_;
  std::optional<wire::PortPattern> remote_;  // never changes, so the proof applies to it
  bool is_verified_ = false;
  bool has_peer_sent_ = false;
  bool was_peer_busy_ = false;
  bool is_abort_due_ = false;
  std::vector<Flow> flows_;
  std::deque<std::size_t> queue_;  // indices into flows_, or into samples_ while sampling
  std::size_t responses_ = 0;
  std::optional<Flow> result_;
  std::uint32_t burst_sent_ = 0;
  Instant next_burst_;
  Instant next_repeat_;  // of STUN requests or the frame
  Instant deadline_;
};

}  // namespace ginnel::port_search

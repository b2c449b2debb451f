// A sans-I/O WireGuard device with one static key and many peers (WireGuard paper, sections 5 and
// 6).
//
//   const PeerHandle bob = *device.add_peer(now, bob_key, {});
//   device.set_endpoint(now, bob, kSocket, bob_endpoint);
//   device.seal(now, bob, plaintext, out);                    // staged until there is a session
//   auto opened = device.open(now, kSocket, from, datagram);  // decrypts in place
//   drain(device, now, sink, on_event);                     // sends all pending packets
//
// Roaming is not automatic: the Device reports new source addresses and the caller decides.
//
// Not thread-safe, but other threads may use its key pairs (see key_pair.h). Packets they decrypt
// are reported through handle_receive_report().
#pragma once
#include <deque>
#include <map>
#include <variant>

#include "base/core.h"
#include "base/timers.h"
#include "proto/wireguard/load_detector.h"
#include "proto/wireguard/peer.h"
#include "proto/wireguard/rate_limiter.h"
#include "proto/wireguard/receiver_table.h"
#include "proto/wireguard/unknown_initiators.h"

namespace ginnel::wireguard {

// A key pair became usable for sending: on the response for the initiator, on the first data packet
// for the responder.
struct SessionEstablished {
  PeerHandle peer;
  ReceiverIndex index;  // the pair's local index
  bool is_initiator = false;
};
// An authenticated packet arrived from an address other than the peer's endpoint. Emitted once per
// source.
struct Authenticated {
  PeerHandle peer;
  Route from;
};
// No response within rekey_attempt_time. Staged packets are dropped; new data starts a new attempt.
struct HandshakeFailed {
  PeerHandle peer;
};
// An unknown initiator proved possession of `key`. Call accept() or reject() within
// provisional_time.
struct UnknownInitiator {
  crypto::SessionPublic key;
  Route from;
  InitiatorToken token;
};
// A provisional peer timed out and was removed.
struct ProvisionalExpired {
  PeerHandle peer;
};
// A key pair became usable for receiving. The pointer is valid until KeyPairRetired.
struct KeyPairAdded {
  PeerHandle peer;
  KeyPair* key_pair = nullptr;
};
// Transfers ownership of a retired key pair. Destroying it wipes the keys.
struct KeyPairRetired {
  PeerHandle peer;
  std::unique_ptr<KeyPair> key_pair;
};

// The result of open(). All types except cookie replies authenticate the peer.
struct Opened {
  MessageType type = MessageType::kData;
  PeerHandle peer;
  KeyPair* key_pair = nullptr;  // data messages only
  Bytes plaintext;              // still padded; empty for a keepalive
  bool is_quarantined = false;  // see pin_endpoint()
};

enum class SealError : std::uint8_t {
  kStaged,  // queued for poll_transmit() until there is a session
  kNoSuchPeer,
  kTooLarge,  // exceeds `out` or kStagedBytesMax
};

// A call that fails with one of these errors leaves the Device unchanged.
enum class PeerError : std::uint8_t {
  kExists,       // another peer has this key
  kOwnKey,       // the local public key
  kWeakKey,      // low-order point
  kTooMany,      // kPeersMax, or kProvisionalMax
  kReplayed,     // not newer than PeerConfig::last_accepted_timestamp
  kNoSuchToken,  // unknown, already used or expired
};

class Device {
 public:
  using Event = std::variant<SessionEstablished, Authenticated, HandshakeFailed, UnknownInitiator,
                             ProvisionalExpired, KeyPairAdded, KeyPairRetired>;
  static constexpr std::size_t kPeersMax = 65'536;
  // Combined limit on pending unknown initiators and provisional peers.
  static constexpr std::size_t kProvisionalMax = 256;
  // Once this many are pending or provisional, initiators must present a cookie before we do any
  // Diffie-Hellman work.
  static constexpr std::size_t kProvisionalWithoutCookie = 64;
  static constexpr std::size_t kStagedMax = 128;          // per peer; drops the oldest
  static constexpr std::size_t kStagedBytesMax = 2048;    // per packet
  static constexpr std::size_t kTransmitQueueMax = 4096;  // drops the newest
  // Applies to Authenticated and UnknownInitiator. Other events are bounded by the number of peers.
  static constexpr std::size_t kEventQueueMax = 8192;

  Device(const Config& config, crypto::SessionSecret key, Rng rng, Instant now, Wall wall);

  const crypto::SessionPublic& public_key() const { return local_.public_key; }
  // Anchors wall time to `now`. Call again when the system clock steps.
  void set_wall(Instant now, Wall wall);

  Result<PeerHandle, PeerError> add_peer(Instant now, const crypto::SessionPublic& key,
                                         PeerConfig config);
  // Rotates the local static key and restarts handshakes in progress. Existing key pairs remain
  // valid until the next rekey, which requires the peer to know the new key.
  void change_key(Instant now, crypto::SessionSecret key);
  // Rotates a peer's static key. Errors: kExists, kOwnKey, kWeakKey, kNoSuchToken (unknown peer).
  Result<void, PeerError> change_peer_key(Instant now, PeerHandle peer,
                                          const crypto::SessionPublic& key);
  // Emits KeyPairRetired for each of the peer's key pairs.
  void remove_peer(PeerHandle peer);
  void set_endpoint(Instant now, PeerHandle peer, PathId path, const Endpoint& endpoint);
  void set_rtt(PeerHandle peer, Nanoseconds rtt);
  void set_persistent_keepalive(Instant now, PeerHandle peer, Nanoseconds interval);
  void make_permanent(PeerHandle peer);
  // Adds the peer and responds to its pending initiation. Errors: kNoSuchToken and those of
  // add_peer().
  Result<PeerHandle, PeerError> accept(Instant now, InitiatorToken token, PeerConfig config);
  void reject(InitiatorToken token);
  // Requires cookies regardless of the handshake rate.
  void set_under_load(bool under_load) { load_.force(under_load); }

  // Guards against cloned machines that share a key. If the peer was active within `active_window`,
  // an initiation from another address gets a quarantined key pair, which decrypts but changes no
  // state until accept_quarantined() or reject_quarantined(). Zero disables this. If `path` is set,
  // initiations on other paths are exempt.
  void pin_endpoint(PeerHandle peer, Nanoseconds active_window, std::optional<PathId> path = {});
  bool is_quarantined(ReceiverIndex index) const;
  // If `is_new_incarnation`, also wipes the peer's older key pairs. Returns false if nothing is
  // quarantined.
  bool accept_quarantined(Instant now, PeerHandle peer, bool is_new_incarnation);
  void reject_quarantined(PeerHandle peer);
  // Returns 0 if nothing is quarantined or `out` is too small.
  std::size_t seal_quarantined(PeerHandle peer, ConstBytes plaintext, Bytes out);

  // No-op if an attempt is in progress. Initiations are rate-limited.
  void start_handshake(Instant now, PeerHandle peer);
  // Retransmits an overdue initiation early. Call when a Ginnel peer becomes reachable again.
  void expedite_handshake(Instant now, PeerHandle peer);
  // Retransmits the outstanding initiation, if any, no later than `deadline`. The ones after it
  // follow the usual schedule.
  void retransmit_by(PeerHandle peer, Instant deadline);
  // Sets the minimum interval between initiations to a Ginnel peer that has ignored the first
  // three, unless it still sends with the current keys. Lowering it retries immediately.
  void set_retry_backoff(Instant now, Nanoseconds backoff);

  // Handles any WireGuard message. Decrypts in place.
  Result<Opened, Drop> open(Instant now, PathId path, const Endpoint& from, Bytes datagram);
  // Pads and encrypts into `out`, which needs padded_size() + kDataOverheadBytes bytes. Returns the
  // size of the datagram for the caller to send.
  Result<std::size_t, SealError> seal(Instant now, PeerHandle peer, ConstBytes plaintext,
                                      Bytes out);

  // Reported by a thread that decrypted data itself and has already updated the pair's Activity.
  struct ReceiveReport {
    bool confirmed = false;     // KeyPair::take_first_received() was true
    std::optional<Route> from;  // source of an authenticated packet
  };
  void handle_receive_report(Instant now, ReceiverIndex index, const ReceiveReport& report);
  // Call within a second after another thread has updated the peer's Activity.
  void handle_activity(Instant now, PeerHandle peer);
  void handle_timeout(Instant now);

  // `out` must fit a staged packet: up to kStagedBytesMax + kDataOverheadBytes.
  std::optional<Transmit> poll_transmit(Instant now, Bytes out);
  std::optional<Event> poll_event();
  std::optional<Instant> next_timeout() const;

  std::optional<PeerHandle> find_peer(const crypto::SessionPublic& key) const;
  // Returns null if the peer is unknown or has no session. Valid until KeyPairRetired.
  KeyPair* current_key_pair(PeerHandle peer) const;
  // Persist these and restore them through Config and PeerConfig.
  const Timestamp& last_timestamp_sent() const { return timestamps_.last(); }
  std::optional<Timestamp> last_accepted_timestamp(PeerHandle peer) const;
  std::size_t peers() const { return peers_.size(); }
  std::size_t receiver_indices() const { return receivers_.size(); }

 private:
  struct Arrival {
    Instant now;
    Route from;
  };
  struct Outgoing {
    Route to;
    std::size_t size = 0;
    std::array<std::byte, kInitiationBytes> bytes{};  // the longest message without payload
  };

  // device_receive.cc
  Result<Opened, Drop> handle_initiation(const Arrival& arrival, Bytes bytes);
  Result<Opened, Drop> handle_unknown(const Arrival& arrival, OpenedInitiation opened,
                                      const Initiation& message);
  Result<Opened, Drop> handle_response(const Arrival& arrival, Bytes bytes);
  void handle_late_response(Peer& peer, Instant now, const Response& message);
  Result<Opened, Drop> handle_cookie_reply(const Arrival& arrival, Bytes bytes);
  Result<Opened, Drop> handle_data(const Arrival& arrival, Bytes bytes);
  std::optional<Drop> check_macs(const Arrival& arrival, ConstBytes message, ReceiverIndex sender,
                                 bool require_cookie);
  Result<KeyPair*, Drop> respond(Peer& peer, const Arrival& arrival, const OpenedInitiation& opened,
                                 const Timestamp& timestamp);
  void install_as_responder(Peer& peer, Instant now, std::unique_ptr<KeyPair> pair,
                            const Timestamp& timestamp);
  bool is_replay(Instant now, const Timestamp& timestamp, const Timestamp& highest) const;
  Result<Opened, Drop> consume_initiation(const Arrival& arrival, const Initiation& message);
  bool should_quarantine(const Peer& peer, const Arrival& arrival) const;
  void confirm(Peer& peer);
  void report_source(Peer& peer, const Route& from);

  void restart_attempt(Peer& peer, Instant now);

  // device_timers.cc
  void start_attempt(Peer& peer, Instant now);
  void send_initiation(Peer& peer, Instant now);
  void supersede_initiation(Peer& peer, Instant now);
  void retransmit_if_due(Peer& peer, Instant now);
  void abandon_attempt(Peer& peer, Instant now);
  void stop_attempt(Peer& peer);
  void send_keepalive(Peer& peer, Instant now);
  void maybe_rekey(Peer& peer, Instant now);
  void run_timers(Peer& peer, Instant now);
  void run_activity_timers(Peer& peer, Instant now);
  void wipe_keys(Peer& peer);
  void retire_old_keys(Peer& peer, Instant now);
  std::optional<Instant> persistent_deadline(const Peer& peer) const;
  std::optional<Instant> new_handshake_deadline(const Peer& peer) const;
  std::optional<Instant> passive_deadline(const Peer& peer) const;
  std::optional<Instant> next_deadline(const Peer& peer) const;
  void schedule(const Peer& peer);

  // device.cc
  Peer* find(PeerHandle handle) const;
  Peer* find(const crypto::SessionPublic& key) const;
  void unregister_key(const Peer& peer);
  std::size_t provisional() const { return unknown_.size() + provisional_peers_; }
  Result<PeerHandle, PeerError> insert_peer(Instant now, RemoteKeys keys, PeerConfig config);
  std::unique_ptr<KeyPair> make_pair(const Peer& peer, const TransportKeys& keys, Instant now,
                                     KeyPair::Init init);
  void publish_key_pair(const Peer& peer, KeyPair* pair);
  void retire(const Peer& peer, KeyPairs::Retired& retired);
  void flush_staged(Peer& peer);
  void stage(Peer& peer, ConstBytes plaintext);
  std::optional<Transmit> transmit_staged(Instant now, Bytes out);
  Outgoing* enqueue(const Route& to);
  void emit(Event event);
  Nanoseconds jitter() { return rng_.between({}, config_.rekey_jitter); }
  Wall wall_at(Instant now) const { return wall_ + (now - wall_set_at_); }

  const Config config_;
  LocalKeys local_;
  Rng rng_;
  Wall wall_;
  Instant wall_set_at_;
  TimestampSource timestamps_;
  CookieChecker checker_;
  RateLimiter limiter_;
  LoadDetector load_;
  UnknownInitiators unknown_;
  ReceiverTable receivers_;

  std::map<PeerHandle, std::unique_ptr<Peer>> peers_;
  Nanoseconds retry_backoff_{};
  mutable Peer* last_found_ = nullptr;                   // lookup cache
  std::map<crypto::SessionPublic, PeerHandle> handles_;  // maps initiations to peers
  std::uint32_t last_handle_ = 0;
  std::size_t provisional_peers_ = 0;  // peers with a running kProvisional timer
  // A lower bound on each peer's next deadline. Postponed deadlines are rescheduled lazily.
  DeadlineQueue<PeerHandle> deadlines_;

  std::deque<Outgoing> outgoing_;
  std::deque<PeerHandle> flushing_;  // peers whose staged packets can go out
  std::deque<Event> events_;
};
static_assert(TimedCore<Device>);

}  // namespace ginnel::wireguard

// Sans-I/O state machine for a session's HELLO exchange. HELLO is retransmitted until the peer
// confirms that it accepts the local certificate.
//
//   hello.start(now);  // once the session is established
//   if (hello.is_due(now)) send(hello.next_hello(now));
//   hello.accept(now, remote, key_pair_created, earlier);  // once the peer's chain is admitted
#pragma once
#include "base/retry.h"
#include "proto/wire/hello.h"

namespace ginnel::node {

// The epochs of past sessions with a peer. A replaced incarnation may return in a later session.
struct EpochHistory {
  // Whether the peer's incarnation with this epoch may hold KCP streams that we have discarded.
  bool may_be_replaced(std::uint64_t epoch) const {
    return epoch != peer_last && epoch <= peer_max;
  }

  std::uint64_t own_max = 0, peer_last = 0, peer_max = 0;
};

class HelloExchange {
 public:
  // How a HELLO's epoch relates to the known incarnation.
  enum class Epoch : std::uint8_t { kFirst, kSame, kNewer, kStale };

  explicit HelloExchange(std::uint64_t own_epoch) : own_epoch_(own_epoch) {}

  // Restarts the exchange. A HELLO is due immediately.
  void start(Instant now);
  void stop() {
    retry_.stop();
    deadline_.reset();
  }
  // Resends HELLO until the peer confirms a new local certificate.
  void announce(Instant now) {
    peer_accepted_us_ = false;
    sent_ = 0;
    retry_.start(now);
  }

  // Solicits a HELLO to learn the peer's incarnation, without resetting the exchange.
  void challenge(Instant now) {
    challenging_ = true;
    retry_.start(now);
  }

  // Call for a KCP frame whose epochs differ from the current ones. A reply does not show which
  // HELLO it answers, so it may have ended the announcement of an epoch that never arrived. Repeats
  // the exchange, unless the last HELLO is so recent that the frame was probably sent before it.
  void handle_epoch_mismatch(Instant now);

  // Sets the flag kMetered of the local HELLOs, and repeats the exchange if the peer has the old
  // value. Does nothing while a HELLO is unanswered, since the reply would not show which value has
  // arrived, so call it regularly.
  void set_metered(Instant now, bool is_metered);

  // Call before accept(). Every incarnation needs a new handshake, so they are ordered by the
  // creation time of the key pair that carried the HELLO, not by epoch.
  Epoch classify(std::uint64_t epoch, Instant key_pair_created) const;
  // Requires an admitted certificate and a HELLO that is not stale. If an older incarnation returns
  // (e.g. after a clone was connected), bumps own_epoch() so that both sides reset their KCP
  // streams.
  void accept(Instant now, const wire::Hello& remote, Instant key_pair_created,
              const EpochHistory& earlier = {});
  // Returns `earlier` with the epochs of this session added.
  EpochHistory extend(const EpochHistory& earlier) const;

  bool is_due(Instant now) const { return retry_.is_due(now); }
  // Returns true after several unanswered HELLOs, which may exceed the path MTU.
  bool is_unanswered() const { return retry_.is_running() && sent_ > 3; }
  // Returns true once if no HELLO arrived in time. The peer may have lost the keys, so the caller
  // should handshake again. The timeout doubles up to kTimeoutMax.
  bool poll_timed_out(Instant now);
  // Shortens the timeout after a transient rejection.
  void retry_soon(Instant now) {
    timeout_ = kRejectionRetry;
    deadline_ = now + kRejectionRetry;
  }
  // After a persistent rejection, stays silent until the next handshake, due after `delay`.
  void back_off(Instant now, Nanoseconds delay) {
    peer_accepted_us_ = false;
    retry_.stop();
    deadline_ = now + delay;
  }
  // Disables retransmission to a rejected peer.
  void send_once() {
    send_once_ = true;
    if (sent_ > 0) retry_.stop();
  }
  // Builds the next HELLO. The caller adds the certificate.
  wire::Hello next_hello(Instant now);

  // From the peer's last HELLO, or zero before the first. A peer that restarts may have been
  // upgraded or rolled back, so check a feature each time it is used.
  const wire::Negotiated& negotiated() const { return negotiated_; }
  void set_negotiated(const wire::Negotiated& negotiated) { negotiated_ = negotiated; }

  // False for a program's embedded node.
  bool peer_has_ip_stack() const { return peer_has_ip_stack_; }
  bool is_peer_metered() const { return is_peer_metered_; }
  bool we_accepted_peer() const { return we_accepted_peer_; }
  bool is_complete() const { return peer_accepted_us_ && we_accepted_peer_; }
  /// Whether a HELLO from the peer has ever been accepted. Not reset by start().
  bool was_ever_accepted() const { return peer_epoch_ != 0; }
  bool saw_other_incarnation() const { return saw_other_incarnation_; }
  std::uint64_t peer_epoch() const { return peer_epoch_; }
  std::uint64_t own_epoch() const { return own_epoch_; }
  std::optional<Instant> next_timeout() const;

 private:
  using Seconds = std::chrono::duration<int>;  // four bytes, since a hub has many sessions

  static constexpr Seconds kInitialTimeout = 3s;
  static constexpr Seconds kTimeoutMax = 48s;
  static constexpr Seconds kRejectionRetry = 2s;
  static constexpr Nanoseconds kMismatchGracePeriod = 1s;

  wire::Negotiated negotiated_;
  std::uint64_t own_epoch_;
  std::uint64_t peer_epoch_ = 0;  // 0 before the first HELLO
  std::uint64_t max_peer_epoch_ = 0;
  Instant accepted_at_, key_pair_created_;  // for the last accepted HELLO
  bool saw_other_incarnation_ = false;
  bool peer_has_ip_stack_ = true;
  bool is_metered_ = false;
  bool is_peer_metered_ = false;
  bool challenging_ = false;
  bool send_once_ = false;
  bool peer_accepted_us_ = false;
  bool we_accepted_peer_ = false;
  RetrySchedule retry_{{.initial_delay = 250ms, .max_delay = 1s}};
  Seconds timeout_ = kInitialTimeout;
  int sent_ = 0;                     // since start()
  std::optional<Instant> deadline_;  // for the peer's HELLO
};

}  // namespace ginnel::node

#include "node/core/session_state/hello_exchange.h"

#include <algorithm>

#include "base/timers.h"

namespace ginnel::node {

void HelloExchange::start(Instant now) {
  peer_accepted_us_ = false;
  we_accepted_peer_ = false;
  sent_ = 0;
  send_once_ = false;
  retry_.start(now);
  deadline_ = now + timeout_;
}

void HelloExchange::handle_epoch_mismatch(Instant now) {
  if (is_complete() && !challenging_ && now >= accepted_at_ + kMismatchGracePeriod) challenge(now);
}

void HelloExchange::set_metered(Instant now, bool is_metered) {
  if (is_metered == is_metered_ || (sent_ > 0 && (challenging_ || !is_complete()))) return;
  is_metered_ = is_metered;
  if (!is_complete()) return;
  sent_ = 0;
  challenge(now);
}

HelloExchange::Epoch HelloExchange::classify(std::uint64_t epoch, Instant key_pair_created) const {
  if (peer_epoch_ == 0) return Epoch::kFirst;
  if (epoch == peer_epoch_) return Epoch::kSame;
  // Within one key pair the epoch only increases (see accept()), so a lower one was reordered.
  const bool is_reordered = key_pair_created == key_pair_created_ && epoch < peer_epoch_;
  return key_pair_created < key_pair_created_ || is_reordered ? Epoch::kStale : Epoch::kNewer;
}

void HelloExchange::accept(Instant now, const wire::Hello& remote, Instant key_pair_created,
                           const EpochHistory& earlier) {
  const EpochHistory history = extend(earlier);
  // A key pair belongs to one incarnation, so a change within it is the peer's own bump. Answering
  // that with another one could go on forever.
  const bool is_same_incarnation = was_ever_accepted() && key_pair_created == key_pair_created_;
  const bool is_old_incarnation = !is_same_incarnation && history.may_be_replaced(remote.epoch);
  if (is_old_incarnation) own_epoch_ = std::max(own_epoch_, history.own_max) + 1;
  saw_other_incarnation_ |= was_ever_accepted() && peer_epoch_ != remote.epoch;
  accepted_at_ = now;
  key_pair_created_ = key_pair_created;
  challenging_ = false;
  send_once_ = false;
  peer_epoch_ = remote.epoch;
  max_peer_epoch_ = std::max(max_peer_epoch_, remote.epoch);
  peer_has_ip_stack_ = (remote.features & wire::kNoIpStack) == 0;
  is_peer_metered_ = (remote.features & wire::kMetered) != 0;
  we_accepted_peer_ = true;
  deadline_.reset();
  timeout_ = kInitialTimeout;
  if (remote.certificate_accepted) peer_accepted_us_ = true;
  if (remote.reply_requested || !remote.certificate_accepted) {
    retry_.start(now);
  } else {
    retry_.stop();
  }
  if (is_old_incarnation) challenge(now);
}

EpochHistory HelloExchange::extend(const EpochHistory& earlier) const {
  if (!was_ever_accepted()) return earlier;
  return {.own_max = std::max(earlier.own_max, own_epoch_),
          .peer_last = peer_epoch_,
          .peer_max = std::max(earlier.peer_max, max_peer_epoch_)};
}

wire::Hello HelloExchange::next_hello(Instant now) {
  retry_.poll_due(now);
  ++sent_;
  // Replies are not retransmitted; the peer retries its request.
  if ((peer_accepted_us_ && !challenging_) || send_once_) retry_.stop();
  wire::Hello hello;
  hello.certificate_accepted = we_accepted_peer_;
  hello.reply_requested = !peer_accepted_us_ || challenging_;
  hello.epoch = own_epoch_;
  if (is_metered_) hello.features |= wire::kMetered;
  return hello;
}

bool HelloExchange::poll_timed_out(Instant now) {
  if (!deadline_ || *deadline_ > now) return false;
  deadline_.reset();
  timeout_ = std::min(timeout_ * 2, kTimeoutMax);
  return true;
}

std::optional<Instant> HelloExchange::next_timeout() const {
  return earlier(retry_.next(), deadline_);
}

}  // namespace ginnel::node

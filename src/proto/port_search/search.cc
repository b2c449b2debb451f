#include "proto/port_search/search.h"

#include <algorithm>
#include <utility>

#include "base/reader.h"
#include "base/writer.h"
#include "proto/stun/request.h"

namespace ginnel::port_search {
namespace {

using Stage = wire::PortSearch::Stage;

constexpr std::size_t kSymmetricSamples = 3;
constexpr Nanoseconds kRepeatInterval = 300ms;
// How long the opener waits after its last probe, or repeats its selection.
constexpr Nanoseconds kLinger = 2s;
constexpr std::uint8_t kPrimerTtl = 2;
constexpr std::uint32_t kBurstsPerSecond = 50;
constexpr std::size_t kNumberOffset = 12;  // in a transaction, after the magic cookie and the id

std::array<std::uint8_t, 16> transaction_of(std::uint64_t id, std::size_t number) {
  std::array<std::uint8_t, 12> bytes{};
  Writer(std::as_writable_bytes(std::span(bytes)))
      .u64le(id)
      .u16le(static_cast<std::uint16_t>(number));
  return stun::make_transaction(bytes);
}

}  // namespace

Search::Search(Instant now, const Options& options, Rng rng)
    : options_(options),
      rng_(std::move(rng)),
      nonce_(rng_.u64() | 1),
      sample_id_(rng_.u64()),
      samples_(options.is_symmetric ? kSymmetricSamples : 1),
      own_{.id = options.id},
      next_burst_(now),
      next_repeat_(now),
      deadline_(now + kSetupTimeout) {}

void Search::handle_frame(Instant now, const wire::PortSearch& frame) {
  if (frame.id != options_.id || state_ >= State::kSelected) return;
  if (frame.stage == Stage::kBusy || frame.stage == Stage::kAbort) {
    // A busy peer is retried without a backoff. One that has already taken part cannot claim to be
    // busy, or it could have us probe again and again.
    was_peer_busy_ = frame.stage == Stage::kBusy && !remote_;
    return enter(now, State::kDone);
  }
  if (frame.stage == Stage::kSelected) {
    if (is_opener() || state_ < State::kProbing || frame.flow >= flows_.size()) return;
    result_ = flows_[frame.flow];
    return enter(now, State::kDone);
  }
  if (!remote_) {
    remote_ = frame.pattern;
    next_repeat_ = now;
  }
  is_verified_ = is_verified_ || frame.proof == nonce_;
  has_peer_sent_ = has_peer_sent_ || frame.stage == Stage::kSent;
  advance(now);
}

void Search::handle_challenge(Instant now, std::uint64_t nonce) {
  if (std::exchange(own_.proof, nonce) == 0) next_repeat_ = now;
}

void Search::handle_datagram(Instant now, const Flow& flow, ConstBytes bytes) {
  const auto message = stun::Message::parse(bytes);
  if (!message) return;
  if (state_ == State::kSampling) {
    const auto mapped = stun::mapped_address(*message, transaction_of(sample_id_, flow.socket));
    if (mapped && flow.remote == options_.stun_server && flow.socket < samples_.size())
      handle_sample(now, flow.socket, *mapped);
    return;
  }
  const std::uint16_t number =
      Reader(std::as_bytes(std::span(message->transaction)).subspan(kNumberOffset)).u16le();
  if (message->transaction == transaction_of(options_.id, number)) handle_probe(now, flow, number);
}

void Search::handle_sample(Instant now, std::size_t socket, const Endpoint& mapped) {
  using enum wire::PortPattern::Allocation;
  samples_[socket] = mapped;
  if (mapped.address.is_private() && options_.public_address.is_v4())
    samples_[socket].address = options_.public_address;
  if (std::ranges::count(samples_, 0, &Endpoint::port) > 0) return;
  own_.pattern = {options_.is_symmetric ? kRandom : kFixed, 0, samples_.back()};
  if (options_.is_symmetric && options_.predict) own_.pattern = infer_pattern(samples_);
  // If both NATs are symmetric, the ports can only meet if both are predictable.
  if (options_.is_peer_symmetric && own_.pattern.allocation == kRandom) return abort();
  enter(now, State::kVerifying);
  advance(now);
}

void Search::handle_probe(Instant now, const Flow& flow, std::uint16_t number) {
  if (state_ < State::kProbing || state_ >= State::kSelected) return;
  if (flow.remote.address != remote_->latest.address) return;
  if (is_opener()) {
    result_ = flow;
    own_.flow = number;
    deadline_ = now + kLinger;
    enter(now, State::kSelected);
  } else if (responses_ < kResponsesMax) {
    // The opener's repeated probe has come through a hole that our scan left. Answering on that
    // flow lets the opener select it.
    ++responses_;
    queue_.push_front(flows_.size());
    flows_.push_back(flow);
  }
}

void Search::advance(Instant now) {
  // The scanner waits until the opener has sent its probes. Before that, the opener's NAT has no
  // mappings to find.
  if (state_ == State::kVerifying && is_verified_ && (is_opener() || has_peer_sent_)) {
    flows_ = plan_flows({options_.side, own_.pattern, *remote_, options_.sockets_max}, rng_);
    if (flows_.empty()) return abort();
    deadline_ = now + kProbingTimeout;
    enter(now, State::kProbing);
    queue_flows();
  }
  if (state_ == State::kProbing && queue_.empty()) enter(now, State::kWaiting);
  if (state_ == State::kWaiting && is_opener() && has_peer_sent_) {
    enter(now, State::kRepeating);
    queue_flows();
  }
  if (state_ == State::kRepeating && queue_.empty()) deadline_ = std::min(deadline_, now + kLinger);
}

void Search::enter(Instant now, State state) {
  state_ = state;
  queue_.clear();
  next_repeat_ = now;
}

void Search::queue_flows() {
  for (std::size_t i = 0; i < flows_.size(); ++i) queue_.push_back(i);
}

void Search::handle_timeout(Instant now) {
  if (now >= deadline_) return abort();
  if (state_ != State::kSampling || now < next_repeat_) return;
  next_repeat_ = now + kRepeatInterval;
  queue_.clear();
  for (std::size_t i = 0; i < samples_.size(); ++i) {
    if (samples_[i].port == 0) queue_.push_back(i);
  }
}

void Search::abort() {
  if (is_done()) return;
  const bool is_announced = remote_ || state_ != State::kSampling;
  is_abort_due_ = is_announced && state_ != State::kSelected;
  enter(next_repeat_, State::kDone);
}

std::optional<Datagram> Search::poll_datagram(Instant now) {
  if (queue_.empty() || now < next_burst_) return std::nullopt;
  const std::uint32_t rate = std::clamp(options_.probes_per_second, 1u, kProbesPerSecondMax);
  const std::uint32_t burst = std::max(rate / kBurstsPerSecond, 1u);
  // A late timer earns no credit, and neither does the rest of an incomplete burst.
  if (++burst_sent_ == burst || queue_.size() == 1) {
    burst_sent_ = 0;
    next_burst_ = now + Nanoseconds(1s) / std::min(rate, kBurstsPerSecond);
  }
  Datagram out = make_datagram(queue_.front());
  queue_.pop_front();
  advance(now);
  return out;
}

Datagram Search::make_datagram(std::size_t number) const {
  if (state_ == State::kSampling) {
    Datagram out{{number, options_.stun_server}, 0, ByteVector(stun::kRequestBytes)};
    stun::write_request({.transaction = transaction_of(sample_id_, number)}, out.bytes);
    return out;
  }
  Datagram out{flows_[number], 0, ByteVector(stun::kHeaderBytes)};
  if (is_opener() && state_ == State::kProbing) out.ttl = kPrimerTtl;
  stun::Message{.transaction = transaction_of(options_.id, number)}.write(out.bytes);
  return out;
}

std::optional<wire::PortSearch> Search::poll_frame(Instant now) {
  const bool is_due = is_done() ? std::exchange(is_abort_due_, false)
                                : state_ != State::kSampling && now >= next_repeat_;
  if (!is_due) return std::nullopt;
  next_repeat_ = now + kRepeatInterval;
  own_.stage = stage();
  return own_;
}

Stage Search::stage() const {
  if (state_ <= State::kProbing) return is_opener() ? Stage::kOffer : Stage::kAnswer;
  if (state_ <= State::kRepeating) return Stage::kSent;
  return is_done() ? Stage::kAbort : Stage::kSelected;
}

std::optional<Flow> Search::poll_result() { return std::exchange(result_, std::nullopt); }

Instant Search::next_timeout() const {
  return std::min({deadline_, next_repeat_, queue_.empty() ? deadline_ : next_burst_});
}

std::optional<wire::AddressCheck> Search::address_check() const {
  if (!remote_ || is_verified_ || is_done()) return std::nullopt;
  return wire::AddressCheck{options_.peer, remote_->latest.address, nonce_};
}

}  // namespace ginnel::port_search

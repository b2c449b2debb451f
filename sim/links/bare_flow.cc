#include "sim/links/bare_flow.h"

#include <algorithm>

#include "node/messaging/channels/path_window.h"

namespace ginnel::sim::links {
namespace {

constexpr std::size_t kBareHeaderBytes = 66;
constexpr Nanoseconds kBareTimeout = 2s;

class BbrFlow : public BareFlow {
 public:
  BbrFlow(Agenda& agenda, Wire& there, Wire& back, std::uint64_t seed)
      : BareFlow(agenda, there, back), rng_(Rng::from_seed(seed)) {}

 private:
  enum class Phase : std::uint8_t { kStartup, kDrain, kProbeRate, kProbeTrip };
  static constexpr double kHighGain = 2.885;
  static constexpr double kWindowMin = 4 * kDataBytes;

  double rate() const { return *std::ranges::max_element(rates_); }
  double product() const { return rate() * seconds(shortest_); }
  double gain() const {
    if (phase_ == Phase::kStartup) return kHighGain;
    if (phase_ == Phase::kDrain) return 1 / kHighGain;
    return step_ == 0 ? 1.25 : step_ == 1 ? 0.75 : 1;
  }
  double window() const {
    if (phase_ == Phase::kProbeTrip) return kWindowMin;
    return product() * (phase_ == Phase::kProbeRate ? 2 : kHighGain) + 2 * kWindowMin;
  }

  std::optional<Instant> admit(Instant now) override {
    if (static_cast<double>(in_flight()) >= window()) return std::nullopt;
    if (free_at_ > now) return free_at_;
    const double pace = std::max(rate(), 1e5) * gain() * 0.99;
    free_at_ = now + Nanoseconds(static_cast<std::int64_t>(kDataBytes * 1e9 / pace));
    return now;
  }

  void answered(Instant now, const Packet& packet) override {
    if (packet.delivered >= round_ends_) start_round();
    const auto bytes = static_cast<double>(received_bytes() - packet.delivered);
    rates_[round_] = std::max(rates_[round_], bytes / seconds(now - packet.delivered_at));
    const bool is_old = now - shortest_at_ > 10s;
    if (is_old || now - packet.sent < shortest_) shortest_ = now - packet.sent, shortest_at_ = now;
    if (is_old && phase_ == Phase::kProbeRate) phase_ = Phase::kProbeTrip, since_ = now;
    steer(now, static_cast<double>(in_flight()));
  }

  void start_round() {
    round_ends_ = received_bytes();
    if (rate() >= full_rate_ * 1.25) full_rate_ = rate(), full_rounds_ = 0;
    if (++full_rounds_ > 3 && phase_ == Phase::kStartup) phase_ = Phase::kDrain;
    if (phase_ == Phase::kProbeTrip) return;
    round_ = (round_ + 1) % rates_.size();
    rates_[round_] = 0;
  }

  void steer(Instant now, double under_way) {
    if (phase_ == Phase::kProbeTrip && under_way > kWindowMin) since_ = now;
    if ((phase_ == Phase::kDrain && under_way <= product() + kWindowMin) ||
        (phase_ == Phase::kProbeTrip && now - since_ > 200ms)) {
      phase_ = Phase::kProbeRate;
      step_ = 2 + rng_.below(6);
      since_ = shortest_at_ = now;
    }
    const bool is_over = now - since_ > shortest_ || (step_ == 1 && under_way <= product());
    if (phase_ == Phase::kProbeRate && is_over) step_ = (step_ + 1) % 8, since_ = now;
  }

  Rng rng_;
  Phase phase_ = Phase::kStartup;
  std::uint64_t step_ = 0;  // of the gain cycle
  Instant since_{};
  Instant free_at_{};
  std::array<double, 10> rates_{};
  std::size_t round_ = 0;
  std::uint64_t round_ends_ = 0;
  double full_rate_ = 0;
  int full_rounds_ = 0;
  Nanoseconds shortest_ = 10s;
  Instant shortest_at_{};
};

class LaneFlow : public BareFlow {
 public:
  using BareFlow::BareFlow;

 private:
  std::optional<Instant> admit(Instant now) override {
    window_.handle_timeout(now);
    if (!window_.admits(now, in_flight(), node::PathWindow::Urgency::kBulk)) {
      window_.held_back(now);
      return window_.next_timeout();
    }
    window_.sent(now, in_flight(), kDataBytes + node::PathWindow::kHeaderBytes);
    return now;
  }
  void answered(Instant now, const Packet& packet) override {
    window_.acknowledged(now, kDataBytes, (now - packet.sent) / 1ms * 1ms);
  }

  node::PathWindow window_;
};

}  // namespace

void BareFlow::send() {
  const Instant now = agenda_.now();
  for (; !packets_.empty() && now - packets_.front().sent >= kBareTimeout; ++first_)
    packets_.pop_front();
  if (packets_.empty()) delivered_at_ = now;
  std::optional<Instant> next;
  while ((next = admit(now)) == now) {
    there_.send(kDataBytes + kBareHeaderBytes, [this, number = first_ + packets_.size()] {
      // A later answer says all that a lost one said, so none is lost here.
      agenda_.at(agenda_.now() + back_.link.config().delay, [this, number] { answer(number); });
    });
    packets_.push_back({now, delivered_, delivered_at_});
  }
  alarm_.set(next.value_or(now + kBareTimeout));
}

void BareFlow::answer(std::uint64_t number) {
  if (number < first_) return;
  const Packet packet = packets_[number - first_];
  for (; first_ <= number; ++first_) packets_.pop_front();
  delivered_ += kDataBytes;
  delivered_at_ = agenda_.now();
  answered(agenda_.now(), packet);
  send();
}

std::unique_ptr<BareFlow> make_bbr_flow(Agenda& agenda, Wire& there, Wire& back,
                                        std::uint64_t seed) {
  return std::make_unique<BbrFlow>(agenda, there, back, seed);
}

std::unique_ptr<BareFlow> make_lane_flow(Agenda& agenda, Wire& there, Wire& back) {
  return std::make_unique<LaneFlow>(agenda, there, back);
}

}  // namespace ginnel::sim::links

#include "proto/pace/pace.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace ginnel::pace {
namespace {

constexpr Nanoseconds kGroup = 1ms;
// A queue that is full takes the first packet of a group, and drops the others.
constexpr Nanoseconds kGroupInCrowd = 200us;
// A driver that wakes late catches up with so much.
constexpr Nanoseconds kCatchUp = 12ms;
// Urgent packets go before their time, and make others wait for at most so long.
constexpr Nanoseconds kDebtMax = 200ms;
// Of urgent packets, beyond the window.
constexpr std::size_t kUrgentBytes = 16 * 1024;
// A probe waits a round trip, as much as it varies, and for the receipt that is held back.
constexpr Nanoseconds kProbeSlack = 8ms;
// With a full window only a probe can correct a round trip that is far too long.
constexpr Nanoseconds kProbeAfterMax = 2s;
// While nothing is heard the probes become fewer, but not so few that a link would be back
// unnoticed.
constexpr Nanoseconds kProbeGapMax = 200ms;
constexpr int kProbesOfCut = 2;       // so many without an answer: the path is cut
constexpr int kProbesOfSleep = 5;     // or the other host sleeps
constexpr int kProbesFrequent = 150;  // some 30 s, as long as messages wait by default
constexpr Nanoseconds kProbeGapLong = 1s;
// A timeout that is handled so late says that the host was asleep.
constexpr Nanoseconds kSlept = 500ms;
constexpr Nanoseconds kSteadyAfter = 150ms;
constexpr Nanoseconds kSteadyWaitMax = 2s;
constexpr double kLossMemory = 1000;  // packets
constexpr double kBurstMemory = 50;   // lost ones
constexpr double kBurstMax = 16;

}  // namespace

std::optional<Instant> Pace::next_send(Instant now) const {
  if (flight_.is_full() || flight_.bytes() >= control_.window()) return std::nullopt;
  return std::max(now, next_group_);
}

bool Pace::may_send_urgent() const {
  // A window that has just shrunk holds up bulk, not them.
  const std::size_t window = std::max(control_.window(), filled_);
  return !flight_.is_full() && flight_.bytes() < window + kUrgentBytes;
}

void Pace::sent(Instant now, Number number, std::size_t bytes, bool is_app_limited) {
  GINNEL_ASSERT(number == flight_.next());
  notice_sleep(now);
  if (flight_.bytes() < control_.window()) filled_ = flight_.bytes(), filled_at_ = now;
  flight_.add(now, bytes, is_app_limited, control_.losses().mark(is_steady(now, is_app_limited)));
  wants_probe_ = false;
  probe_at_ = now + probe_after();

  const auto takes = Nanoseconds(
      static_cast<std::int64_t>(static_cast<double>(bytes) * 1e9 / control_.pacing_rate()));
  free_at_ = std::clamp(free_at_, now - kCatchUp, now + kDebtMax) + takes;
  const Nanoseconds group = control_.is_crowded() ? kGroupInCrowd : kGroup;
  if (free_at_ > now) next_group_ = free_at_ + (takes * 2 > group ? Nanoseconds(0) : group);
}

// The first packets after a pause meet a path that has rested, and lose less than their rate would.
// They count for LossCause only if there are no others.
bool Pace::is_steady(Instant now, bool is_app_limited) {
  if (is_app_limited || now - flight_.last_sent() > kSteadyAfter) paused_at_ = now;
  if (now - paused_at_ >= kSteadyAfter) steady_at_ = now;
  const bool has_no_others = now - steady_at_ > kSteadyWaitMax && !has_fixed_rate_;
  return control_.is_steady() && (steady_at_ == now || has_no_others);
}

Nanoseconds Pace::probe_after() const {
  const RoundTrip& trip = flight_.round_trip();
  const Nanoseconds once =
      std::min(trip.usual() + std::max(4 * trip.variation(), trip.usual() / 8) + kProbeSlack,
               kProbeAfterMax);
  if (probes_ == 0) return once;
  if (probes_ > kProbesFrequent) return std::max(once, kProbeGapLong);
  return std::min(once * (std::int64_t{1} << std::min(probes_, 10)), std::max(once, kProbeGapMax));
}

Result<void, Drop> Pace::handle_receipt(Instant now, ConstBytes body) {
  const auto receipt = Receipt::parse(body);
  if (!receipt) return Fail(receipt.error());
  if (!flight_.has_sent(*receipt)) return Fail(Drop::kNeverSent);
  notice_sleep(now);
  // A host that wakes answers what has waited in its socket. If the next packets take as long, it
  // is the path.
  if (probes_ >= kProbesOfSleep && !std::exchange(doubts_trips_, true)) flight_.forget_times();
  const std::uint64_t before = flight_.delivered();
  const Sample sample = flight_.acknowledge(now, *receipt);
  if (sample.round_trip) doubts_trips_ = false;
  notes_.clear();
  for (std::size_t i = 0; i < receipt->notes_used; ++i) notes_.push_back(receipt->notes[i]);
  flight_.detect_losses(now);
  const bool was_cut = probes_ >= kProbesOfCut;
  if (flight_.delivered() != before) {
    probes_ = 0;
    wants_probe_ = false;
    probe_at_ = now + probe_after();
  }
  if (was_cut) (void)flight_.news();  // what a cut path has lost says nothing about it
  if (now - filled_at_ > 2 * usual_trip()) filled_ = 0;
  settle(now);
  control_.handle(now, sample, flight_.bytes(), flight_.delivered());
  if (const Nanoseconds gap = control_.take_gap(); gap > 0ns)
    next_group_ = free_at_ = std::max(free_at_, now) + gap;
  return {};
}

void Pace::Loss::note(bool is_lost, double memory) {
  packets = std::min(packets + 1, memory);
  share += ((is_lost ? 1.0 : 0.0) - share) / packets;
}

// Who tells us of losses cannot know whether a full queue caused them. If we have seen enough of
// this link, we go by that, and learn fast.
void Pace::assume_loss(double loss) {
  loss_.share = loss;
  if (link_loss_.packets < kLossMemory) link_loss_.share = loss;
  link_loss_.packets = Loss().packets;
}

// Counts the new outcomes.
void Pace::settle(Instant now) {
  // The last packets of a train are missed only when the next one arrives, and its queue is gone.
  if (control_.has_queue() || control_.is_flooded(now)) drops_until_ = now + usual_trip() * 3 / 2;
  for (const Outcome& outcome : flight_.news()) {
    const bool follows_lost = outcome.number == last_lost_ + 1;
    control_.losses().note(outcome.mark, outcome.is_lost, follows_lost);
    if (outcome.is_lost) last_lost_ = outcome.number;
    loss_.note(outcome.is_lost, kLossMemory);
    if (now < drops_until_) continue;
    link_loss_.note(outcome.is_lost, kLossMemory);
    if (outcome.is_lost) in_a_row_.note(follows_lost, kBurstMemory);
  }
  if (flight_.bytes() == 0) probe_at_.reset();
}

std::optional<std::uint32_t> Pace::poll_note() {
  if (notes_.empty()) return std::nullopt;
  const std::uint32_t note = notes_.back();
  notes_.pop_back();
  return note;
}

void Pace::restart(Instant now) {
  flight_.abandon();
  (void)flight_.news();
  control_.restart(now);
  free_at_ = next_group_ = now;
  probes_ = 0;
  probe_at_.reset();
  wants_probe_ = false;
}

void Pace::notice_sleep(Instant now) {
  const auto due = next_timeout();
  if (!due || now - *due < kSlept) return;
  flight_.forget_times();
  probes_ = 0;
  probe_at_ = now;
}

std::optional<Instant> Pace::next_timeout() const {
  const auto loss = flight_.next_loss();
  if (!probe_at_ || wants_probe_) return loss;
  return loss ? std::min(*loss, *probe_at_) : *probe_at_;
}

void Pace::handle_timeout(Instant now) {
  notice_sleep(now);
  flight_.detect_losses(now);
  settle(now);
  if (!probe_at_ || *probe_at_ > now || wants_probe_) return;
  // Nobody has answered so many packets: whoever is there answers no more.
  if (flight_.is_full()) return restart(now);
  wants_probe_ = true;
  ++probes_;
}

Figures Pace::figures() const {
  return {
      .rate = control_.rate(),
      .shortest_trip = flight_.round_trip().is_known() ? control_.shortest_trip() : Nanoseconds(0),
      .usual_trip = flight_.round_trip().is_known() ? flight_.round_trip().usual() : Nanoseconds(0),
      .loss = loss_.share,
      .link_loss = link_loss_.share,
      .burst = 1 / std::max(1 - in_a_row_.share, 1 / kBurstMax),
      .packets_sent = flight_.sent(),
      .packets_lost = flight_.packets_lost() - flight_.packets_late(),
      .bytes_in_flight = flight_.bytes(),
      .has_pauses = control_.has_pauses(),
      .full_at = steady_at_};
}

}  // namespace ginnel::pace

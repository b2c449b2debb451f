#include "proto/path/wire.h"

#include "base/reader.h"

namespace ginnel::path {
namespace {

constexpr std::uint8_t kPrimed = 1;
constexpr std::uint8_t kReply = 2;
constexpr std::uint8_t kNoPunch = 4;
constexpr std::uint8_t kNoSearch = 8;
constexpr std::uint8_t kNominate = 1;
constexpr std::array<std::uint8_t, 12> kMeasurePadding{};
constexpr std::array<std::uint8_t, TrialFrame::kFillerBytes - 20> kFillerPadding{};

Endpoint read_endpoint(Reader& r) {
  Endpoint out;
  out.address.bytes = r.array<16>();
  out.port = r.u16be();
  return out;
}
void write_endpoint(Writer& w, const Endpoint& endpoint) {
  w.array(endpoint.address.bytes).u16be(endpoint.port);
}

}  // namespace

Result<CallMeMaybe, Drop> CallMeMaybe::parse(ConstBytes body) {
  Reader r(body);
  CallMeMaybe m;
  m.transaction = r.u64le();
  const std::uint8_t flags = r.u8();
  const std::uint8_t mapping = r.u8();
  const std::uint8_t filtering = r.u8();
  const std::size_t count = r.u8();
  if (!r.ok()) return Fail(Drop::kTooShort);
  if ((flags & ~(kPrimed | kReply | kNoPunch | kNoSearch)) != 0) return Fail(Drop::kBadField);
  if (mapping > stun::kMappingLast || filtering > stun::kFilteringLast)
    return Fail(Drop::kBadField);
  if (count > kCandidatesMax) return Fail(Drop::kTooMany);
  m.primed = (flags & kPrimed) != 0;
  m.reply = (flags & kReply) != 0;
  m.punch_disabled = (flags & kNoPunch) != 0;
  m.search_disabled = (flags & kNoSearch) != 0;
  m.nat = {static_cast<stun::Mapping>(mapping), static_cast<stun::Filtering>(filtering)};
  m.candidates.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint8_t kind = r.u8();
    const Endpoint endpoint = read_endpoint(r);
    if (!r.ok()) return Fail(Drop::kTooShort);
    if (kind > kCandidateKindLast) return Fail(Drop::kBadField);
    m.candidates.push_back({static_cast<CandidateKind>(kind), endpoint});
  }
  if (!r.finished()) return Fail(Drop::kTrailing);
  return m;
}

std::size_t CallMeMaybe::write(Bytes out) const {
  if (candidates.size() > kCandidatesMax) return 0;
  Writer w(out);
  w.u64le(transaction);
  w.u8(static_cast<std::uint8_t>((primed ? kPrimed : 0) | (reply ? kReply : 0) |
                                 (punch_disabled ? kNoPunch : 0) |
                                 (search_disabled ? kNoSearch : 0)));
  w.u8(static_cast<std::uint8_t>(nat.mapping)).u8(static_cast<std::uint8_t>(nat.filtering));
  w.u8(static_cast<std::uint8_t>(candidates.size()));
  for (const Candidate& candidate : candidates) {
    w.u8(static_cast<std::uint8_t>(candidate.kind));
    write_endpoint(w, candidate.endpoint);
  }
  return w.ok() ? w.size() : 0;
}

Result<Probe, Drop> Probe::parse(ConstBytes body) {
  Reader r(body);
  Probe m;
  m.transaction = r.u64le();
  m.sequence = r.u32le();
  const std::uint8_t flags = r.u8();
  if (!r.ok()) return Fail(Drop::kTooShort);
  if ((flags & ~kNominate) != 0) return Fail(Drop::kBadField);
  m.nominate = (flags & kNominate) != 0;
  m.padding = r.remaining();
  const auto is_zero = [](std::byte b) { return b == std::byte{0}; };
  if (!std::ranges::all_of(r.rest(), is_zero)) return Fail(Drop::kBadField);
  return m;
}

std::size_t Probe::write(Bytes out) const {
  Writer w(out);
  w.u64le(transaction).u32le(sequence).u8(nominate ? kNominate : 0).zeros(padding);
  return w.ok() ? w.size() : 0;
}

Result<ProbeResponse, Drop> ProbeResponse::parse(ConstBytes body) {
  Reader r(body);
  ProbeResponse m;
  m.transaction = r.u64le();
  m.sequence = r.u32le();
  m.observed = read_endpoint(r);
  m.received_bytes = r.u16le();
  if (!r.ok()) return Fail(Drop::kTooShort);
  if (!r.finished()) return Fail(Drop::kTrailing);
  return m;
}

std::size_t ProbeResponse::write(Bytes out) const {
  Writer w(out);
  w.u64le(transaction).u32le(sequence);
  write_endpoint(w, observed);
  w.u16le(received_bytes);
  return w.ok() ? w.size() : 0;
}

Result<Measure, Drop> Measure::parse(ConstBytes body) {
  Reader r(body);
  Measure m;
  m.sequence = r.u32le();
  m.detour = static_cast<Detour>(r.u8());
  const std::uint8_t flag = r.u8();
  m.carries_less = flag != 0;
  m.rtt_us = r.u32le();
  m.loss = r.u16le();
  m.explanation = {static_cast<Verdict>(r.u8()), static_cast<Verdict>(r.u8())};
  const auto padding = r.array<kMeasurePadding.size()>();
  if (!r.ok()) return Fail(Drop::kTooShort);
  if (!r.finished()) return Fail(Drop::kTrailing);
  if (m.detour > Detour::kOtherPath || flag > 1 || padding != kMeasurePadding ||
      is_move(m.explanation.verdict) || m.explanation.last_change > Verdict::kFailover)
    return Fail(Drop::kBadField);
  return m;
}

std::size_t Measure::write(Bytes out) const {
  Writer w(out);
  w.u32le(sequence).u8(static_cast<std::uint8_t>(detour)).u8(carries_less ? 1 : 0);
  w.u32le(rtt_us).u16le(loss).u8(static_cast<std::uint8_t>(explanation.verdict));
  w.u8(static_cast<std::uint8_t>(explanation.last_change)).array(kMeasurePadding);
  return w.ok() ? w.size() : 0;
}

Result<MeasureAck, Drop> MeasureAck::parse(ConstBytes body) {
  Reader r(body);
  MeasureAck m;
  m.sequence = r.u32le();
  m.preference = static_cast<Preference>(r.u8());
  const std::uint8_t flag = r.u8();
  m.traffic.is_saturated = flag != 0;
  m.traffic.sent_bytes = r.u64le();
  m.traffic.received_bytes = r.u64le();
  m.traffic.min_rtt_us = r.u32le();
  if (!r.ok()) return Fail(Drop::kTooShort);
  if (!r.finished()) return Fail(Drop::kTrailing);
  if (m.preference > Preference::kDirect || flag > 1) return Fail(Drop::kBadField);
  return m;
}

std::size_t MeasureAck::write(Bytes out) const {
  Writer w(out);
  w.u32le(sequence).u8(static_cast<std::uint8_t>(preference));
  w.u8(traffic.is_saturated);
  w.u64le(traffic.sent_bytes).u64le(traffic.received_bytes).u32le(traffic.min_rtt_us);
  return w.ok() ? w.size() : 0;
}

Result<TrialFrame, Drop> TrialFrame::parse(ConstBytes body) {
  Reader r(body);
  TrialFrame m;
  m.id = r.u32le();
  m.step = static_cast<Step>(r.u8());
  m.plan.rate = r.u32le();
  m.plan.goal = static_cast<TrialPlan::Goal>(r.u8());
  const auto [is_sender, is_fresh_port] = r.array<2>();
  m.plan.is_sender = is_sender != 0;
  m.plan.is_fresh_port = is_fresh_port != 0;
  m.train = r.u8();
  m.value = r.u32le();
  const bool is_padded =
      m.step != Step::kFiller || r.array<kFillerPadding.size()>() == kFillerPadding;
  if (!r.ok()) return Fail(Drop::kTooShort);
  if (!r.finished()) return Fail(Drop::kTrailing);
  if (m.step > Step::kKept || is_sender > 1 || is_fresh_port > 1 || !is_padded)
    return Fail(Drop::kBadField);
  if (m.plan.rate < TrialPlan::kRateMin || m.plan.rate > TrialPlan::kRateMax ||
      m.plan.goal > TrialPlan::Goal::kCompare)
    return Fail(Drop::kBadField);
  return m;
}

std::size_t TrialFrame::write(Bytes out) const {
  Writer w(out);
  w.u32le(id)
      .u8(static_cast<std::uint8_t>(step))
      .u32le(plan.rate)
      .u8(static_cast<std::uint8_t>(plan.goal));
  w.u8(plan.is_sender).u8(plan.is_fresh_port).u8(train).u32le(value);
  if (step == Step::kFiller) w.array(kFillerPadding);
  return w.ok() ? w.size() : 0;
}

}  // namespace ginnel::path

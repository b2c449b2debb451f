#include "proto/path/wire.h"

#include <gtest/gtest.h>

#include "base/testing/vectors.h"

namespace ginnel::path {
namespace {

CallMeMaybe call() {
  CallMeMaybe m{.transaction = 0x0102030405060708, .primed = true, .reply = false};
  m.nat = {stun::Mapping::kEim, stun::Filtering::kApdf};
  m.candidates = {{CandidateKind::kHost, *Endpoint::parse("192.168.1.2:7700")},
                  {CandidateKind::kPublic, *Endpoint::parse("[2001:db8::1]:7701")}};
  return m;
}
Probe probe() {
  return {.transaction = 0x0102030405060708, .sequence = 9, .nominate = true, .padding = 3};
}
ProbeResponse response() {
  return {.transaction = 0x0102030405060708,
          .sequence = 9,
          .observed = *Endpoint::parse("198.51.100.7:4164"),
          .received_bytes = 80};
}

template <class Body>
ByteVector body_bytes(const Body& body) {
  ByteVector out(2000);
  out.resize(wire::write(body, out));
  return out;
}

template <class Body>
std::string frame_hex(const Body& body) {
  ByteVector out(2000);
  out.resize(wire::write_frame(body, out));
  return to_hex(out);
}

TEST(PathFrames, MatchVectors) {
  const auto vectors = ginnel::testing::read_vectors(GINNEL_TESTDATA "/vectors.txt");
  EXPECT_EQ(frame_hex(call()), vectors.at("CALL_ME_MAYBE"));
  EXPECT_EQ(frame_hex(probe()), vectors.at("PROBE"));
  EXPECT_EQ(frame_hex(response()), vectors.at("PROBE_RESPONSE"));
}

TEST(PathFrames, MeasurementsMatchVectorsAndDoNotAmplify) {
  const auto vectors = ginnel::testing::read_vectors(GINNEL_TESTDATA "/vectors.txt");
  const Measure measure{9, Measure::Detour::kThisPath, false, 60'000, 655};
  const MeasureAck ack{1, Preference::kFastest, {true, 1000, 2000, 40'000}};
  EXPECT_EQ(frame_hex(measure), vectors.at("MEASURE"));
  EXPECT_EQ(frame_hex(ack), vectors.at("MEASURE_ACK"));
  EXPECT_EQ(*wire::parse<Measure>(body_bytes(measure)), measure);
  EXPECT_EQ(*wire::parse<MeasureAck>(body_bytes(ack)), ack);
  EXPECT_EQ(body_bytes(measure).size(), body_bytes(ack).size());
  EXPECT_FALSE(wire::parse<Measure>(body_bytes(Measure{.detour = Measure::Detour(3)})));
  EXPECT_FALSE(wire::parse<MeasureAck>(body_bytes(MeasureAck{.preference = Preference(3)})));
}

TEST(PathFrames, TrialMatchesVectorAndBoundsTheRate) {
  const auto vectors = ginnel::testing::read_vectors(GINNEL_TESTDATA "/vectors.txt");
  TrialFrame frame{
      7, TrialFrame::Step::kReport, {65'536, TrialPlan::Goal::kCompare, false, true}, 1, 9};
  EXPECT_EQ(frame_hex(frame), vectors.at("TRIAL"));
  EXPECT_EQ(*wire::parse<TrialFrame>(body_bytes(frame)), frame);
  for (const std::uint32_t rate : {0u, TrialPlan::kRateMax + 1}) {
    frame.plan.rate = rate;
    EXPECT_FALSE(wire::parse<TrialFrame>(body_bytes(frame)));
  }
}

TEST(PathFrames, VectorsMatchProtocolDocument) {
  const auto text = ginnel::testing::read_text_file(GINNEL_TESTDATA "/vectors.txt");
  const auto document =
      ginnel::testing::read_text_file(GINNEL_TESTDATA "/../../../../docs/protocol.md");
  ASSERT_FALSE(text.empty());
  EXPECT_NE(document.find(text), std::string::npos);
}

TEST(PathFrames, RoundTrip) {
  EXPECT_EQ(*wire::parse<CallMeMaybe>(body_bytes(call())), call());
  EXPECT_EQ(*wire::parse<Probe>(body_bytes(probe())), probe());
  EXPECT_EQ(*wire::parse<ProbeResponse>(body_bytes(response())), response());
}

TEST(PathFrames, IncludeFrameHeader) {
  ByteVector out(100);
  const std::size_t size = wire::write_frame(response(), out);
  EXPECT_EQ(size, 3 + ProbeResponse::kBytes);
  EXPECT_EQ(to_hex(ConstBytes(out).first(3)), "222000");
}

TEST(PathFrames, RejectTruncation) {
  const auto c = body_bytes(call());
  for (std::size_t i = 0; i < c.size(); ++i) {
    EXPECT_EQ(wire::parse<CallMeMaybe>(ConstBytes(c).first(i)).error(), wire::Drop::kTooShort) << i;
  }
  for (std::size_t i = 0; i < Probe::kFixedBytes; ++i) {
    EXPECT_EQ(wire::parse<Probe>(ConstBytes(body_bytes(probe())).first(i)).error(),
              wire::Drop::kTooShort)
        << i;
  }
  const auto a = body_bytes(response());
  for (std::size_t i = 0; i < a.size(); ++i) {
    EXPECT_EQ(wire::parse<ProbeResponse>(ConstBytes(a).first(i)).error(), wire::Drop::kTooShort)
        << i;
  }
}

TEST(PathFrames, RejectTrailingBytes) {
  auto c = body_bytes(call());
  c.push_back({});
  EXPECT_EQ(wire::parse<CallMeMaybe>(c).error(), wire::Drop::kTrailing);
  auto a = body_bytes(response());
  a.push_back({});
  EXPECT_EQ(wire::parse<ProbeResponse>(a).error(), wire::Drop::kTrailing);
}

TEST(PathFrames, RejectReservedBitsAndUnknownValues) {
  for (const std::size_t offset : {8u, 9u, 10u, 12u}) {  // flags, mapping, filtering, first kind
    auto c = body_bytes(call());
    c[offset] = std::byte{0x05} << 2;
    EXPECT_EQ(wire::parse<CallMeMaybe>(c).error(), wire::Drop::kBadField) << offset;
  }
  auto p = body_bytes(probe());
  p[12] = std::byte{2};
  EXPECT_EQ(wire::parse<Probe>(p).error(), wire::Drop::kBadField);
  p = body_bytes(probe());
  p.back() = std::byte{1};
  EXPECT_EQ(wire::parse<Probe>(p).error(), wire::Drop::kBadField);
}

TEST(PathFrames, RejectTooManyCandidates) {
  CallMeMaybe m = call();
  m.candidates.resize(16, m.candidates[0]);
  EXPECT_TRUE(wire::parse<CallMeMaybe>(body_bytes(m)));
  auto bytes = body_bytes(m);
  bytes[11] = std::byte{17};
  EXPECT_EQ(wire::parse<CallMeMaybe>(bytes).error(), wire::Drop::kTooMany);
  m.candidates.resize(17);
  EXPECT_TRUE(body_bytes(m).empty());
}

}  // namespace
}  // namespace ginnel::path

#include "api/broker/protocol.h"

#include <ginnel/remedy.h>
#include <gtest/gtest.h>

#include "base/problem_ids.h"

namespace ginnel::broker {
namespace {

ByteVector failure_frame(Remedy hint) {
  ByteVector out;
  append_frame(out, Notification(Completed{.error = Error{Errc::kDenied, "no", hint, {"bob"}}}));
  return out;
}

Error error_for_program(const ByteVector& frame) {
  ConstBytes input(frame);
  return with_library_hint(std::get<Completed>(pop_notification(input).value()).error.value());
}

// A program words every hint itself, so the daemon sends no wording.
TEST(AttachProtocol, AnInternalHintTravelsAsItsNumber) {
  const ByteVector frame = failure_frame(hints::kRetire);
  // The text, no wording, no application code, hint 516, and one argument.
  EXPECT_NE(to_hex(frame).find("020000006e6f000000000000000004020100000003000000626f62"),
            std::string::npos);
  EXPECT_EQ(error_for_program(frame).hint, "retire bob instead; see admin().revoke()");
}

TEST(AttachProtocol, AnErrorSurvivesAHintOfALaterRelease) {
  const Error error = error_for_program(failure_frame(Remedy{9999}));
  EXPECT_EQ(error.code, Errc::kDenied);
  EXPECT_EQ(error.text, "no");
  EXPECT_EQ(error.hint, "");
  EXPECT_EQ(error.remedy, Remedy::kNone);
}

// A program and its daemon may be of different releases, so a type keeps its number.
TEST(AttachProtocol, AnAcceptedStreamHasType5AndType0IsMalformed) {
  ByteVector frame;
  append_frame(frame, Notification(StreamNotification(StreamAccepted{1, 2, {}, "10.66.0.3"})));
  EXPECT_EQ(to_hex(ConstBytes(frame).subspan(4, 2)), "0605");
  ConstBytes input(frame);
  EXPECT_TRUE(pop_notification(input));
  const ByteVector unassigned = from_hex("020000000600").value();
  input = unassigned;
  EXPECT_EQ(pop_notification(input).error(), FrameError::kMalformed);
}

TEST(AttachProtocol, OnlyARepeatedJobCarriesItsHistory) {
  const auto frame_of = [](const Call& call) {
    ByteVector out;
    append_frame(out, Command(call));
    return out;
  };
  Call call{.kind = Call::Kind::kAcked, .peer = "@any", .channel = "jobs", .durable = {"id"}};
  const ByteVector plain = frame_of(call);
  call.history = {true, {Id(Role::kPeer, {1})}};
  EXPECT_EQ(frame_of(call), plain);
  call.kind = Call::Kind::kRepeatedJob;
  const ByteVector frame = frame_of(call);
  ConstBytes input(frame);
  const JobHistory history = std::get<Call>(pop_command(input).value()).history;
  EXPECT_TRUE(history.may_be_held);
  EXPECT_EQ(history.failed_by, call.history.failed_by);
}

}  // namespace
}  // namespace ginnel::broker

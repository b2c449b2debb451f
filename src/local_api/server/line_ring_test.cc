#include "local_api/server/line_ring.h"

#include <gtest/gtest.h>

#include <vector>

namespace ginnel::local_api {
namespace {

class RecordingExchange : public Exchange {
 public:
  void note(std::string) override {}
  void respond(int, std::string body, std::string_view) override { response = std::move(body); }
  void count_drop() override { ++drops; }
  void begin() override { started = true; }
  bool write_line(std::string line) override {
    if (disconnected) return false;
    lines.push_back(std::move(line));
    return true;
  }
  bool try_write_line(std::string line) override { return write_line(std::move(line)); }
  void finish() override { finished = true; }
  bool cancelled() const override { return disconnected; }
  void on_cancelled(std::function<void()> handler) override { cancel = std::move(handler); }

  std::vector<std::string> lines;
  std::function<void()> cancel;
  std::string response;
  int drops = 0;
  bool started = false;
  bool finished = false;
  bool disconnected = false;
};
using Lines = std::vector<std::string>;

TEST(LineRing, StreamsHistoryAndFinishes) {
  const LineRing ring;
  ring.add("one");
  ring.add("two");
  const auto reader = std::make_shared<RecordingExchange>();
  ring.stream(Responder(reader), {});
  EXPECT_EQ(reader->lines, (Lines{"one", "two"}));
  EXPECT_TRUE(reader->finished);
}
TEST(LineRing, EmptyRingYieldsEmptyStream) {
  const auto reader = std::make_shared<RecordingExchange>();
  LineRing().stream(Responder(reader), {});
  EXPECT_TRUE(reader->started && reader->finished);
}
TEST(LineRing, LimitsHistoryToLastLines) {
  const LineRing ring;
  for (const char* line : {"one", "two", "three"}) ring.add(line);
  const auto reader = std::make_shared<RecordingExchange>();
  ring.stream(Responder(reader), {.last = 2});
  EXPECT_EQ(reader->lines, (Lines{"two", "three"}));
}
TEST(LineRing, FollowerReceivesLinesUntilCancelled) {
  const LineRing ring;
  ring.add("old");
  const auto reader = std::make_shared<RecordingExchange>();
  ring.stream(Responder(reader), {.follow = true});
  ring.add("new");
  EXPECT_EQ(reader->lines, (Lines{"old", "new"}));
  EXPECT_FALSE(reader->finished);
  reader->cancel();
  ring.add("later");
  EXPECT_EQ(reader->lines.size(), 2u);
}
TEST(LineRing, EvictsOldestAtLineLimit) {
  const LineRing ring;
  for (std::size_t i = 0; i < LineRing::kLinesMax + 5; ++i) ring.add(std::to_string(i));
  const auto reader = std::make_shared<RecordingExchange>();
  ring.stream(Responder(reader), {});
  EXPECT_EQ(reader->lines.size(), LineRing::kLinesMax);
  EXPECT_EQ(reader->lines.front(), "5");
}
TEST(LineRing, EvictsOldestAtByteLimit) {
  const LineRing ring;
  for (int i = 0; i < 10; ++i) ring.add(std::string(LineRing::kBytesMax / 4, 'x'));
  const auto reader = std::make_shared<RecordingExchange>();
  ring.stream(Responder(reader), {});
  EXPECT_EQ(reader->lines.size(), 4u);
}
TEST(LineRing, RemoteLinesDoNotEvictLocalLines) {
  const LineRing ring;
  ring.add("a peer is online");
  for (std::size_t i = 0; i < 2 * LineRing::kLinesMax; ++i) {
    ring.add("an event", LineRing::Source::kRemote);
  }
  ring.add(std::string(LineRing::kBytesMax / 2, 'x'), LineRing::Source::kRemote);
  const auto reader = std::make_shared<RecordingExchange>();
  ring.stream(Responder(reader), {});
  EXPECT_EQ(reader->lines.front(), "a peer is online");
  EXPECT_LE(reader->lines.size(), LineRing::kLinesMax);
}
TEST(LineRing, LimitsFollowers) {
  const LineRing ring;
  std::vector<std::shared_ptr<RecordingExchange>> readers;
  for (std::size_t i = 0; i <= LineRing::kFollowersMax; ++i) {
    readers.push_back(std::make_shared<RecordingExchange>());
    ring.stream(Responder(readers.back()), {.follow = true});
  }
  EXPECT_FALSE(readers.front()->finished);
  EXPECT_FALSE(readers.back()->started);
  EXPECT_NE(readers.back()->response.find("E_LIMIT"), std::string::npos);
  EXPECT_EQ(readers.back()->drops, 1);
}
TEST(LineRing, FinishEndsEveryFollower) {
  const LineRing ring;
  const auto reader = std::make_shared<RecordingExchange>();
  ring.stream(Responder(reader), {.follow = true});
  ring.finish();
  EXPECT_TRUE(reader->finished);
}

}  // namespace
}  // namespace ginnel::local_api

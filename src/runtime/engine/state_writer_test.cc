#include "runtime/engine/state_writer.h"

#include <gtest/gtest.h>

namespace ginnel::runtime {
namespace {

using Tickets = StateWriter::Tickets;

struct StateWriterTest : ::testing::Test {
  void stage(const char* name, std::string_view text, std::uint64_t ticket) {
    writer.stage({name, to_vector(bytes_of(text)), ticket});
  }
  StateWriter::Outcome commit() {
    writer.retry();
    if (!writer.is_due()) return {};
    const store::Records& records = writer.start_commit();
    if (is_full) return fail_commit();
    transactions.push_back(records);
    return writer.finish_commit({});
  }
  StateWriter::Outcome fail_commit() {
    return writer.finish_commit(Fail(Error{Errc::kFile, "no space", ""}));
  }

  bool is_full = false;
  std::vector<store::Records> transactions;
  StateWriter writer;
};

TEST_F(StateWriterTest, CommitsStagedRecordsTogether) {
  stage("issued", "bob", 1);
  stage("tokens", "used", 2);
  EXPECT_EQ(commit().durable, (Tickets{1, 2}));
  EXPECT_EQ(commit().durable, Tickets{});
  ASSERT_EQ(transactions.size(), 1u);
  EXPECT_EQ(transactions[0].size(), 2u);
}

TEST_F(StateWriterTest, RotationSupersedesOnlyEarlierCertificate) {
  stage("certificate", "old", 1);
  stage("rotation", "new", 2);
  commit();
  EXPECT_FALSE(transactions.back().contains("certificate"));
  stage("rotation", "old", 3);
  stage("certificate", "new", 4);
  commit();
  EXPECT_EQ(transactions.back().size(), 2u);
}

TEST_F(StateWriterTest, RetriesNewestValuesAfterDiskFull) {
  is_full = true;
  stage("pins", "one", 1);
  stage("tokens", "used", 2);
  EXPECT_EQ(commit().failed, (Tickets{1, 2}));
  EXPECT_EQ(commit().failed, Tickets{});
  ASSERT_TRUE(writer.last_error());
  is_full = false;
  stage("pins", "one two", 3);
  EXPECT_EQ(commit().durable, (Tickets{1, 2, 3}));
  EXPECT_EQ(as_string_view(transactions.at(0).at("pins")), "one two");
  EXPECT_EQ(as_string_view(transactions.at(0).at("tokens")), "used");
  EXPECT_FALSE(writer.last_error());
}

TEST_F(StateWriterTest, RequestsDuringCommitWaitForTheNext) {
  stage("pins", "one", 1);
  writer.start_commit();
  writer.flush([](const auto&) {});
  stage("pins", "two", 2);
  writer.flush([](const auto&) {});
  EXPECT_FALSE(writer.is_due());
  const StateWriter::Outcome first = writer.finish_commit({});
  EXPECT_EQ(first.durable, Tickets{1});
  EXPECT_EQ(first.flushes.size(), 1u);
  EXPECT_EQ(commit().flushes.size(), 1u);
  EXPECT_TRUE(writer.is_clean());
}

TEST_F(StateWriterTest, FailedCommitDoesNotOverwriteLaterRequests) {
  stage("pins", "old", 1);
  stage("certificate", "old", 2);
  writer.start_commit();
  stage("pins", "new", 3);
  stage("rotation", "new", 4);
  EXPECT_EQ(fail_commit().failed, (Tickets{1, 2}));
  EXPECT_EQ(commit().durable, (Tickets{1, 2, 3, 4}));
  EXPECT_EQ(as_string_view(transactions.at(0).at("pins")), "new");
  EXPECT_FALSE(transactions.at(0).contains("certificate"));
}

TEST_F(StateWriterTest, StalledCommitFailsAndMayStillSucceed) {
  stage("pins", "one", 1);
  writer.start_commit();
  writer.flush([](const auto&) {});
  const StateWriter::Outcome stalled = writer.stall({Errc::kFile, "hung", ""});
  EXPECT_EQ(stalled.failed, Tickets{1});
  EXPECT_EQ(stalled.flushes.size(), 1u);
  EXPECT_TRUE(writer.last_error());
  const StateWriter::Outcome outcome = writer.finish_commit({});
  EXPECT_EQ(outcome.durable, Tickets{1});
  EXPECT_TRUE(outcome.flushes.empty());
  EXPECT_FALSE(writer.is_stalled() || writer.last_error());
}

TEST_F(StateWriterTest, RequestsBehindStalledCommitFailOnceAndNeedTheirOwnCommit) {
  const Error hung{Errc::kFile, "hung", ""};
  stage("pins", "one", 1);
  writer.start_commit();
  stage("pins", "two", 2);
  EXPECT_EQ(writer.stall(hung).failed, (Tickets{1, 2}));
  stage("tokens", "used", 3);
  EXPECT_EQ(writer.stall(hung).failed, Tickets{3});
  EXPECT_EQ(writer.finish_commit({}).durable, Tickets{});
  is_full = true;
  EXPECT_EQ(commit().failed, Tickets{});
  is_full = false;
  EXPECT_EQ(commit().durable, (Tickets{1, 2, 3}));
  EXPECT_EQ(as_string_view(transactions.at(0).at("pins")), "two");
}

TEST_F(StateWriterTest, DropsOldestTicketsAtLimit) {
  is_full = true;
  for (std::uint64_t i = 0; i <= StateWriter::kTicketsMax; ++i) stage("tokens", "a", i);
  commit();
  is_full = false;
  const Tickets durable = commit().durable;
  ASSERT_EQ(durable.size(), StateWriter::kTicketsMax);
  EXPECT_EQ(durable.front(), 1u);
}

}  // namespace
}  // namespace ginnel::runtime

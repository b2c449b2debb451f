#include "runtime/engine/state_writer.h"

#include <gtest/gtest.h>

namespace ginnel::runtime {
namespace {

using Tickets = StateWriter::Tickets;

struct StateWriterTest : ::testing::Test {
  void stage(const char* name, std::string_view text, std::uint64_t ticket) {
    writer.stage({name, to_vector(bytes_of(text)), ticket});
  }

  bool is_full = false;
  std::vector<store::Records> transactions;
  StateWriter writer{[this](const store::Records& records) -> Result<void, Error> {
    if (is_full) return Fail(Error{Errc::kFile, "no space", ""});
    transactions.push_back(records);
    return {};
  }};
};

TEST_F(StateWriterTest, CommitsStagedRecordsTogether) {
  stage("issued", "bob", 1);
  stage("tokens", "used", 2);
  EXPECT_EQ(writer.commit().durable, (Tickets{1, 2}));
  EXPECT_EQ(writer.commit().durable, Tickets{});
  ASSERT_EQ(transactions.size(), 1u);
  EXPECT_EQ(transactions[0].size(), 2u);
}

TEST_F(StateWriterTest, RotationSupersedesOnlyEarlierCertificate) {
  stage("certificate", "old", 1);
  stage("rotation", "new", 2);
  writer.commit();
  EXPECT_FALSE(transactions.back().contains("certificate"));
  stage("rotation", "old", 3);
  stage("certificate", "new", 4);
  writer.commit();
  EXPECT_EQ(transactions.back().size(), 2u);
}

TEST_F(StateWriterTest, RetriesNewestValuesAfterDiskFull) {
  is_full = true;
  stage("pins", "one", 1);
  stage("tokens", "used", 2);
  EXPECT_EQ(writer.commit().failed, (Tickets{1, 2}));
  EXPECT_EQ(writer.commit().failed, Tickets{});
  ASSERT_TRUE(writer.last_error());
  is_full = false;
  stage("pins", "one two", 3);
  EXPECT_EQ(writer.commit().durable, (Tickets{1, 2, 3}));
  EXPECT_EQ(as_string_view(transactions.at(0).at("pins")), "one two");
  EXPECT_EQ(as_string_view(transactions.at(0).at("tokens")), "used");
  EXPECT_FALSE(writer.last_error());
}

TEST_F(StateWriterTest, DropsOldestTicketsAtLimit) {
  is_full = true;
  for (std::uint64_t i = 0; i <= StateWriter::kTicketsMax; ++i) stage("tokens", "a", i);
  writer.commit();
  is_full = false;
  const Tickets durable = writer.commit().durable;
  ASSERT_EQ(durable.size(), StateWriter::kTicketsMax);
  EXPECT_EQ(durable.front(), 1u);
}

}  // namespace
}  // namespace ginnel::runtime

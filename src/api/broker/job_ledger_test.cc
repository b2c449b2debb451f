#include "api/broker/job_ledger.h"

#include <gtest/gtest.h>

namespace ginnel::broker {
namespace {

node::IncomingParcel job_on(const std::string& channel, std::uint64_t label,
                            const std::string& id = "id") {
  return {.flow = {.key = {.channel = channel}}, .durable = {.id = id, .label = label}};
}

TEST(JobLedger, KnowsAJobOnlyByItsFlowLabelAndId) {
  JobLedger ledger;
  for (const std::uint64_t label : {0u, 7u}) ledger.record_success(job_on("a", label));
  ASSERT_TRUE(ledger.find(job_on("a", 7)));
  EXPECT_FALSE(ledger.find(job_on("a", 0)));
  EXPECT_FALSE(ledger.find(job_on("b", 7)));
  EXPECT_FALSE(ledger.find(job_on("a", 7, "other")));
  ledger.record_failure(job_on("a", 7, "other"), 1);
  EXPECT_FALSE(ledger.find(job_on("a", 7, "other"))->is_handled);
}

TEST(JobLedger, ForgetsTheOldestAtEachLimit) {
  JobLedger ledger;
  ledger.record_success(job_on("quiet", 1));
  for (std::uint64_t label = 1; label <= 2 * JobLedger::kRecordsMax; ++label)
    ledger.record_success(job_on("busy", label));
  const std::uint64_t forgotten = 2 * JobLedger::kRecordsMax - JobLedger::kRecordsPerFlowMax;
  EXPECT_FALSE(ledger.find(job_on("busy", forgotten)));
  EXPECT_TRUE(ledger.find(job_on("busy", forgotten + 1)));
  EXPECT_TRUE(ledger.find(job_on("quiet", 1)));
  for (std::size_t i = 0; i <= JobLedger::kRecordsMax; ++i)
    ledger.record_success(job_on(std::to_string(i), 1));
  for (const char* channel : {"quiet", "0"}) EXPECT_FALSE(ledger.find(job_on(channel, 1)));
  EXPECT_TRUE(ledger.find(job_on("1", 1)));
}

}  // namespace
}  // namespace ginnel::broker

#include "api/broker/job_ledger.h"

#include "base/job_history.h"

namespace ginnel::broker {
namespace {

// Only messages of one producer with the same label are compared, so a plain hash is enough.
std::uint64_t digest_of(const node::IncomingParcel& job) {
  constexpr std::uint64_t kMultiplier = 0x9e3779b97f4a7c15;  // odd, so that no change cancels out
  const std::hash<std::string_view> hash;
  return (hash(job.durable.id) * kMultiplier + hash(job.headers)) * kMultiplier +
         hash(as_string_view(job.data));
}

}  // namespace

void JobLedger::record_success(const node::IncomingParcel& job) {
  if (job.durable.label == 0) return;
  Record& record = use(job);
  record = {.digest = record.digest, .is_handled = true};
}

void JobLedger::record_failure(const node::IncomingParcel& job, std::uint64_t subscription) {
  if (job.durable.label == 0) return;
  std::vector<std::uint64_t>& failed_by = use(job).failed_by;
  if (failed_by.size() == kJobFailuresMax) failed_by.erase(failed_by.begin());
  failed_by.push_back(subscription);
}

const JobLedger::Record* JobLedger::find(const node::Flow& flow, std::uint64_t label) const {
  const auto records = flows_.find(flow);
  if (records == flows_.end()) return nullptr;
  const auto record = records->second.by_label.find(label);
  return record == records->second.by_label.end() ? nullptr : &record->second;
}

const JobLedger::Record* JobLedger::find(const node::IncomingParcel& job) const {
  const Record* record = find(job.flow, job.durable.label);
  return record && record->digest == digest_of(job) ? record : nullptr;
}

JobLedger::Record& JobLedger::use(const node::IncomingParcel& job) {
  auto& flow = *flows_.try_emplace(job.flow).first;
  const auto [record, is_new] = flow.second.by_label.try_emplace(job.durable.label);
  if (const std::uint64_t digest = digest_of(job); record->second.digest != digest)
    record->second = {digest};
  if (!is_new) return record->second;
  flow.second.labels.emplace_back(job.durable.label, ages_.insert(ages_.end(), &flow));
  if (flow.second.labels.size() > kRecordsPerFlowMax) forget_oldest(job.flow);
  if (ages_.size() > kRecordsMax) forget_oldest(ages_.front()->first);
  return record->second;
}

void JobLedger::forget_oldest(const node::Flow& flow) {
  const auto found = flows_.find(flow);
  FlowRecords& records = found->second;
  const auto [label, age] = records.labels.front();
  records.by_label.erase(label);
  records.labels.pop_front();
  ages_.erase(age);
  if (records.labels.empty()) flows_.erase(found);
}

}  // namespace ginnel::broker

// Remembers how the latest durable messages have ended on this node, by producer, channel and label
// (wire::Durable). A forgotten message is delivered again, like a new one.
#pragma once
#include <list>

#include "node/messaging/message_receiver.h"

namespace ginnel::broker {

class JobLedger {
 public:
  // An outbox has up to 1,024 messages in flight to a channel, and as many may await their removal.
  static constexpr std::size_t kRecordsPerFlowMax = 2048;
  // At either limit, the oldest record is forgotten.
  static constexpr std::size_t kRecordsMax = 16'384;

  struct Record {
    std::uint64_t digest = 0;  // of the id, the headers and the payload
    bool is_handled = false;
    std::vector<std::uint64_t> failed_by = {};  // subscriptions, once for each failed delivery
  };

  // These ignore a message without a label.
  void record_success(const node::IncomingParcel& job);
  void record_failure(const node::IncomingParcel& job, std::uint64_t subscription);

  const Record* find(const node::Flow& flow, std::uint64_t label) const;
  // Also compares the digests.
  const Record* find(const node::IncomingParcel& job) const;

 private:
  struct FlowRecords;
  using Ages = std::list<std::pair<const node::Flow, FlowRecords>*>;
  struct FlowRecords {
    std::map<std::uint64_t, Record> by_label;
    std::list<std::pair<std::uint64_t, Ages::iterator>> labels;  // oldest first
  };

  Record& use(const node::IncomingParcel& job);
  void forget_oldest(const node::Flow& flow);

  std::map<node::Flow, FlowRecords> flows_;  // none is empty
  Ages ages_;                                // the flow of each record, oldest first
};

}  // namespace ginnel::broker

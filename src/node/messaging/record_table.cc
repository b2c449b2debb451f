#include "node/messaging/record_table.h"

namespace ginnel::node {

Outgoing Outgoing::reply(const IncomingRecord& request, Payload encoded, std::uint64_t call) {
  return {.kind = Kind::kReply,
          .call = call,
          .channel = request.flow.key.channel,
          .payload = std::move(encoded),
          .reply_to = request.id,
          .peer = request.flow.peer};
}

KcpStreamKey Outgoing::key() const {
  if (kind == Kind::kRequest) return {KcpStreamKind::kRequests, channel};
  return {kind == Kind::kReply ? KcpStreamKind::kReplies : KcpStreamKind::kMessages, channel};
}

OutgoingRecord& RecordTable::add(OutgoingRecord record) {
  const std::uint64_t id = record.id;
  by_call_.emplace_hint(by_call_.end(), record.call, id);
  return records_.emplace_hint(records_.end(), id, std::move(record))->second;
}

void RecordTable::erase(OutgoingRecord& record) {
  unlink(record, record.state);
  by_call_.erase({record.call, record.id});
  records_.erase(records_.find(record.id));
}

// Links first, so that a flow is not erased and created again.
void RecordTable::set_state(OutgoingRecord& record, State state) {
  if (record.state == state) return;
  link(record, state);
  unlink(record, std::exchange(record.state, state));
}

void RecordTable::link(const OutgoingRecord& record, State state) {
  if (state == State::kDetached) return;
  if (state == State::kUnrouted) {
    unrouted_[{record.peer_text, record.key()}].insert(record.id);
    return;
  }
  PeerRecords& peer = peers_[record.peer];
  FlowRecords& flow = peer.flows[record.key()];
  if (record.kind == Outgoing::Kind::kReply) ++peer.replies;
  if (record.durable) ++flow.durable;
  if (state == State::kSent) {
    flow.sent.insert(flow.sent.end(), record.id);
    return;
  }
  if (!flow.queued.empty()) peer.heads.erase(*flow.queued.begin());
  flow.queued.insert(flow.queued.end(), record.id);
  peer.heads.insert(*flow.queued.begin());
}

void RecordTable::unlink(const OutgoingRecord& record, State state) {
  if (state == State::kDetached) return;
  if (state == State::kUnrouted) {
    const auto queue = unrouted_.find({record.peer_text, record.key()});
    queue->second.erase(record.id);
    if (queue->second.empty()) unrouted_.erase(queue);
    return;
  }
  PeerRecords& peer = peers_.at(record.peer);
  const auto entry = peer.flows.find(record.key());
  FlowRecords& flow = entry->second;
  if (record.kind == Outgoing::Kind::kReply) --peer.replies;
  if (record.durable) --flow.durable;
  if (state == State::kSent) {
    flow.sent.erase(record.id);
  } else {
    flow.queued.erase(record.id);
    peer.heads.erase(record.id);
    if (!flow.queued.empty()) peer.heads.insert(*flow.queued.begin());
  }
  if (flow.queued.empty() && flow.sent.empty()) peer.flows.erase(entry);
  if (peer.flows.empty()) peers_.erase(record.peer);
}

OutgoingRecord* RecordTable::find(std::uint64_t id) {
  const auto it = records_.find(id);
  return it == records_.end() ? nullptr : &it->second;
}

const RecordTable::PeerRecords* RecordTable::find_peer(const Id& peer) const {
  const auto it = peers_.find(peer);
  return it == peers_.end() ? nullptr : &it->second;
}

RecordTable::FlowRecords* RecordTable::find_flow(const Id& peer, const KcpStreamKey& key) {
  const auto records = peers_.find(peer);
  if (records == peers_.end()) return nullptr;
  const auto flow = records->second.flows.find(key);
  return flow == records->second.flows.end() ? nullptr : &flow->second;
}

OutgoingRecord* RecordTable::first_unrouted(const std::string& peer_text, const KcpStreamKey& key) {
  const auto queue = unrouted_.find({peer_text, key});
  return queue == unrouted_.end() ? nullptr : find(*queue->second.begin());
}

std::vector<OutgoingRecord*> RecordTable::unrouted_heads() {
  std::vector<OutgoingRecord*> out;
  for (const auto& [key, ids] : unrouted_) out.push_back(find(*ids.begin()));
  std::ranges::sort(out, {}, &OutgoingRecord::id);
  return out;
}

std::vector<OutgoingRecord*> RecordTable::of_flow(const FlowRecords& flow) {
  std::vector<OutgoingRecord*> out;
  for (const std::uint64_t id : flow.sent) out.push_back(find(id));
  for (const std::uint64_t id : flow.queued) out.push_back(find(id));
  return out;
}

std::vector<OutgoingRecord*> RecordTable::of_peer(const Id& peer) {
  std::vector<OutgoingRecord*> out;
  if (const PeerRecords* records = find_peer(peer)) {
    for (const auto& [key, flow] : records->flows)
      std::ranges::copy(of_flow(flow), std::back_inserter(out));
  }
  return out;
}

std::vector<OutgoingRecord*> RecordTable::of_call(std::uint64_t call) {
  std::vector<OutgoingRecord*> out;
  for (auto it = by_call_.lower_bound({call, 0}); it != by_call_.end() && it->first == call; ++it)
    out.push_back(find(it->second));
  return out;
}

std::vector<Id> RecordTable::peers() const {
  std::vector<Id> out;
  for (const auto& [id, records] : peers_) out.push_back(id);
  return out;
}

}  // namespace ginnel::node

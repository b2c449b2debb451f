#include "node/messaging/parcel_table.h"

namespace ginnel::node {

Outgoing Outgoing::reply(const IncomingParcel& request, Payload encoded, std::uint64_t call) {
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

OutgoingParcel& ParcelTable::add(OutgoingParcel parcel) {
  const std::uint64_t id = parcel.id;
  by_call_.emplace_hint(by_call_.end(), parcel.call, id);
  return parcels_.emplace_hint(parcels_.end(), id, std::move(parcel))->second;
}

void ParcelTable::erase(OutgoingParcel& parcel) {
  unlink(parcel, parcel.state);
  by_call_.erase({parcel.call, parcel.id});
  parcels_.erase(parcels_.find(parcel.id));
}

// Links first, so that a flow is not erased and created again.
void ParcelTable::set_state(OutgoingParcel& parcel, State state) {
  if (parcel.state == state) return;
  link(parcel, state);
  unlink(parcel, std::exchange(parcel.state, state));
}

void ParcelTable::link(const OutgoingParcel& parcel, State state) {
  if (state == State::kDetached) return;
  if (state == State::kUnrouted) {
    unrouted_[{parcel.peer_text, parcel.key()}].insert(parcel.id);
    return;
  }
  PeerParcels& peer = peers_[parcel.peer];
  FlowParcels& flow = peer.flows[parcel.key()];
  if (parcel.kind == Outgoing::Kind::kReply) ++peer.replies;
  if (parcel.durable) ++flow.durable;
  if (state == State::kSent) {
    flow.sent.insert(flow.sent.end(), parcel.id);
    return;
  }
  if (!flow.queued.empty()) peer.heads.erase(*flow.queued.begin());
  flow.queued.insert(flow.queued.end(), parcel.id);
  peer.heads.insert(*flow.queued.begin());
}

void ParcelTable::unlink(const OutgoingParcel& parcel, State state) {
  if (state == State::kDetached) return;
  if (state == State::kUnrouted) {
    const auto queue = unrouted_.find({parcel.peer_text, parcel.key()});
    queue->second.erase(parcel.id);
    if (queue->second.empty()) unrouted_.erase(queue);
    return;
  }
  PeerParcels& peer = peers_.at(parcel.peer);
  const auto entry = peer.flows.find(parcel.key());
  FlowParcels& flow = entry->second;
  if (parcel.kind == Outgoing::Kind::kReply) --peer.replies;
  if (parcel.durable) --flow.durable;
  if (state == State::kSent) {
    flow.sent.erase(parcel.id);
  } else {
    flow.queued.erase(parcel.id);
    peer.heads.erase(parcel.id);
    if (!flow.queued.empty()) peer.heads.insert(*flow.queued.begin());
  }
  if (flow.queued.empty() && flow.sent.empty()) peer.flows.erase(entry);
  if (peer.flows.empty()) peers_.erase(parcel.peer);
}

OutgoingParcel* ParcelTable::find(std::uint64_t id) {
  const auto it = parcels_.find(id);
  return it == parcels_.end() ? nullptr : &it->second;
}

const ParcelTable::PeerParcels* ParcelTable::find_peer(const Id& peer) const {
  const auto it = peers_.find(peer);
  return it == peers_.end() ? nullptr : &it->second;
}

ParcelTable::FlowParcels* ParcelTable::find_flow(const Id& peer, const KcpStreamKey& key) {
  const auto parcels = peers_.find(peer);
  if (parcels == peers_.end()) return nullptr;
  const auto flow = parcels->second.flows.find(key);
  return flow == parcels->second.flows.end() ? nullptr : &flow->second;
}

OutgoingParcel* ParcelTable::first_unrouted(const std::string& peer_text, const KcpStreamKey& key) {
  const auto queue = unrouted_.find({peer_text, key});
  return queue == unrouted_.end() ? nullptr : find(*queue->second.begin());
}

std::vector<OutgoingParcel*> ParcelTable::unrouted_heads() {
  std::vector<OutgoingParcel*> out;
  for (const auto& [key, ids] : unrouted_) out.push_back(find(*ids.begin()));
  std::ranges::sort(out, {}, &OutgoingParcel::id);
  return out;
}

std::vector<OutgoingParcel*> ParcelTable::of_flow(const FlowParcels& flow) {
  std::vector<OutgoingParcel*> out;
  for (const std::uint64_t id : flow.sent) out.push_back(find(id));
  for (const std::uint64_t id : flow.queued) out.push_back(find(id));
  return out;
}

std::vector<OutgoingParcel*> ParcelTable::of_peer(const Id& peer) {
  std::vector<OutgoingParcel*> out;
  if (const PeerParcels* parcels = find_peer(peer)) {
    for (const auto& [key, flow] : parcels->flows)
      std::ranges::copy(of_flow(flow), std::back_inserter(out));
  }
  return out;
}

std::vector<OutgoingParcel*> ParcelTable::of_call(std::uint64_t call) {
  std::vector<OutgoingParcel*> out;
  for (auto it = by_call_.lower_bound({call, 0}); it != by_call_.end() && it->first == call; ++it)
    out.push_back(find(it->second));
  return out;
}

std::vector<Id> ParcelTable::peers() const {
  std::vector<Id> out;
  for (const auto& [id, parcels] : peers_) out.push_back(id);
  return out;
}

}  // namespace ginnel::node

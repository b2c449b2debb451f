// Each member lists its channels in one entry of the shared store, as sorted 64-bit hashes. The
// store signs and replicates the entry, and removes it when the member restarts.
#include "node/gossip/cluster.h"

namespace ginnel::node {
namespace {

constexpr std::string_view kChannelListName = "ginnel/channels";
constexpr std::size_t kChannelHashBytes = sizeof(std::uint64_t);

std::uint64_t channel_hash(const KcpStreamKey& key) {
  return swim::metadata::key_hash(static_cast<char>(key.kind) + key.channel);
}

ConstBytes channel_list_of(const swim::Agent& agent, const std::string& member) {
  const swim::metadata::Key key{swim::metadata::Keyspace::kMember, member,
                                std::string(kChannelListName)};
  const swim::metadata::Entry* entry = agent.shared().store().find(key.wire());
  return entry ? ConstBytes(entry->value) : ConstBytes();
}

// A list that is not sorted only hides its owner's channels.
bool lists_channel(ConstBytes list, std::uint64_t hash) {
  while (list.size() >= kChannelHashBytes) {
    const std::size_t middle = list.size() / kChannelHashBytes / 2 * kChannelHashBytes;
    const std::uint64_t found = Reader(list.subspan(middle)).u64le();
    if (found == hash) return true;
    list = found < hash ? list.subspan(middle + kChannelHashBytes) : list.first(middle);
  }
  return false;
}

}  // namespace

bool GossipCluster::advertise(Instant now, const std::vector<KcpStreamKey>& channels) {
  if (!gossip_) return true;
  std::set<std::uint64_t> hashes;
  for (const KcpStreamKey& channel : channels) hashes.insert(channel_hash(channel));
  ByteVector list(hashes.size() * kChannelHashBytes);
  Writer w(list);
  for (const std::uint64_t hash : hashes) w.u64le(hash);
  if (equal(list, channel_list_of(*agent(), self_.name))) return true;
  return agent()->put(now, agent()->local_key(kChannelListName), list).has_value();
}

bool GossipCluster::track_advertiser(const swim::AgentEvent& event) {
  if (std::holds_alternative<swim::metadata::Resynced>(event)) {
    agent()->shared().store().for_each([&](const swim::metadata::Entry& entry) {
      if (!entry.deleted && entry.key.ends_with(kChannelListName))
        advertisers_.insert(entry.version.writer);
    });
  }
  const auto* change = std::get_if<swim::metadata::Changed>(&event);
  if (!change || change->key.owner.empty() || change->key.name != kChannelListName) return false;
  // Entries expire without an event, so prune whenever the set has outgrown the network.
  if (advertisers_.insert(change->key.owner).second &&
      advertisers_.size() > 2 * directory_.peers().size()) {
    std::erase_if(advertisers_,
                  [&](const std::string& name) { return channel_list_of(*agent(), name).empty(); });
  }
  return true;
}

std::vector<ChannelDirectory::Listener> GossipCluster::listeners(
    const KcpStreamKey& channel) const {
  std::vector<Listener> out;
  const std::uint64_t hash = channel_hash(channel);
  for (const std::string& name : advertisers_) {
    if (!lists_channel(channel_list_of(gossip_->agent(), name), hash)) continue;
    const auto member = gossip_->agent().member(name);
    const auto id = trust_.pins().holder_of_name(name);
    if (!member || !id || *id == self_.id) continue;
    const bool is_suspect = member->state == swim::State::kSuspect;
    if (is_suspect || member->state == swim::State::kAlive) out.push_back({*id, is_suspect});
  }
  return out;
}

}  // namespace ginnel::node

// The part of Streams that knows about TCP ports. See docs/design/ports.md.
#include "node/messaging/streams.h"
#include "proto/wire/port_stream.h"

namespace ginnel::node {

// Only the kernel knows which ports are open on the host.
bool Streams::is_served(const std::string& channel) const {
  const auto port = wire::PortChannel::parse_exact(channel);
  if (!port) return subscriptions_.contains({KcpStreamKind::kStream, channel});
  return serves_host_ports_ || is_published(port->port);
}

// A host's own servers are not advertised, so any member of a service may have one on the port.
std::vector<ChannelDirectory::Listener> Streams::service_hosts(const PendingOpen& pending) {
  const std::string tag(names_->service_tag(pending.peer_text));
  if (tag.empty() || !wire::published_port(pending.channel)) return {};
  directory_service_->look_up(directory::tag_key(tag));
  std::vector<ChannelDirectory::Listener> out;
  for (const PeerRecord* member : names_->service_members(tag)) out.push_back({member->id});
  return out;
}

std::vector<Address> Streams::service_addresses(Instant now, std::string_view tag) {
  std::vector<const PeerRecord*> members = names_->service_members(tag);
  if (members.empty()) return {};
  std::vector<ChannelDirectory::Listener> nodes;
  for (const PeerRecord* member : members) nodes.push_back({member->id});
  const Id best = subscriptions_.choose(now, {KcpStreamKind::kStream, std::string(tag)}, nodes,
                                        [](Selector<Id>::Candidate&) {});
  std::rotate(members.begin(), std::ranges::find(members, best, &PeerRecord::id), members.end());
  std::stable_partition(members.begin(), members.end(), [&](const PeerRecord* member) {
    return subscriptions_.assess(now, {member->id}).liveness != Liveness::kGone;
  });
  std::vector<Address> out;
  for (const PeerRecord* member : members)
    out.insert(out.end(), member->addresses.begin(), member->addresses.end());
  std::stable_partition(out.begin(), out.end(), std::mem_fn(&Address::is_v4));
  return out;
}

// Completes an open of this node's own port, unless nothing serves it.
bool Streams::open_own_port(std::uint64_t call) {
  const PendingOpen& pending = pending_opens_.at(call);
  if (pending.peer != self_.id || !is_served(pending.channel)) return false;
  complete_open(call, connect_locally(self_.id, pending.channel));
  return true;
}

Result<StreamId, Error> Streams::open_published(const Id& caller, std::uint16_t port) {
  const std::string channel = wire::port_channel(port);
  if (auto denied = acl_->check_stream(caller, self_.id, {KcpStreamKind::kStream, channel}))
    return Fail(*std::move(denied));
  if (!is_published(port))
    return Fail(Error{Errc::kNotServed, "port " + std::to_string(port) + " is not served"});
  return connect_locally(caller, channel);
}

// Returns the opener's end.
Result<StreamId, Error> Streams::connect_locally(const Id& caller, const std::string& channel) {
  if (!quota_.has_capacity(config_.streams_max, caller, channel))
    return Fail(Error{Errc::kLimit, "this node has reached its connection limit"});
  const std::uint64_t number = ids_.allocate();
  const StreamId opener{self_.id, true, number, true};
  const StreamId acceptor{caller, false, number, true};
  local_.add(opener, acceptor, channel);
  emit(StreamIncoming{acceptor, channel});
  return opener;
}

}  // namespace ginnel::node

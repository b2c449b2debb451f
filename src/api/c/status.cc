// C API: status of peers, paths, hubs and members.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

std::string id_text(const Id& id) { return id.is_nil() ? "" : id.text(); }

double seconds_or_negative(std::optional<std::chrono::nanoseconds> time) {
  return time ? std::chrono::duration<double>(*time).count() : -1.0;
}

std::int64_t to_unix_ms(std::chrono::system_clock::time_point at) {
  return std::chrono::floor<std::chrono::milliseconds>(at.time_since_epoch()).count();
}

void invoke_callback(const PeerInfo& peer, ginnel_peer_fn callback, void* user) {
  const std::string id = id_text(peer.id);
  const std::string address = peer.addresses.empty() ? "" : peer.addresses.front();
  const ginnel_peer view{.size = sizeof view,
                         .id = id.c_str(),
                         .name = peer.name.c_str(),
                         .address = address.c_str(),
                         .state = peer_state_name(peer.state).data(),  // string literals
                         .path = path_kind_name(peer.path.kind).data(),
                         .rtt_seconds = seconds_or_negative(peer.path.rtt),
                         .rx_bytes = peer.rx_bytes,
                         .tx_bytes = peer.tx_bytes,
                         .via = peer.path.via.c_str(),
                         .endpoint = peer.path.endpoint.c_str(),
                         .reason = peer.path.reason.c_str(),
                         .loss = peer.path.loss.value_or(-1.0),
                         .mtu = peer.path.mtu,
                         .last_seen_ms = peer.last_seen ? to_unix_ms(*peer.last_seen) : 0,
                         .lost_not_sent = peer.losses.messages_not_sent,
                         .lost_unknown = peer.losses.messages_unknown,
                         .lost_kcp_packets = peer.losses.kcp_packets,
                         .lost_ip_packets = peer.losses.ip_packets,
                         .lost_frames = peer.losses.frames};
  callback(user, &view);
}

ginnel_attempt to_c_attempt(const Attempt& attempt) {
  return {.size = sizeof(ginnel_attempt),
          .local = attempt.local.c_str(),
          .remote = attempt.remote.c_str(),
          .kind = attempt.kind.c_str(),
          .result = attempt.result.c_str(),
          .reason = attempt.reason.c_str(),
          .fix = attempt.fix.c_str(),
          .at_ms = to_unix_ms(attempt.at)};
}

void invoke_callback(const HubInfo& hub, ginnel_hub_fn callback, void* user) {
  const std::string id = id_text(hub.id);
  const ginnel_hub view{.size = sizeof view,
                        .id = id.c_str(),
                        .name = hub.name.c_str(),
                        .state = peer_state_name(hub.state).data(),  // string literal
                        .endpoint = hub.endpoint.c_str(),
                        .rtt_seconds = seconds_or_negative(hub.rtt)};
  callback(user, &view);
}

ginnel_member to_c_member(Arena& arena, const MemberInfo& member) {
  const std::string& id = arena.keep(id_text(member.id));
  auto& tags = arena.make<std::vector<const char*>>();
  for (const auto& [name, value] : member.tags)
    tags.insert(tags.end(), {name.c_str(), value.c_str()});
  tags.push_back(nullptr);
  auto& suspected_by = arena.make<std::vector<const char*>>();
  for (const std::string& name : member.suspected_by) suspected_by.push_back(name.c_str());
  suspected_by.push_back(nullptr);
  return {.size = sizeof(ginnel_member),
          .id = id.c_str(),
          .name = member.name.c_str(),
          .address = member.address.c_str(),
          .state = member_state_name(member.state).data(),  // string literal
          .tags = tags.data(),
          .suspected_by = suspected_by.data()};
}

void present_members(ResultView& view, const std::vector<MemberInfo>& members) {
  for (const MemberInfo& member : members) view.add(to_c_member(view, member));
}

void present_attempts(ResultView& view, const std::vector<Attempt>& attempts) {
  for (const Attempt& attempt : attempts) view.add(to_c_attempt(attempt));
}

void present_endpoints(ResultView& view, const PeerEndpoints& endpoints) {
  for (const std::string& address : endpoints.public_addresses)
    view.add(ginnel_endpoint{sizeof(ginnel_endpoint), address.c_str(), 0});
  for (const std::string& address : endpoints.lan_addresses)
    view.add(ginnel_endpoint{sizeof(ginnel_endpoint), address.c_str(), 1});
}

template <class Callback, class GetEntries>
int for_each_entry(bool args_valid, Callback callback, void* user, ginnel_error* error,
                   GetEntries get_entries) {
  return catch_exceptions(error, [&]() -> int {
    if (!args_valid || !callback)
      return usage_error(error, "node, string and callback arguments must not be NULL");
    for (const auto& entry : get_entries()) invoke_callback(entry, callback, user);
    return GINNEL_OK;
  });
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

int ginnel_peers(ginnel_node* node, ginnel_peer_fn callback, void* user, ginnel_error* error) {
  return for_each_entry(node, callback, user, error, [&] { return node->node.peers(); });
}

ginnel_future* ginnel_why(ginnel_node* node, const char* peer) {
  return start_future(node && peer, [&] { return node->node.why(peer); }, present_attempts);
}

ginnel_future* ginnel_endpoints(ginnel_node* node, const char* peer, int64_t timeout_ms) {
  return start_future(
      node && peer, [&] { return node->node.endpoints(peer, to_timeout(timeout_ms)); },
      present_endpoints);
}

int ginnel_hubs(ginnel_node* node, ginnel_hub_fn callback, void* user, ginnel_error* error) {
  return for_each_entry(node, callback, user, error, [&] { return node->node.hubs(); });
}

ginnel_future* ginnel_members(ginnel_node* node) {
  return start_future(node, [&] { return node->node.members(); }, present_members);
}

ginnel_subscription* ginnel_on_connection(ginnel_node* node, ginnel_connection_fn handler,
                                          void* user, ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.on_connection([handler, user](ginnel::ConnectionState state) {
      handler(user, connection_state_name(state).data());  // string literal
    });
  });
}

ginnel_subscription* ginnel_on_path(ginnel_node* node, ginnel_peer_fn handler, void* user,
                                    ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.on_path(
        [handler, user](const ginnel::PeerInfo& peer) { invoke_callback(peer, handler, user); });
  });
}

ginnel_subscription* ginnel_on_member(ginnel_node* node, ginnel_member_fn handler, void* user,
                                      ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.on_member([handler, user](const ginnel::MemberInfo& member) {
      Arena arena;
      handler(user, &arena.keep(to_c_member(arena, member)));
    });
  });
}

int ginnel_change_tags(ginnel_node* node, const char* const* set, const char* const* del,
                       ginnel_error* error) {
  return catch_exceptions(error, [&] {
    if (!node) return usage_error(error, "node is NULL");
    const auto tags = to_tag_map(set);
    if (!tags) return usage_error(error, "tag has no value");
    return set_result(error, node->node.change_tags(*tags, to_strings(del)));
  });
}

}  // extern "C"

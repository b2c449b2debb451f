// C API: status of peers, paths, hubs and members.
#include "api/c/handles.h"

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

void invoke_callback(const Attempt& attempt, ginnel_attempt_fn callback, void* user) {
  const ginnel_attempt view{.size = sizeof view,
                            .local = attempt.local.c_str(),
                            .remote = attempt.remote.c_str(),
                            .kind = attempt.kind.c_str(),
                            .result = attempt.result.c_str(),
                            .reason = attempt.reason.c_str(),
                            .fix = attempt.fix.c_str(),
                            .at_ms = to_unix_ms(attempt.at)};
  callback(user, &view);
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

void invoke_callback(const MemberInfo& member, ginnel_member_fn callback, void* user) {
  const std::string id = id_text(member.id);
  std::vector<const char*> tags;
  for (const auto& [name, value] : member.tags)
    tags.insert(tags.end(), {name.c_str(), value.c_str()});
  tags.push_back(nullptr);
  std::vector<const char*> suspected_by;
  for (const std::string& name : member.suspected_by) suspected_by.push_back(name.c_str());
  suspected_by.push_back(nullptr);
  const ginnel_member view{.size = sizeof view,
                           .id = id.c_str(),
                           .name = member.name.c_str(),
                           .address = member.address.c_str(),
                           .state = member_state_name(member.state).data(),  // string literal
                           .tags = tags.data(),
                           .suspected_by = suspected_by.data()};
  callback(user, &view);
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

int ginnel_why(ginnel_node* node, const char* peer, ginnel_attempt_fn callback, void* user,
               ginnel_error* error) {
  return for_each_entry(node && peer, callback, user, error, [&] { return node->node.why(peer); });
}

int ginnel_endpoints(ginnel_node* node, const char* peer, int64_t timeout_ms,
                     ginnel_endpoint_fn callback, void* user, ginnel_error* error) {
  return call(
      node && peer && callback, error,
      [&] { return node->node.endpoints(peer, to_timeout(timeout_ms)).get(); },
      [&](const ginnel::PeerEndpoints& endpoints) {
        for (const auto& address : endpoints.public_addresses) callback(user, address.c_str(), 0);
        for (const auto& address : endpoints.lan_addresses) callback(user, address.c_str(), 1);
      });
}

int ginnel_hubs(ginnel_node* node, ginnel_hub_fn callback, void* user, ginnel_error* error) {
  return for_each_entry(node, callback, user, error, [&] { return node->node.hubs(); });
}

int ginnel_members(ginnel_node* node, ginnel_member_fn callback, void* user, ginnel_error* error) {
  return for_each_entry(node, callback, user, error, [&] { return node->node.members(); });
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
      invoke_callback(member, handler, user);
    });
  });
}

int ginnel_change_tags(ginnel_node* node, const char* const* set, const char* const* del,
                       ginnel_error* error) {
  return catch_exceptions(error, [&] {
    if (!node) return usage_error(error, "node is NULL");
    std::map<std::string, std::string> tags;
    for (; set && set[0]; set += 2) {
      if (!set[1]) return usage_error(error, "tag has no value");
      tags[set[0]] = set[1];
    }
    return set_result(error, node->node.change_tags(tags, to_strings(del)));
  });
}

}  // extern "C"

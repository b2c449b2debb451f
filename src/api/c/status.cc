// C API: status of peers, paths, hubs and members.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

const char* id_text(Arena& arena, const Id& id) {
  return id.is_nil() ? "" : arena.keep(id.text()).c_str();
}

double seconds_or_negative(std::optional<std::chrono::nanoseconds> time) {
  return time ? std::chrono::duration<double>(*time).count() : -1.0;
}

std::int64_t to_unix_ms(std::chrono::system_clock::time_point at) {
  return std::chrono::floor<std::chrono::milliseconds>(at.time_since_epoch()).count();
}

ginnel_peer to_c(Arena& arena, const PeerInfo& peer) {
  return {.size = sizeof(ginnel_peer),
          .id = id_text(arena, peer.id),
          .name = peer.name.c_str(),
          .address = peer.addresses.empty() ? "" : peer.addresses.front().c_str(),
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
}

ginnel_attempt to_c(Arena&, const Attempt& attempt) {
  return {.size = sizeof(ginnel_attempt),
          .local = attempt.local.c_str(),
          .remote = attempt.remote.c_str(),
          .kind = attempt.kind.c_str(),
          .result = attempt.result.c_str(),
          .reason = attempt.reason.c_str(),
          .fix = attempt.fix.c_str(),
          .at_ms = to_unix_ms(attempt.at)};
}

ginnel_hub to_c(Arena& arena, const HubInfo& hub) {
  return {.size = sizeof(ginnel_hub),
          .id = id_text(arena, hub.id),
          .name = hub.name.c_str(),
          .state = peer_state_name(hub.state).data(),  // string literal
          .endpoint = hub.endpoint.c_str(),
          .rtt_seconds = seconds_or_negative(hub.rtt)};
}

ginnel_member to_c(Arena& arena, const MemberInfo& member) {
  return {.size = sizeof(ginnel_member),
          .id = id_text(arena, member.id),
          .name = member.name.c_str(),
          .address = member.address.c_str(),
          .state = member_state_name(member.state).data(),  // string literal
          .tags = arena.keep(to_c_strings(member.tags)).data(),
          .suspected_by = arena.keep(to_c_strings(member.suspected_by)).data()};
}

constexpr auto kPresentItems = [](ResultView& view, const auto& items) {
  for (const auto& item : items) view.add(to_c(view, item));
};

auto report_to(auto handler, void* user) {
  return [handler, user](const auto& event) {
    Arena arena;
    handler(user, &arena.keep(to_c(arena, event)));
  };
}

void present_endpoints(ResultView& view, const PeerEndpoints& endpoints) {
  for (const std::string& address : endpoints.public_addresses)
    view.add(ginnel_endpoint{sizeof(ginnel_endpoint), address.c_str(), 0});
  for (const std::string& address : endpoints.lan_addresses)
    view.add(ginnel_endpoint{sizeof(ginnel_endpoint), address.c_str(), 1});
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_diagnostics_peers(ginnel_node* node) {
  return start_future(node, [&] { return node->node.diagnostics().peers(); }, kPresentItems);
}

ginnel_future* ginnel_diagnostics_why(ginnel_node* node, const char* peer) {
  return start_future(
      node && peer, [&] { return node->node.diagnostics().why(peer); }, kPresentItems);
}

ginnel_future* ginnel_diagnostics_endpoints(ginnel_node* node, const char* peer,
                                            const ginnel_endpoints_options* options) {
  return start_future(
      node && peer,
      [&] {
        return node->node.diagnostics().endpoints(peer,
                                                  with_timeout<ginnel::EndpointsOptions>(options));
      },
      present_endpoints);
}

ginnel_future* ginnel_diagnostics_hubs(ginnel_node* node) {
  return start_future(node, [&] { return node->node.diagnostics().hubs(); }, kPresentItems);
}

ginnel_future* ginnel_gossip_members(ginnel_node* node) {
  return start_future(node, [&] { return node->node.gossip().members(); }, kPresentItems);
}

ginnel_subscription* ginnel_on_connection(ginnel_node* node, ginnel_connection_fn handler,
                                          void* user, ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.on_connection([handler, user](ginnel::ConnectionState state) {
      handler(user, connection_state_name(state).data());  // string literal
    });
  });
}

ginnel_subscription* ginnel_diagnostics_on_path(ginnel_node* node, ginnel_peer_fn handler,
                                                void* user, ginnel_error* error) {
  return subscribe(node && handler, error,
                   [&] { return node->node.diagnostics().on_path(report_to(handler, user)); });
}

ginnel_subscription* ginnel_gossip_on_member(ginnel_node* node, ginnel_member_fn handler,
                                             void* user, ginnel_error* error) {
  return subscribe(node && handler, error,
                   [&] { return node->node.gossip().on_member(report_to(handler, user)); });
}

ginnel_future* ginnel_gossip_change_tags(ginnel_node* node, const ginnel_tag_changes* changes) {
  return start_future(node,
                      [&] { return node->node.gossip().change_tags(to_tag_changes(changes)); });
}

}  // extern "C"

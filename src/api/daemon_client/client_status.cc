// Status queries of the daemon client.
#include <algorithm>

#include "api/daemon_client/admin_codec.h"
#include "api/daemon_client/daemon_client.h"
#include "base/peer_spec.h"
#include "runtime/doc/calls.h"
#include "runtime/doc/cluster.h"
#include "runtime/doc/election.h"
#include "runtime/doc/paths.h"
#include "runtime/local_api/percent_encoding.h"

namespace ginnel::api {
namespace {

MemberInfo to_member_info(const doc::Member& member) {
  MemberInfo out{.name = member.name,
                 .address = member.address,
                 .tags = member.tags,
                 .suspected_by = member.suspected_by};
  out.tags.erase("");
  for (const MemberState state :
       {MemberState::kSuspect, MemberState::kFailed, MemberState::kLeft}) {
    if (member.state == member_state_name(state)) out.state = state;
  }
  return out;
}

}  // namespace

std::optional<MasterInfo> DaemonClient::master() {
  const auto response = doc::decode_response<doc::Master>(rpc_.call({"GET", "/v1/master"}));
  if (!response || response->state != "online") return std::nullopt;
  return MasterInfo{response->node.id, response->node.name, response->fence.value_or(0),
                    response->here};
}

std::vector<PeerInfo> DaemonClient::peers() {
  const auto response = doc::decode_response<doc::Peers>(rpc_.call({"GET", "/v1/peers"}));
  if (!response) return {};
  return {response->peers.begin(), response->peers.end()};
}

std::vector<HubInfo> DaemonClient::hubs() {
  const auto response = doc::decode_response<doc::Hubs>(rpc_.call({"GET", "/v1/hubs"}));
  if (!response) return {};
  std::vector<HubInfo> out;
  for (const doc::Hub& hub : response->hubs)
    out.push_back({hub.id, hub.name, hub.state, hub.endpoint, hub.rtt});
  return out;
}

// The daemon omits member Ids, so look them up by name in the peer list.
std::vector<MemberInfo> DaemonClient::members() {
  const auto response = doc::decode_response<doc::Members>(rpc_.call({"GET", "/v1/members"}));
  if (!response) return {};
  std::map<std::string, Id> ids{{name_, id_}};
  for (const PeerInfo& peer : peers()) ids.emplace(peer.name, peer.id);
  std::vector<MemberInfo> out;
  for (const doc::Member& row : response->members)
    out.emplace_back(to_member_info(row)).id = ids[row.name];
  return out;
}

std::map<std::string, std::string> DaemonClient::tags() {
  const auto response =
      doc::decode_response<doc::Members>(rpc_.call({"GET", "/v1/members/" + id_.text()}));
  if (!response || response->members.empty()) return {};
  return to_member_info(response->members.front()).tags;
}

Result<void, Error> DaemonClient::change_tags(const std::map<std::string, std::string>& set,
                                              const std::vector<std::string>& del) {
  const auto text = doc::encode_lossless(doc::MemberTagsRequest{.set = set, .del = del});
  if (!text) return Fail(Error{Errc::kUsage, "tags: a key or value is not valid UTF-8", ""});
  const auto response = rpc_.call({"POST", "/v1/tags", *text});
  if (!response) return Fail(response.error());
  return {};
}

std::optional<PathInfo> DaemonClient::path(std::string_view peer) {
  (void)rpc_.call({"GET", "/v1/resolve/" + local_api::percent_encoded(peer)});  // looks it up
  const PeerSpec target = PeerSpec::parse(peer, network_);
  for (PeerInfo& info : peers()) {
    if (target.matches(info)) return std::move(info.path);
  }
  return std::nullopt;
}

std::vector<Attempt> DaemonClient::reason(std::string_view peer) {
  const auto response = doc::decode_response<doc::Why>(
      rpc_.call({"GET", "/v1/why/" + local_api::percent_encoded(peer)}));
  if (!response) return {};
  return response->attempts;
}

AdminResult DaemonClient::administer(const AdminRequest& request) {
  return run_admin_request(request, [this](const AdminCall& call) {
    return rpc_.call_unordered({call.method, call.path, call.body}, kAdminCallTimeout);
  });
}

// This call may block for a long time, so it is not serialized with other calls.
bool DaemonClient::wait_online(Nanoseconds timeout) {
  timeout = std::min(timeout, kWaitMax);
  const doc::WaitRequest request{.condition = "online", .timeout = timeout};
  const local_api::HttpRequest query{"POST", "/v1/wait", doc::encode_request(request)};
  return rpc_.call_unordered(query, timeout + CallTable::kTimeoutGrace).has_value();
}

}  // namespace ginnel::api

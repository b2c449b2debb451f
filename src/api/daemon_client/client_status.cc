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

template <class Document>
ResultCallback<std::string> decoding(ResultCallback<Document> done) {
  return [done = std::move(done)](const Result<std::string, Error>& response) {
    done(doc::decode_response<Document>(response));
  };
}

}  // namespace

std::optional<MasterInfo> DaemonClient::master() {
  const auto response = doc::decode_response<doc::Master>(call_and_wait({"GET", "/v1/master"}));
  if (!response || response->state != "online") return std::nullopt;
  return MasterInfo{response->node.id, response->node.name, response->fence.value_or(0),
                    response->here};
}

std::vector<PeerInfo> DaemonClient::peers() {
  const auto response = doc::decode_response<doc::Peers>(call_and_wait({"GET", "/v1/peers"}));
  if (!response) return {};
  return {response->peers.begin(), response->peers.end()};
}

std::vector<HubInfo> DaemonClient::hubs() {
  const auto response = doc::decode_response<doc::Hubs>(call_and_wait({"GET", "/v1/hubs"}));
  if (!response) return {};
  std::vector<HubInfo> out;
  for (const doc::Hub& hub : response->hubs)
    out.push_back({hub.id, hub.name, hub.state, hub.endpoint, hub.rtt});
  return out;
}

// The daemon omits member Ids, so look them up by name in the peer list.
void DaemonClient::members(ResultCallback<std::vector<MemberInfo>> done, const CancelToken& token) {
  const auto add_ids = [this, done, token](const Result<doc::Members, Error>& list) {
    if (!list) return done(Fail(list.error()));
    const auto combine = [this, rows = list->members](const doc::Peers& known) {
      std::map<std::string, Id> ids{{name_, id_}};
      for (const PeerInfo& peer : known.peers) ids.emplace(peer.name, peer.id);
      std::vector<MemberInfo> out;
      for (const doc::Member& row : rows) out.emplace_back(to_member_info(row)).id = ids[row.name];
      return out;
    };
    call({"GET", "/v1/peers"}, decoding(converting<doc::Peers>(done, combine)), token);
  };
  call({"GET", "/v1/members"}, decoding<doc::Members>(add_ids), token);
}

std::map<std::string, std::string> DaemonClient::tags() {
  const auto response =
      doc::decode_response<doc::Members>(call_and_wait({"GET", "/v1/members/" + id_.text()}));
  if (!response || response->members.empty()) return {};
  return to_member_info(response->members.front()).tags;
}

Result<void, Error> DaemonClient::change_tags(const std::map<std::string, std::string>& set,
                                              const std::vector<std::string>& del) {
  const auto text = doc::encode_lossless(doc::MemberTagsRequest{.set = set, .del = del});
  if (!text) return Fail(Error{Errc::kUsage, "tags: a key or value is not valid UTF-8", ""});
  const auto response = call_and_wait({"POST", "/v1/tags", *text});
  if (!response) return Fail(response.error());
  return {};
}

void DaemonClient::path(const std::string& peer, ResultCallback<PathInfo> done,
                        const CancelToken& token) {
  const auto find = [this, peer](const doc::Peers& known) -> Result<PathInfo, Error> {
    const PeerSpec target = PeerSpec::parse(peer, network_);
    for (const PeerInfo& info : known.peers) {
      if (target.matches(info)) return info.path;
    }
    return Fail(unknown_peer_error(peer));
  };
  const auto after_lookup = [=, this](const Result<std::string, Error>&) {
    call({"GET", "/v1/peers"}, decoding(converting<doc::Peers>(done, find)), token);
  };
  call({"GET", "/v1/resolve/" + local_api::percent_encoded(peer)}, after_lookup, token);
}

void DaemonClient::reason(const std::string& peer, ResultCallback<std::vector<Attempt>> done,
                          const CancelToken& token) {
  const auto attempts = [](const doc::Why& why) { return why.attempts; };
  call({"GET", "/v1/why/" + local_api::percent_encoded(peer)},
       decoding(converting<doc::Why>(std::move(done), attempts)), token);
}

void DaemonClient::administer(const AdminRequest& request, AdminDone done,
                              const CancelToken& token) {
  const auto send = [this, token](const AdminCall& step, const AdminDone& answered) {
    call({step.method, step.path, step.body}, answered, token, RpcClient::kAdminTimeout);
  };
  run_admin_request(request, send, done);
}

}  // namespace ginnel::api
